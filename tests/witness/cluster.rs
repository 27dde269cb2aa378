//! Three real servers and two real witnesses: what they cosign is in receipts, and what they do not holds nothing up.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Instant;

use bulla_client::{Act, Client, ClientOptions, Named, RecordAnswer, Stage, TransferRequest};
use bulla_sealing::{ConfigNode, Policy, Quorum, ReceiptError, SealError, SignedNote, verify_receipt};
use bulla_tests::embedded::until;
use bulla_tests::http::get;
use bulla_tests::processes::ProcessCluster;
use uuid::Uuid;

use crate::process::WitnessProcess;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

/// A cluster that runs, and its two witnesses.
struct Witnessed {
    cluster: ProcessCluster,
    witnesses: [WitnessProcess; 2],
}

impl Witnessed {
    /// Servers that show their witnesses a checkpoint every so many seconds.
    async fn start(every_s: u32) -> Witnessed {
        let mut cluster = ProcessCluster::prepare(PROGRAM, 3).await;
        let mut witnesses = Vec::new();
        let path = cluster.directory().join("cluster.toml");
        let mut config = std::fs::read_to_string(&path).unwrap();
        for name in ["north.example", "south.example"] {
            let witness = WitnessProcess::start(cluster.directory(), name, &[cluster.policy()]).await;
            let (url, key) = (&witness.url, &witness.key);
            config += &format!("\n[[witness]]\nurl = \"{url}\"\nvkey = \"{key}\"\nevery_s = {every_s}\n");
            witnesses.push(witness);
        }
        std::fs::write(&path, config).unwrap();
        for node_id in 1..=3 {
            cluster.start_server(node_id).await;
        }
        Witnessed { cluster, witnesses: witnesses.try_into().ok().unwrap() }
    }

    /// The policy of a verifier that demands so many of the two witnesses.
    fn demanding(&self, needed: usize) -> Policy {
        let policy = self.cluster.policy();
        let keys = self.witnesses.each_ref().map(|witness| &witness.key);
        let witnesses = keys.map(|key| ConfigNode { name: key.name.clone(), public_key: key.public_key }).to_vec();
        let (origin, log_key) = (policy.origin(), *policy.log_key());
        let known = Policy::new(origin, policy.ledger_id(), log_key, policy.nodes().to_vec(), witnesses).unwrap();
        let members = keys.map(|key| Quorum::Witness(key.name.clone())).to_vec();
        known.demanding(Quorum::Group { name: "outside".into(), needed, members }).unwrap()
    }

    /// Asks a server for a receipt until it satisfies a policy.
    async fn receipt(&self, node_id: u64, record_id: Uuid, policy: &Policy) -> String {
        let client = self.cluster.client_of_server(node_id);
        until("the receipt satisfies the policy", async || {
            let text = client.receipt(record_id, false).await.ok()?.text;
            verify_receipt(text.as_bytes(), policy).ok().map(|_| text)
        })
        .await
    }

    /// A client of one server that believes only what satisfies a policy.
    fn client(&self, node_id: u64, policy: &Policy) -> Client {
        let mut options = ClientOptions::new([self.url(node_id)]);
        options.policy = Some(policy.clone());
        Client::new(options).unwrap()
    }

    /// Where a server keeps the cosignatures of a witness.
    fn kept(&self, node_id: u64, witness: &WitnessProcess) -> PathBuf {
        let name: String = witness.key.public_key.iter().map(|byte| format!("{byte:02x}")).collect();
        self.cluster.config().node(node_id).unwrap().data.join("witnessed").join(name)
    }

    fn url(&self, node_id: u64) -> String {
        format!("http://{}", self.cluster.config().node(node_id).unwrap().http)
    }
}

/// Enrolls a party, and waits until that is sealed; the record's id.
async fn enroll(client: &Client, name: &str) -> Uuid {
    let party = Some(Named::from(name));
    let request = TransferRequest { act: Act::Enroll, party, ..TransferRequest::default() };
    let recorded = client.submit(request, Stage::Sealed).await.unwrap();
    assert_eq!(recorded.stage, Stage::Sealed, "sealing waits for no witness");
    recorded.record_id
}

#[tokio::test(flavor = "multi_thread")]
async fn every_server_gives_receipts_and_checkpoints_that_both_witnesses_cosigned() {
    let mut witnessed = Witnessed::start(1).await;
    let record_id = enroll(&witnessed.cluster.client(), "Central stores").await;
    let both = witnessed.demanding(2);
    let mut receipts = Vec::new();
    for node_id in 1..=3 {
        let text = witnessed.receipt(node_id, record_id, &both).await;
        let verified = verify_receipt(text.as_bytes(), &both).unwrap();
        assert_eq!(verified.sealed.witnesses.len(), 2);
        receipts.push((text, verified.sealed.checkpoint.size));
    }

    // Every server serves what it has: the newest checkpoint, and the one that its receipt is made against.
    for (node_id, (_, size)) in (1..).zip(&receipts) {
        let url = witnessed.url(node_id);
        let note = get(&url, &format!("/checkpoint/{size}"), &[]).await;
        let note = SignedNote::parse(note.text().as_bytes()).unwrap();
        assert_eq!(both.verify(&note).unwrap().witnesses.len(), 2);
        until("the newest checkpoint is cosigned by both", async || {
            let note = SignedNote::parse(get(&url, "/checkpoint", &[]).await.text().as_bytes()).ok()?;
            both.verify(&note).ok()
        })
        .await;
        let metrics = get(&url, "/metrics", &[]).await.text().to_owned();
        let gauge =
            metrics.lines().find(|line| line.starts_with("bulla_witness_size") && line.contains("north.example"));
        let value: f64 = gauge.unwrap().rsplit_once(' ').unwrap().1.parse().unwrap();
        assert!(value >= *size as f64, "{gauge:?}");
    }

    // `receipt verify` says who witnessed, from a file that a person wrote, without anybody running.
    let directory = witnessed.cluster.directory();
    std::fs::write(directory.join("receipt.txt"), &receipts[0].0).unwrap();
    std::fs::write(directory.join("policy.txt"), both.to_text()).unwrap();
    for witness in &mut witnessed.witnesses {
        witness.kill().await;
    }
    for node_id in 1..=3 {
        witnessed.cluster.kill(node_id).await;
    }
    let words = witnessed.cluster.succeed(&["receipt", "verify", "receipt.txt", "--policy", "policy.txt"]).await;
    assert!(words.contains("north.example at ") && words.contains("south.example at "), "{words}");

    // A server that was killed has kept its cosignatures, and gives them out while the witnesses are gone.
    for node_id in 1..=3 {
        witnessed.cluster.start_server(node_id).await;
    }
    witnessed.receipt(2, record_id, &both).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn witnesses_are_asked_no_more_often_than_is_set_and_every_checkpoint_that_is_served_has_their_signatures() {
    let witnessed = Witnessed::start(3).await;
    let both = witnessed.demanding(2);
    let (client, url) = (witnessed.cluster.client(), witnessed.url(1));
    let begun = Instant::now();
    enroll(&client, "Central stores").await;
    let served =
        async || both.verify(&SignedNote::parse(get(&url, "/checkpoint", &[]).await.text().as_bytes()).ok()?).ok();
    until("the first checkpoint is cosigned", &served).await;
    let mut last = Uuid::nil();
    for number in 0..20 {
        last = enroll(&client, &format!("party {number}")).await;
        assert!(served().await.is_some(), "after {number} blocks");
    }
    witnessed.receipt(1, last, &both).await;
    let spans = begun.elapsed().as_secs() / 3 + 2;
    for witness in &witnessed.witnesses {
        let cosigned = std::fs::metadata(witnessed.kept(1, witness)).unwrap().len() / 88;
        // One in each; and another one where the three servers were not of one mind which is the newest.
        assert!(cosigned <= 2 * spans, "{cosigned} checkpoints in {spans} spans of three seconds");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_witness_that_is_down_holds_nothing_up_and_is_missed_by_those_only_who_demand_it() {
    let mut witnessed = Witnessed::start(1).await;
    let (one, both) = (witnessed.demanding(1), witnessed.demanding(2));
    let before = enroll(&witnessed.cluster.client(), "Central stores").await;
    for node_id in 1..=3 {
        witnessed.receipt(node_id, before, &both).await;
    }

    witnessed.witnesses[1].kill().await;
    let during = enroll(&witnessed.cluster.client(), "Ada Byron").await;
    for node_id in 1..=3 {
        let text = witnessed.receipt(node_id, during, &one).await;
        verify_receipt(text.as_bytes(), &witnessed.cluster.policy()).unwrap();
        let missed = verify_receipt(text.as_bytes(), &both).unwrap_err();
        let ReceiptError::Seal(SealError::WitnessesMissing { signed, .. }) = missed else { panic!("{missed}") };
        assert_eq!(signed, ["north.example"]);
        witnessed.receipt(node_id, before, &both).await;
    }
    let problem = until("the status names the witness that does not answer", async || {
        let witnesses = witnessed.cluster.client().cluster().await.ok()?.witnesses;
        let [north, south] = witnesses.as_slice() else { panic!("{witnesses:?}") };
        assert!(south.cosigned_size < north.cosigned_size || south.lag_leaves > 0 || north.lag_leaves > 0);
        south.problem.clone().filter(|_| north.problem.is_none())
    })
    .await;
    let words = witnessed.cluster.succeed(&["cluster", "status"]).await;
    assert!(words.contains("south.example") && words.contains("DOES NOT COSIGN"), "{problem}: {words}");

    // Back again, it cosigns what is newest. That covers what was sealed without it.
    witnessed.witnesses[1].start_again().await;
    for node_id in 1..=3 {
        witnessed.receipt(node_id, during, &both).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn proofs_certificates_and_blocks_satisfy_those_who_demand_both_witnesses() {
    let mut witnessed = Witnessed::start(1).await;
    let both = witnessed.demanding(2);
    enroll(&witnessed.cluster.client(), "Central stores").await;
    witnessed.cluster.succeed(&["class", "add", "Laptop"]).await;
    let laptop = ["asset", "register", "tag:LAPTOP-0042", "--class", "Laptop", "--owner", "Central stores"];
    witnessed.cluster.succeed(&laptop).await;
    let laptop = Named::from("tag:LAPTOP-0042");
    for node_id in 1..=3 {
        let client = witnessed.client(node_id, &both);
        until("the certificate is cosigned", async || client.certificate(&laptop, None).await.ok()).await;
        until("the proof is cosigned", async || client.asset_proof(&laptop, None).await.ok()).await;
    }
    let page = get(&witnessed.url(1), "/v1/assets/tag:LAPTOP-0042/certificate.html", &[]).await.text().to_owned();
    assert!(page.contains("Signed by<dd>north.example"), "{page}");

    // Witnesses are shown the newest checkpoint only, so they never sign the one of a block that was sealed without them.
    for witness in &mut witnessed.witnesses {
        witness.kill().await;
    }
    let client = witnessed.cluster.client();
    let without = enroll(&client, "Ada Byron").await;
    let RecordAnswer::Recorded(without) = client.record(without, false).await.unwrap() else {
        panic!("it is recorded")
    };
    enroll(&client, "Grace Hopper").await;
    let sealed = Instant::now();
    until("witnesses are shown the newest one", async || (sealed.elapsed().as_secs() >= 1).then_some(())).await;
    for witness in &mut witnessed.witnesses {
        witness.start_again().await;
    }
    for node_id in 1..=3 {
        let client = witnessed.client(node_id, &both);
        let block = until("the block is covered", async || client.block(without.height).await.ok()).await;
        assert!(block.later.is_some());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_blots_out_cosignatures_that_are_damaged_or_forged_and_receipts_have_later_ones() {
    let witnessed = Witnessed::start(1).await;
    let (both, mut records) = (witnessed.demanding(2), Vec::new());
    for name in ["Central stores", "Ada Byron", "Grace Hopper", "Workshop"] {
        records.push(enroll(&witnessed.cluster.client(), name).await);
        witnessed.receipt(1, records[records.len() - 1], &both).await;
    }
    assert_eq!(witnessed.cluster.scrubbed(1).await.found, 0);

    let path = witnessed.kept(1, &witnessed.witnesses[0]);
    let kept = File::options().read(true).write(true).open(&path).unwrap();
    let change = |number: u64, change: fn(&mut [u8; 88])| {
        let mut line = [0; 88];
        kept.read_exact_at(&mut line, 88 * number).unwrap();
        change(&mut line);
        kept.write_all_at(&line, 88 * number).unwrap();
    };
    fn forge(line: &mut [u8; 88], at: usize) {
        line[at] ^= 1;
        let fits = crc32c::crc32c(&line[..84]);
        line[84..].copy_from_slice(&fits.to_be_bytes());
    }
    change(0, |line| line[20] ^= 1);
    change(2, |line| forge(line, 20));
    let scrubbed = witnessed.cluster.scrubbed(1).await;
    assert_eq!((scrubbed.found, scrubbed.healed), (1, 1), "{scrubbed:?}");
    assert_eq!(std::fs::read(path.with_extension("damaged")).unwrap().len(), 2 * 88);
    for record_id in records {
        witnessed.receipt(1, record_id, &both).await;
    }
    assert_eq!(witnessed.cluster.scrubbed(1).await.found, 1, "nothing is found twice");

    // As it would be if the ledger had been rolled back.
    change(3, |line| forge(line, 0));
    let beyond = std::fs::read(&path).unwrap()[3 * 88..4 * 88].to_vec();
    let scrubbed = witnessed.cluster.scrubbed(1).await;
    assert!(matches!(&scrubbed.damaged[..], [one] if one.waits_for.contains("rolled back")), "{scrubbed:?}");
    assert_eq!(std::fs::read(&path).unwrap()[3 * 88..4 * 88], beyond);
}
