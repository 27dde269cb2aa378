//! The answer of `GET /v1/cluster`: the cluster, and what the answering node warns of.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::ClusterView;

/// The cluster as one node sees it, with that node's warnings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ClusterReport {
    /// The cluster.
    #[serde(flatten)]
    pub view: ClusterView,
    /// What needs an operator; left out when nothing does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
}

/// Something that needs an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Warning {
    /// For programs: `clock_jumped`, `ledger_time_ahead` or `copied_directory`. Later releases may add more.
    pub code: String,
    /// The cause and the remedy, for people.
    pub detail: String,
}

impl ClusterReport {
    /// A report with these warnings, each a code and its detail.
    pub fn new(view: ClusterView, warnings: impl IntoIterator<Item = (&'static str, String)>) -> ClusterReport {
        let warning = |(code, detail): (&str, String)| Warning { code: code.to_owned(), detail };
        ClusterReport { view, warnings: warnings.into_iter().map(warning).collect() }
    }
}
