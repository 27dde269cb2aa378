//! `bulla bench` without `--url`: servers are started, measured and ended.

use bulla_client::{Client, ClusterView};
use bulla_node::config::ClusterConfig;
use serde_json::Value;

use super::{Bench, limits_in};
use crate::bench::{self, Comeback, Door};
use crate::cli::{Exit, Failure, Printer};
use crate::scratch::{self, Cluster, Purpose, Telling};

impl Bench {
    pub(super) async fn measure_own(&self, printer: &Printer) -> Result<Exit, Failure> {
        if self.limits.is_some() {
            return Err(Failure::could_not(
                "--limits is for --url: servers of its own have their data where TMPDIR says",
            ));
        }
        let purpose = Purpose { name: "bench", servers: self.nodes.into(), keep: self.keep };
        let set = |config: &mut ClusterConfig| config.storage.states_max += self.assets + self.parties;
        scratch::run(purpose, printer, set, async |cluster, telling| self.measure(cluster, telling).await).await
    }

    async fn measure(&self, cluster: &mut Cluster, telling: &Telling) -> Result<Value, Failure> {
        let limits = limits_in(cluster.directory())?;
        for at in usize::from(self.embedded)..cluster.len() {
            cluster.start(at)?;
        }
        let embedded = if self.embedded { Some(cluster.embed(0).await?) } else { None };
        let client = cluster.client()?;
        // What is sealed, all have signed: so all are there.
        let is_up = |view: &ClusterView| view.leader.is_some() && view.sealed_height.is_some();
        let view = scratch::wait(cluster, &client, "a leader", is_up).await?;
        let leader = match &embedded {
            Some(server) => {
                let me = server.node().identity().node_id;
                client.transfer_leader(me).await?;
                Some(me)
            }
            None => view.leader,
        };
        // Any other server would pass each request on, and runs would differ by who leads.
        let mut urls = cluster.urls();
        urls.rotate_left(leader.and_then(|leader| cluster.position(leader)).unwrap_or_default());
        let door = match &embedded {
            Some(server) => Door::Embedded(server.node().clone()),
            None if self.bare => Door::Bare(self.format, urls[0].trim_start_matches("http://").to_owned()),
            None => self.library_door(),
        };
        let each: Vec<Client> =
            urls.iter().map(|url| cluster.client_of(vec![url.clone()])).collect::<Result<_, _>>()?;

        let report = bench::measure(self.wanted(door), || cluster.client_of(urls.clone()), &each).await?;
        let comeback = if self.comeback { Some(Comeback::of(cluster, cluster.len() - 1).await?) } else { None };
        let blocks = bench::check_files(cluster).await?;
        let checked = format!("all {blocks} blocks verify, and the servers agree");
        let (words, mut value) = self.tell(&report, &checked, Some(&limits))?;
        telling.say(&words);
        (value["servers"], value["blocks_verified"]) = (cluster.len().into(), blocks.into());
        if let Some(comeback) = comeback {
            telling.say(&comeback.words(report.recorded_per_s()));
            value["comeback"] = comeback.to_json();
        }
        if let Some(server) = embedded {
            server.end().await;
        }
        Ok(value)
    }
}
