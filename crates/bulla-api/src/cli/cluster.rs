//! `bulla cluster`: who leads, who is behind, what waits to be sealed.

use std::collections::BTreeMap;
use std::time::Duration;

use bulla_client::{
    Client, ClientError, ClusterView, ErasingView, IncidentView, MemberView, PageQuery, Problem, Role, ScrubView,
    ServerChange, TimestampingView, WitnessView,
};
use clap::Subcommand;

use super::print::{count, table};
use super::visible::one_line;
use super::{Exit, Failure, Printer, Servers};

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the servers, how far each has come, and what is not sealed yet
    Status,
    /// Have the server read everything that it stores, put right what is damaged, and wait for it
    Scrub,
    /// Have another server lead, before the one that leads is stopped or upgraded; recording goes on
    TransferLeader {
        /// The server that is to lead, by its name or id in `bulla cluster status`
        server: String,
    },
    /// Have one more server belong to the ledger, and wait until it signs and votes; recording goes on
    ///
    /// Before that:
    ///
    ///   1. Give it a `[[node]]` in the configuration, copy that to every server, and start them again one after another
    ///   2. bulla keygen --add N --out KEYS, where the keys of the ledger are
    ///   3. On the new server: bulla init --node N --keys ..., and bulla serve --node N. Where the ledger was restored once,
    ///      bulla backup restore takes the place of bulla init
    ///
    /// Add servers one at a time, and let the next odd number of them come soon: four outlive no more failures than three.
    #[command(verbatim_doc_comment)]
    Add {
        /// The server, by its name or id in the configuration
        server: String,
        /// Only have it follow and get every block. It signs nothing and answers no reads until `bulla cluster promote`
        #[arg(long)]
        learner: bool,
    },
    /// Have a learner sign and vote; from then on no block is sealed without it
    Promote {
        /// The learner, by its name or id in `bulla cluster status`
        server: String,
    },
    /// Have a server belong to the ledger no more, be it lost or to be spared; recording goes on
    ///
    /// What only waits for its signature is sealed without it. Afterwards stop it, destroy its data directory, in which nothing
    /// is erased any more, and take it out of the configuration of the others before their next start. A ledger of two
    /// servers can remove none.
    Remove {
        /// The server, by its name or id
        server: String,
    },
    /// List what went wrong with servers and what operators did to them, oldest first, and whether it is over
    Incidents {
        /// Only what is not over
        #[arg(long)]
        open: bool,
    },
}

impl ClusterCommand {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        let client = servers.client()?;
        match self {
            ClusterCommand::Status => {
                let report = client.cluster_report().await?;
                let said = if printer.json() { Said::new() } else { ask_unreachable(servers, &report.view).await };
                let warnings = report.warnings.iter().map(|one| format!("\nWARNING: {}\n", one_line(&one.detail)));
                printer.show(&report, || words(&report.view, &said) + &warnings.collect::<String>());
            }
            ClusterCommand::Scrub => {
                let view = scrub(&client).await?;
                printer.show(&view.scrub, || view.scrub.as_ref().map_or_else(String::new, scrub_words));
            }
            ClusterCommand::TransferLeader { server } => {
                let member = member(client.cluster().await?, &server)?;
                let leader = client.transfer_leader(member.node_id).await?;
                printer.show(&leader, || format!("{} leads now", one_line(&member.name)));
            }
            ClusterCommand::Add { server, learner: false } => add(servers, &client, &server, printer).await?,
            ClusterCommand::Add { server, learner: true } => {
                let changed = until_in(servers, &client, &server, async || client.add_learner(&server).await).await?;
                let name = one_line(&changed.name);
                printer.show(&changed, || {
                    format!("{name} follows, and has every block; `bulla cluster promote {name}` has it sign and vote")
                });
            }
            ClusterCommand::Promote { server } => {
                let add_first = "a server becomes a learner by `bulla cluster add --learner`";
                member(client.cluster().await?, &server).map_err(|failure| failure.and(add_first))?;
                add(servers, &client, &server, printer).await?;
            }
            ClusterCommand::Remove { server } => {
                // Whether it is there at all is for the leader to say.
                let before = member(client.cluster().await?, &server);
                let was_learner = before.as_ref().is_ok_and(|before| before.role == Role::Learner);
                let changed = until_done(async || client.remove_server(&server).await).await;
                if matches!(&changed, Err(ClientError::Refused(problem)) if problem.code == "unknown_server") {
                    // What the server advises is meant for one that is to be added. This names those there are.
                    before?;
                }
                let changed = changed?;
                let name = one_line(&changed.name);
                printer.show(&changed, || match was_learner {
                    true => format!("{name} follows no more, so stop it"),
                    false => format!("{name} belongs to the ledger no more, so stop it; {NEW_POLICY}"),
                });
            }
            ClusterCommand::Incidents { open } => {
                let mut incidents = Vec::new();
                let keep = |incident: IncidentView| {
                    incidents.extend((incident.open || !open).then_some(incident));
                    Ok::<_, Failure>(())
                };
                PageQuery::walk(async |page| client.incidents(page).await, keep).await?;
                printer.show(&incidents, || incident_words(&incidents));
            }
        }
        Ok(Exit::Done)
    }
}

async fn add(servers: &Servers, client: &Client, server: &str, printer: &Printer) -> Result<(), Failure> {
    let changed = until_in(servers, client, server, async || client.add_server(server).await).await?;
    printer.show(&changed, || format!("{} signs and votes now; {NEW_POLICY}", one_line(&changed.name)));
    Ok(())
}

/// Does all steps of letting a server in.
async fn until_in(
    servers: &Servers,
    client: &Client,
    server: &str,
    step: impl AsyncFn() -> Result<ServerChange, ClientError>,
) -> Result<ServerChange, Failure> {
    let changed = until_done(step).await;
    if matches!(&changed, Err(ClientError::Refused(problem)) if problem.code == "servers_do_not_answer") {
        // The leader hears nothing from one that runs and waits for somebody.
        takes_part(servers, &client.cluster().await?, server).await?;
    }
    Ok(changed?)
}

/// What servers say of themselves, by their ids.
type Said = BTreeMap<u64, String>;

/// Asks the servers themselves that the leader does not reach: one that runs and takes no part says why.
async fn ask_unreachable(servers: &Servers, view: &ClusterView) -> Said {
    let mut said = Said::new();
    let is_silent = |member: &MemberView| member.progress.as_ref().is_some_and(|progress| !progress.reachable);
    for member in view.members.iter().filter(|member| member.node_id != view.node_id && is_silent(member)) {
        if let Some(url) = &member.url
            && let Some(problem) = why_not_ready(servers, url).await
        {
            said.insert(member.node_id, problem.detail);
        }
    }
    said
}

/// Refuses with what a server says of itself that is to be added, if it answers that it is of no use.
async fn takes_part(servers: &Servers, view: &ClusterView, server: &str) -> Result<(), Failure> {
    let members = view.members.iter().map(|one| (one.node_id, &one.name, &one.url));
    let mut known = members.chain(view.others.iter().map(|one| (one.node_id, &one.name, &one.url)));
    let found = known.find(|(node_id, name, _)| *name == server || node_id.to_string() == server);
    let Some((_, name, Some(url))) = found else { return Ok(()) };
    match why_not_ready(servers, url).await {
        Some(problem) => {
            let failure = Failure::no(format!("{name} runs and takes no part: {}", problem.detail));
            Err(match problem.code.as_str() {
                "quarantined" => failure,
                _ => failure.and("see that the configuration of each server names all of them"),
            })
        }
        None => Ok(()),
    }
}

/// Why the server there is of no use, if it answers that it is not.
async fn why_not_ready(servers: &Servers, url: &str) -> Option<Problem> {
    let mut options = servers.options(&[url.to_owned()]).ok()?;
    // Whoever was asked could name anybody, and would be sent the token there. This is told to everybody.
    options.token = None;
    (options.timeout, options.attempts_max) = (PATIENCE, 1);
    match Client::new(options).ok()?.ready().await {
        Err(ClientError::Refused(problem)) => Some(*problem),
        _ => None,
    }
}

/// How long a server may take to say that: it is most likely gone.
const PATIENCE: Duration = Duration::from_secs(2);

/// Asks for the next step until there is none.
async fn until_done(step: impl AsyncFn() -> Result<ServerChange, ClientError>) -> Result<ServerChange, ClientError> {
    loop {
        let change = step().await?;
        if change.done {
            return Ok(change);
        }
        tokio::time::sleep(LOOK).await;
    }
}

const NEW_POLICY: &str = "whoever verifies needs the new `bulla policy`, and the old one for what is older";

/// Finds a server of the cluster by its name or id.
fn member(ClusterView { members, .. }: ClusterView, server: &str) -> Result<MemberView, Failure> {
    let names: Vec<String> = members.iter().map(|member| member.name.clone()).collect();
    let found = members.into_iter().find(|one| one.name == server || one.node_id.to_string() == server);
    found.ok_or_else(|| Failure::could_not(format!("there is no server {server:?}; there are {}", names.join(", "))))
}

/// Asks for a pass and waits until it is over.
async fn scrub(client: &Client) -> Result<ClusterView, Failure> {
    let asked = client.scrub().await?;
    loop {
        let view = client.cluster().await?;
        let passes = view.scrub.as_ref().map_or(0, |scrub| scrub.passes);
        // Another server may answer, when that one does not any more.
        if view.node_id != asked.node_id || passes >= asked.passes || view.quarantine.is_some() {
            return Ok(view);
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// What the scrubber has done as people read it.
fn scrub_words(scrub: &ScrubView) -> String {
    let mut text = match &scrub.last {
        Some(last) => format!(
            "scrubbed up to {}: {} bytes in {} ms, {} damaged",
            last.ended, last.bytes, last.duration_ms, last.found
        ),
        None => "not scrubbed since it started".to_owned(),
    };
    if let Some(percent) = scrub.running_percent {
        text.push_str(&format!("; {percent} % of the next pass"));
    }
    text.push('\n');
    for damaged in &scrub.damaged {
        let (what, waits_for) = (one_line(&damaged.what), one_line(&damaged.waits_for));
        text.push_str(&format!("DAMAGED since {}: {what}; waits for {waits_for}\n", damaged.since));
    }
    text
}

/// How often it is looked at how far something has come.
const LOOK: Duration = Duration::from_millis(200);

/// Incidents as people read them.
fn incident_words(incidents: &[IncidentView]) -> String {
    if incidents.is_empty() {
        return "no incidents".to_owned();
    }
    let row = |incident: &IncidentView| {
        let told = incident.told.as_ref();
        let place = match told.map(|told| (told.height, told.leaf_index)) {
            Some((_, Some(leaf_index))) => format!("leaf {leaf_index}"),
            Some((Some(height), None)) => format!("block {height}"),
            _ => "-".to_owned(),
        };
        let text = |of: fn(&bulla_client::IncidentTold) -> &str| told.map_or("(erased)", of).to_owned();
        let state = match &incident.closed {
            None => "OPEN".to_owned(),
            Some(closed) => format!("over since {}", closed.time),
        };
        let (what, server) = (text(|told| &told.incident), text(|told| &told.server));
        let mut story = text(|told| &told.what);
        let ending = incident.closed.as_ref().filter(|_| told.is_some_and(|told| !told.healed));
        if let Some(ending) = ending.and_then(|closed| closed.payload.as_ref()?.string_at("what")) {
            story += &format!("; then: {ending}");
        }
        [incident.record.time.to_string(), what, server, place, state, story]
    };
    table(["REPORTED", "INCIDENT", "SERVER", "WHERE", "STATE", "WHAT"], incidents.iter().map(row))
}

/// The cluster as people read it, with what those said that the leader does not reach.
fn words(view: &ClusterView, said: &Said) -> String {
    let sealed =
        view.sealed_height.map_or_else(|| "no block is sealed yet".to_owned(), |h| format!("sealed up to block {h}"));
    let rows = view.members.iter().map(|member| row(member, view.node_id, said));
    let mut text = format!(
        "ledger {} ({})\n{} leaves recorded, {sealed}\n\n{}",
        one_line(&view.origin),
        view.ledger_id,
        view.recorded_size,
        table(["ID", "NAME", "RELEASE", "ROLE", "SIGNED UP TO", "STATE"], rows)
    );
    for member in &view.members {
        if let Some(words) = said.get(&member.node_id) {
            text += &format!("\n{} says: {}\n", one_line(&member.name), one_line(words));
        }
    }
    text.extend(view.members.iter().map(ailment));
    let voters = || view.members.iter().filter(|member| member.role != Role::Learner);
    let belongs = voters().any(|member| member.node_id == view.node_id);
    let reachable = voters().filter(|member| member.progress.as_ref().is_some_and(|one| one.reachable));
    if let Some(quarantine) = &view.quarantine {
        text += &format!(
            "\nthis server is QUARANTINED since {}: {}\nit answers no reads and rebuilds its ledger from the others; it waits for {}\n",
            quarantine.since,
            one_line(&quarantine.reason),
            one_line(&quarantine.waits_for)
        );
    } else if !belongs {
        text += "\nthis server does not belong to the ledger: add it with `bulla cluster add` or `promote`, or stop it if it was removed\n";
    } else if 2 * reachable.count() <= voters().count() {
        text += "\nno leader reaches a majority of the servers: nothing can be recorded until it does\n";
    }
    if let Some(scrub) = &view.scrub {
        text += &format!("\n{}", scrub_words(scrub));
    }
    if let Some(erasing) = &view.erasing {
        text += &format!("\n{}", erasing_words(erasing));
    }
    if !view.witnesses.is_empty() {
        text += &format!("\n{}", table(["WITNESS", "COSIGNED UP TO", "STATE"], view.witnesses.iter().map(witness_row)));
    }
    if let Some(timestamps) = &view.timestamps {
        text += &format!("\n{}", table(["TIMESTAMPS FROM", "STAMPED UP TO", "STATE"], [timestamps_row(timestamps)]));
    }
    if let Some(oldest) = view.unsealed.first() {
        text += &format!(
            "\n{} not sealed yet; block {} (closed {}) waits for {}\n",
            count(view.unsealed_tables, "table"),
            oldest.height,
            oldest.closed,
            one_line(&oldest.waiting_for.join(", "))
        );
    }
    for table in &view.unsealed {
        for other in &table.other_roots {
            text += &format!("block {}: {} signed ANOTHER ROOT, {}\n", table.height, one_line(&other.name), other.root);
        }
    }
    text
}

fn erasing_words(erasing: &ErasingView) -> String {
    let when = if erasing.overdue { "OVERDUE since" } else { "due by" };
    let problem = erasing.problem.as_ref().map_or_else(String::new, |problem| format!(": {}", one_line(problem)));
    format!("erased payloads are to be destroyed here since {}, {when} {}{problem}\n", erasing.since, erasing.due)
}

/// What is wrong with a server that answers, and what to do about it; empty when nothing is.
fn ailment(member: &MemberView) -> String {
    let mut text = String::new();
    let Some(health) = &member.health else { return text };
    let (name, off_s) = (one_line(&member.name), health.clock_ahead_s);
    let side = if off_s > 0 { "ahead of" } else { "behind" };
    if off_s.abs() >= CLOCK_OFF_S {
        text += &format!(
            "\n{name}: its CLOCK is {} s {side} the others': set it right, or sealing may stop\n",
            off_s.abs()
        );
    }
    if !health.disk_has_room {
        text += &format!("\n{name}: its DISK IS FULL but for the reserve, of bytes or of inodes: make room on it\n");
    }
    text
}

/// From so many seconds on it is told that a clock is off. Servers refuse to sign what is 300 s ahead of their own.
const CLOCK_OFF_S: i64 = 30;

fn row(member: &MemberView, answering: u64, said: &Said) -> [String; 6] {
    let role = match member.role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Learner => "learner",
    };
    let signed = member.attested_height.map_or_else(|| "-".to_owned(), |height| format!("block {height}"));
    let state = match &member.progress {
        _ if member.node_id == answering => "answers you".to_owned(),
        None if member.role == Role::Leader => "DOES NOT ANSWER".to_owned(),
        None => "unknown".to_owned(),
        Some(progress) if !progress.reachable && said.contains_key(&member.node_id) => "TAKES NO PART".to_owned(),
        Some(progress) if !progress.reachable => "NOT REACHABLE".to_owned(),
        Some(progress) if progress.lag_entries > 0 => format!("{} entries behind", progress.lag_entries),
        Some(_) => "up to date".to_owned(),
    };
    let release = member.health.as_ref().map_or_else(|| "-".to_owned(), |health| one_line(&health.release));
    [member.node_id.to_string(), member.name.clone(), release, role.to_owned(), signed, state]
}

fn witness_row(witness: &WitnessView) -> [String; 3] {
    let cosigned = witness.cosigned_size.map_or_else(|| "-".to_owned(), |size| format!("{size} leaves"));
    let state = match &witness.problem {
        Some(problem) => format!("DOES NOT COSIGN: {problem}"),
        None if witness.lag_leaves > 0 => format!("{} leaves behind", witness.lag_leaves),
        None => "up to date".to_owned(),
    };
    [witness.name.clone(), cosigned, state]
}

fn timestamps_row(view: &TimestampingView) -> [String; 3] {
    let stamped = view.stamped_size.zip(view.stamped);
    let stamped = stamped.map_or_else(|| "-".to_owned(), |(size, time)| format!("{size} leaves at {time}"));
    let state = view.problem.as_ref().map_or_else(|| "good".to_owned(), |problem| format!("DOES NOT STAMP: {problem}"));
    [view.url.clone(), stamped, state]
}

#[cfg(test)]
mod tests {
    use bulla_client::{HealthView, OtherRootView, ProgressView, QuarantineView, Time, UnsealedView};
    use expect_test::expect;
    use uuid::Uuid;

    use super::*;

    fn words(view: &ClusterView) -> String {
        super::words(view, &Said::new())
    }

    #[test]
    fn the_status_names_who_is_behind() {
        let member = |node_id: u64, role, attested_height, reachable, lag_entries| MemberView {
            node_id,
            name: format!("node-{node_id}"),
            url: None,
            role,
            attested_height,
            progress: Some(ProgressView { reachable, matched_index: None, lag_entries, heard_ms: None }),
            health: reachable.then(|| HealthView {
                release: "1.2.3".to_owned(),
                clock_ahead_s: 0,
                disk_has_room: true,
            }),
        };
        let mut view = ClusterView {
            ledger_id: Uuid::nil(),
            origin: "ledger.example.org".to_owned(),
            node_id: 1,
            leader: Some(1),
            term: 3,
            recorded_size: 120,
            sealed_height: Some(4),
            members: vec![
                member(1, Role::Leader, Some(5), true, 0),
                member(2, Role::Follower, Some(5), true, 0),
                member(3, Role::Follower, None, false, 40),
            ],
            others: Vec::new(),
            unsealed_tables: 1,
            unsealed: vec![UnsealedView {
                height: 5,
                table_id: Uuid::nil(),
                closed: Time::from_micros(1_767_225_600_000_000),
                waiting_for: vec!["node-3".to_owned()],
                other_roots: vec![OtherRootView { name: "node-3".to_owned(), root: [0xab; 32].into() }],
            }],
            scrub: None,
            erasing: None,
            quarantine: None,
            witnesses: Vec::new(),
            timestamps: None,
        };
        expect![[r#"
            ledger ledger.example.org (00000000-0000-0000-0000-000000000000)
            120 leaves recorded, sealed up to block 4

            ID  NAME    RELEASE  ROLE      SIGNED UP TO  STATE
            1   node-1  1.2.3    leader    block 5       answers you
            2   node-2  1.2.3    follower  block 5       up to date
            3   node-3  -        follower  -             NOT REACHABLE

            1 table not sealed yet; block 5 (closed 2026-01-01T00:00:00.000000Z) waits for node-3
            block 5: node-3 signed ANOTHER ROOT, abababababababababababababababababababababababababababababababab
        "#]]
        .assert_eq(&words(&view));

        // It answers, and cannot do its part.
        let ailing = HealthView { release: "1.2.4".to_owned(), clock_ahead_s: -361, disk_has_room: false };
        let well = view.members[1].health.replace(ailing);
        expect![[r#"
            ledger ledger.example.org (00000000-0000-0000-0000-000000000000)
            120 leaves recorded, sealed up to block 4

            ID  NAME    RELEASE  ROLE      SIGNED UP TO  STATE
            1   node-1  1.2.3    leader    block 5       answers you
            2   node-2  1.2.4    follower  block 5       up to date
            3   node-3  -        follower  -             NOT REACHABLE

            node-2: its CLOCK is 361 s behind the others': set it right, or sealing may stop

            node-2: its DISK IS FULL but for the reserve, of bytes or of inodes: make room on it

            1 table not sealed yet; block 5 (closed 2026-01-01T00:00:00.000000Z) waits for node-3
            block 5: node-3 signed ANOTHER ROOT, abababababababababababababababababababababababababababababababab
        "#]]
        .assert_eq(&words(&view));
        view.members[1].health = well;

        // It runs, and says itself why the others do not hear from it.
        let said = Said::from([(3, "this server is quarantined".to_owned())]);
        let told = super::words(&view, &said);
        assert!(
            told.contains("  -             TAKES NO PART\n\nnode-3 says: this server is quarantined\n\n"),
            "{told}"
        );

        // Its leader is gone, and too few are left to elect another.
        view.node_id = 3;
        view.members.iter_mut().for_each(|member| member.progress = None);
        view.unsealed.clear();
        expect![[r#"
            ledger ledger.example.org (00000000-0000-0000-0000-000000000000)
            120 leaves recorded, sealed up to block 4

            ID  NAME    RELEASE  ROLE      SIGNED UP TO  STATE
            1   node-1  1.2.3    leader    block 5       DOES NOT ANSWER
            2   node-2  1.2.3    follower  block 5       unknown
            3   node-3  -        follower  -             answers you

            no leader reaches a majority of the servers: nothing can be recorded until it does
        "#]]
        .assert_eq(&words(&view));

        // It was removed, and has heard of that.
        let left = view.members.pop();
        assert!(words(&view).ends_with("or stop it if it was removed\n"));
        view.members.extend(left);

        view.erasing = Some(ErasingView {
            since: Time::from_micros(1_767_225_600_000_000),
            due: Time::from_micros(1_767_229_200_000_000),
            overdue: true,
            problem: Some("somebody reads the rows of before".to_owned()),
        });
        expect![[r#"
            erased payloads are to be destroyed here since 2026-01-01T00:00:00.000000Z, OVERDUE since 2026-01-01T01:00:00.000000Z: somebody reads the rows of before
        "#]]
        .assert_eq(words(&view).rsplit("\n\n").next().unwrap());
        view.erasing = None;

        view.quarantine = Some(QuarantineView {
            reason: "its ledger is damaged".to_owned(),
            since: Time::from_micros(1_767_225_600_000_000),
            waits_for: "another server that answers".to_owned(),
        });
        let words = words(&view);
        let told = words.lines().rev().take(2).collect::<Vec<_>>();
        assert_eq!(
            told,
            [
                "it answers no reads and rebuilds its ledger from the others; it waits for another server that answers",
                "this server is QUARANTINED since 2026-01-01T00:00:00.000000Z: its ledger is damaged",
            ]
        );
    }
}
