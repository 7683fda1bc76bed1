//! Connects a ruler to the PrometheusRule objects that scrapers of other rings offer.

use std::sync::Arc;

use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use peers::Peers;
use ruler::{FetchedRules, Offer, RingRulesFetcher, Scrapers};

use crate::process::Process;
use crate::reload::Settings;

/// Keeps the rules of rings up to date, if this process is a ruler.
///
/// # Errors
/// If the settings for requests to other processes are invalid.
pub(crate) fn follow(process: &Process, client: &Client, settings: &Arc<Settings>) -> Result<(), String> {
    if settings.ruler().is_none() {
        return Ok(());
    }
    let peers = Peers::new(process.flags.web.http_config_file.as_deref(), process.clock.clone())?;
    let fetcher = RingRulesFetcher {
        client: client.clone(),
        scrapers: Box::new(OverHttp(peers)),
        state: process.shared_state(client),
        tenant: process.flags.scrape.tenant.clone(),
    };
    let (settings, cpu) = (settings.clone(), process.pools.evaluating.clone());
    let apply = move |FetchedRules { rings, warnings }| {
        let (settings, cpu) = (settings.clone(), cpu.clone());
        async move {
            if let Err(why) = cpu.run(move || settings.set_ring_rules(rings, warnings)).await {
                tracing::error!(why, "can't apply the PrometheusRule objects of rings");
            }
        }
    };
    process.tasks.spawn_until_stopped("ring-rules", fetcher.run(process.clock.clone(), apply));
    Ok(())
}

struct OverHttp(Peers);

impl Scrapers for OverHttp {
    fn offer<'a>(&'a self, address: &'a str, known: &'a str) -> BoxFuture<'a, Result<Offer, String>> {
        async move { self.0.rule_objects(address, known).await.map_err(|error| error.to_string()) }.boxed()
    }
}
