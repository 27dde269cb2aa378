//! The fuzzer that is guided by coverage, as a command: every decoder for so long, each in a process of its own.
//!
//! `RUSTC_WORKSPACE_WRAPPER=$PWD/tests/fuzz/rustc-with-coverage cargo run --release -p bulla-tests --bin fuzz --
//! --seconds 60`; `--only header` for one of them, `--seed 7` for other inputs, `--keep` to add those to the corpus that take
//! edges that no other does. Ends with 1 when a decoder broke a promise; the input is then in `tests/fuzz/regressions`.

mod coverage;
mod search;

use std::fs::File;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use bulla_tests::arguments::Arguments;
use bulla_tests::fuzz::{TARGETS, Target, inputs, keep};

use search::Search;

fn main() -> ExitCode {
    let arguments = Arguments::given();
    arguments.allow_only(&["--seconds", "--only", "--seed", "--keep", "--tried"]);
    let number = |name: &str| arguments.value::<u64>(name);
    let time = Duration::from_secs(number("--seconds").unwrap_or(60));

    if let Some(tried) = arguments.value::<String>("--tried") {
        let only: String = arguments.value("--only").expect("one target");
        let target = [PLANTED].into_iter().chain(TARGETS).find(|(name, _)| *name == only).expect("a target");
        let tried = File::create(tried).expect("it can be written");
        // New ones every time, and the same ones when they are named.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set after 1970").as_secs();
        let is_kept = arguments.has("--keep");
        search(target, tried, number("--seed").unwrap_or(now), time, is_kept);
        return ExitCode::SUCCESS;
    }

    let directory = tempfile::tempdir().expect("a temporary directory");
    let tried = directory.path().join("tried");
    let holds = |name: &str| holds(name, &tried, time, arguments.all());
    assert!(!holds(PLANTED.0) && is_planted(&read(&tried)), "it is not guided: see tests/fuzz/README.md");
    let only: Option<String> = arguments.value("--only");
    let mut broken = Vec::new();
    for (name, _) in TARGETS.into_iter().filter(|(name, _)| only.as_ref().is_none_or(|only| only == name)) {
        if !holds(name) {
            broken.push(keep("regressions", name, &read(&tried)));
        }
    }
    broken.iter().for_each(|path| println!("broken by {}", path.display()));
    if broken.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Whether a decoder held to its promises in a process of its own, which may take no more memory and time than is said here.
/// If it did not, what it was given last is in `tried`.
fn holds(name: &str, tried: &Path, time: Duration, arguments: &[String]) -> bool {
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -v 1000000 && exec timeout \"$@\"", "sh"]).arg((3 * time.as_secs() + 60).to_string());
    command.arg(std::env::current_exe().expect("a path")).args(["--only", name, "--tried"]).arg(tried).args(arguments);
    command.status().expect("it starts").success()
}

/// Searches for so long, and says what it came to.
fn search(target: (&'static str, Target), tried: File, seed: u64, time: Duration, is_kept: bool) {
    let name = target.0;
    let mut corpus: Vec<Vec<u8>> =
        [inputs("corpus", name), inputs("regressions", name)].concat().into_iter().map(|(_, bytes)| bytes).collect();
    if corpus.is_empty() {
        corpus.push(vec![0; 32]);
    }
    let mut search = Search::new(target, tried.try_clone().expect("it is open"), seed);
    corpus.iter().for_each(|input| search.attempt(input.clone()));
    let before = search.edges();
    let count = search.run(Instant::now() + time);
    println!("{name}: {before} edges with the corpus, {} after {count} inputs", search.edges());
    if is_kept {
        let found = search.into_found();
        let mut search = Search::new(target, tried, seed);
        corpus.into_iter().for_each(|input| search.attempt(input));
        for input in found {
            let before = search.edges();
            search.attempt(input.clone());
            // The corpus stays small: a long input has to take several.
            if search.edges() > before + input.len() / 1024 {
                keep("corpus", name, &input);
            }
        }
    }
}

fn read(path: &Path) -> Vec<u8> {
    std::fs::read(path).expect("it was written")
}

/// Numbers that chance alone would not find in years, each read only when the one before it is right. A search that does
/// not find them says nothing about the decoders.
fn is_planted(bytes: &[u8]) -> bool {
    let Some(bytes) = bytes.first_chunk::<16>() else { return false };
    let numbers = bytes.chunks_exact(4).map(|bytes| u32::from_be_bytes(bytes.try_into().expect("four bytes")));
    numbers.zip(PLANTED_NUMBERS).all(|(number, planted)| number == planted)
}

const PLANTED: (&str, Target) = ("planted", |bytes| {
    assert!(!is_planted(bytes), "found, as it must be");
    false
});
const PLANTED_NUMBERS: [u32; 4] = [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a];
