//! How much slower is a server for honest callers while 10,000 others say nothing, and sixty more try its patience?
//!
//! Calm and hostile turns alternate, so that what else the machine does falls on both. Called with a command, this is the
//! program `bulla`: the server is this program too.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use bulla_benches::spread;
use bulla_client::{Client, PartyRequest, Stage};
use bulla_tests::hostile::{gather, pester};
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::most_files;
use futures::future::join_all;
use tokio::time::sleep;
use uuid::Uuid;

/// As the program `bulla` has it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if std::env::args().len() > 1 && std::env::args().all(|argument| argument != "--bench") {
        return bulla_api::main();
    }
    tokio::runtime::Runtime::new().expect("threads").block_on(measure());
    ExitCode::SUCCESS
}

async fn measure() {
    assert!(most_files().await >= FILES, "raise the limit on open files to {FILES}");
    let program = std::env::current_exe().expect("this program has a path").display().to_string();
    let mut cluster = ProcessCluster::prepare(&program, 1).await;
    // Otherwise it would send most of the silent ones away.
    cluster.reconfigure(|config| {
        (config.limits.connections_max, config.limits.address_connections_max) = (SILENT + 1_000, SILENT + 1_000);
        config.limits.header_ms_max = 600_000;
    });
    cluster.start_server(1).await;
    let (client, server) = (cluster.client(), cluster.address(1));

    let mut turns = Vec::new();
    for _ in 0..TURNS {
        let calm = p99_ms(&client).await;
        let _silent = gather(server, SILENT, async || client.live().await.expect("the server lives")).await;
        let beside_silent = p99_ms(&client).await;
        let _pestering = pester(&[server]);
        turns.push([calm, beside_silent, p99_ms(&client).await]);
    }
    cluster.stop_server(1).await;

    let of_turns = |figure: &dyn Fn(&[f64; 3]) -> f64| spread(turns.iter().map(figure).collect());
    println!("99 of 100 honest requests are recorded within, median of {TURNS} turns (least to most)");
    println!("  alone                       {:.2} ms", of_turns(&|turn| turn[0]));
    for (place, beside) in [(1, "beside 10,000 silent callers"), (2, "and sixty patient ones")] {
        let (ms, times) = (of_turns(&|turn| turn[place]), of_turns(&|turn| turn[place] / turn[0]));
        println!("  {beside:<28}{ms:.2} ms: {times:.2} times");
    }
}

/// Of one turn, once what began or ended before it has settled.
async fn p99_ms(client: &Client) -> f64 {
    sleep(SETTLES).await;
    let mut times = join_all((0..HONEST).map(|_| call(client))).await.concat();
    times.sort_unstable();
    times[times.len() * 99 / 100].as_secs_f64() * 1e3
}

/// One honest caller: how long each of its requests took.
async fn call(client: &Client) -> Vec<Duration> {
    let (began, mut times) = (Instant::now(), Vec::new());
    while began.elapsed() < TURN {
        let party = Uuid::now_v7().to_string();
        let request = PartyRequest { record_id: None, party: party.as_str().into(), event_time: None, payload: None };
        let asked = Instant::now();
        client.enroll(request, Stage::Recorded).await.expect("an honest caller is answered");
        times.push(asked.elapsed());
        sleep(BETWEEN_REQUESTS).await;
    }
    times
}

const SILENT: u32 = 10_000;
const FILES: u32 = SILENT + 2_000;
const HONEST: usize = 4;
const BETWEEN_REQUESTS: Duration = Duration::from_millis(2);
const TURNS: usize = 7;
const TURN: Duration = Duration::from_secs(3);
const SETTLES: Duration = Duration::from_secs(1);
