//! What operators do, as records of the ledger: incidents that are over when they are reported.
//!
//! An act does not wait for its record, or none could be done while nothing is recorded. See decision 48.

use std::sync::Arc;
use std::time::Duration;

use bulla_node::{IncidentReport, Node};
use tokio::task::JoinSet;

use crate::access::{Access, Reread, Tokens};

/// Has recorded what somebody asked of this server just now, about the server of this name.
pub(crate) fn record_act(node: &Node, act: &str, server: &str, what: String) {
    let occasion = format!("{} {}", node.identity().node_id, node.now_us());
    node.report_incident(IncidentReport::over(act, server, occasion.as_bytes(), what));
}

/// Has recorded whom this server lets in, now and whenever the file of the tokens changes, until the task is dropped.
pub(crate) fn follow_tokens(node: &Node, access: &Access) -> JoinSet<()> {
    access.tokens.iter().map(|tokens| follow(node.clone(), tokens.clone())).collect()
}

async fn follow(node: Node, tokens: Arc<Reread<Tokens>>) {
    let mut recorded = None;
    loop {
        // A server that is quarantined reports nothing.
        let (now, version) = tokens.with_version();
        if recorded.as_ref() != Some(&version) && node.leader().await.is_some() {
            let (server, what) = (&node.identity().node_name, format!("these tokens are known: {}", now.in_words()));
            node.report_incident(IncidentReport::over("tokens_changed", server, version.as_bytes(), what));
            recorded = Some(version);
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

const LOOK_AGAIN: Duration = Duration::from_secs(1);
