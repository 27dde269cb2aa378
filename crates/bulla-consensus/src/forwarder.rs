//! Group forwarding: what waits where nobody leads is passed on to the leader together.

use std::sync::Arc;

use bulla_storage::Answer;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::command;
use crate::engine::{AskError, Engine};
use crate::message::{Reply, Request};
use crate::waiting::{Decision, Submission, Undecided, Waiting, answer_each};

/// How many requests to the leader are under way at once. Whatever comes meanwhile goes with the next one.
const UNDER_WAY_MAX: usize = 4;

/// Passes on what comes through `queue`, until the node stops.
pub(crate) async fn forward(engine: Arc<Engine>, mut queue: mpsc::UnboundedReceiver<Submission>) {
    let (mut waiting, mut under_way) = (Waiting::default(), JoinSet::new());
    loop {
        tokio::select! {
            biased;
            // Those under way have the store, which is to be free when the node has stopped.
            () = engine.stopped() => return under_way.shutdown().await,
            Some(_answered) = under_way.join_next() => {}
            Some(submission) = queue.recv() => waiting.push(submission),
        }
        while let Ok(submission) = queue.try_recv() {
            waiting.push(submission);
        }
        while under_way.len() < UNDER_WAY_MAX && !waiting.is_empty() {
            let submissions = waiting.gather(engine.settings.entry_bytes_max);
            under_way.spawn(pass_on(engine.clone(), submissions));
        }
    }
}

async fn pass_on(engine: Arc<Engine>, submissions: Vec<Submission>) {
    match ask(&engine, &submissions).await {
        // That is said of all for the sake of one, and the others' callers would not try again.
        Err(Undecided::MemoryFull { .. }) if submissions.len() > 1 => {
            for submission in submissions {
                let alone = vec![submission];
                let decision = ask(&engine, &alone).await;
                answer_each(alone, decision);
            }
        }
        decision => answer_each(submissions, decision),
    }
}

/// What the leader decides on them.
async fn ask(engine: &Engine, submissions: &[Submission]) -> Decision {
    let leader = engine.leader().filter(|leader| *leader != engine.settings.node_id).ok_or(Undecided::TryAgain)?;
    let batches = || submissions.iter().flat_map(|submission| submission.batches.iter());
    let command = command::requests(0, batches());
    match engine.ask_leader(leader, &Request::Propose { command: command.0.to_vec() }).await {
        Ok((Reply::Answers(answers), _)) => {
            let read = |batch: Vec<_>| batch.into_iter().map(Answer::try_from).collect::<Result<Vec<_>, _>>();
            let answers: Result<Vec<_>, _> = answers.into_iter().map(read).collect();
            let fits =
                |answers: &Vec<Vec<Answer>>| answers.iter().map(Vec::len).eq(batches().map(|batch| batch.count()));
            answers.ok().filter(fits).ok_or(Undecided::TryAgain)
        }
        Ok((Reply::Overloaded, _)) => Err(Undecided::Overloaded),
        Ok((Reply::DiskFull, _)) => Err(Undecided::DiskFull),
        Ok((Reply::MemoryFull { states_max }, _)) => Err(Undecided::MemoryFull { states_max }),
        Ok((other, _)) => {
            tracing::warn!(leader, ?other, "the leader answered something else");
            Err(Undecided::TryAgain)
        }
        Err(AskError::NotLeader { .. } | AskError::Failed(_) | AskError::Unanswered(_)) => Err(Undecided::TryAgain),
    }
}
