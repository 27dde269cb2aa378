//! `bulla bench --url`: servers that run are measured from outside.

use bulla_client::{Client, ClientOptions};
use bulla_sealing::Policy;

use super::{Bench, limits_in};
use crate::bench;
use crate::cli::{Exit, Failure, Printer, Servers};

impl Bench {
    pub(super) async fn measure_named(&self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        if self.bare || self.embedded || self.comeback || self.keep {
            let advice = "--bare, --embedded, --comeback and --keep need servers of its own: leave them out, or --url";
            return Err(Failure::could_not(advice));
        }
        let (policy, whose) = match servers.given_policy()? {
            Some(policy) => (policy, "of the policy"),
            None => {
                let claimed = Policy::parse(&servers.client()?.claimed_policy().await?);
                (claimed.map_err(|error| Failure::caused("the servers tell no policy", &error))?, "that they name")
            }
        };
        let mut options = servers.options(&servers.urls())?;
        options.policy = Some(policy);
        let client_of = |endpoints| Client::new(ClientOptions { endpoints, ..options.clone() });
        let client = || Ok(client_of(servers.urls())?);
        let each: Vec<Client> = servers.urls().into_iter().map(|url| client_of(vec![url])).collect::<Result<_, _>>()?;
        // What would leave it without figures is found before anything is recorded.
        for (url, server) in servers.urls().iter().zip(&each) {
            server
                .ready()
                .await
                .map_err(|error| Failure::from(error).and(&format!("that is {url}, which --url names")))?;
            if self.memory_max.is_some() {
                server.metrics().await.map_err(|error| Failure::from(error).and("--memory-max reads /metrics"))?;
            }
        }
        let limits = self.limits.as_deref().map(limits_in).transpose()?;

        let report = bench::measure(self.wanted(self.library_door()), client, &each).await?;
        bench::check_sealed(report.leaves.clone(), &client()?).await?;
        let leaves = report.leaves.end - report.leaves.start;
        let agree = if each.len() > 1 { ", and those that were asked agree" } else { "" };
        let checked = format!("all {leaves} new leaves verify, signed by all servers {whose}{agree}");
        let (words, mut value) = self.tell(&report, &checked, limits.as_ref())?;
        value["leaves_verified"] = leaves.into();
        printer.show(&value, || words + "\n");
        Ok(Exit::Done)
    }
}
