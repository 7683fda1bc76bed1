//! Connects a ruler to the PrometheusRule objects that scrapers of other rings offer.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use anyhow::Result;
use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::TenantId;
use peers::Peers;
use ruler::{FetchedRules, Offer, RingRulesFetcher, Scrapers};

use super::sources::{self, Origin, Source};
use crate::process::Process;
use crate::reload::Settings;

/// Keeps the rules of rings up to date, if this process is a ruler.
///
/// # Errors
/// If the settings for requests to other processes are invalid.
pub(crate) fn follow(process: &Process, client: &Client, settings: &Arc<Settings>) -> Result<()> {
    let Some(ruler) = settings.ruler() else { return Ok(()) };
    let peers =
        Peers::new(process.flags.web.http_config_file.as_deref(), process.clock.clone()).map_err(anyhow::Error::msg)?;
    let fetcher = RingRulesFetcher {
        client: client.clone(),
        scrapers: Box::new(OverHttp(peers)),
        state: process.shared_state(client),
        tenant: process.flags.scrape.tenant.clone(),
        has_all_tenants: process.flags.rules.has_rings_of_all_tenants,
    };
    let rules = ruler.rules.clone();
    let cpu = process.pools.evaluating.clone();
    let apply = move |fetched: BTreeMap<TenantId, FetchedRules>| {
        let rules = rules.clone();
        let cpu = cpu.clone();
        let offers = fetched.into_iter().map(|(tenant, fetched)| (tenant, offer_of(fetched)));
        async move { cpu.run(move || rules.offer(Origin::Rings, offers.collect())).await }
    };
    process.tasks.spawn_until_stopped("ring-rules", fetcher.run(process.clock.clone(), apply));
    Ok(())
}

fn offer_of(FetchedRules { rings, warnings }: FetchedRules) -> sources::Offer {
    let sources = rings.iter().flat_map(|(ring, rules)| {
        rules.files.iter().map(move |(name, text)| Source::File {
            name: format!("PrometheusRule {name} of ring {ring}"),
            text: text.as_str().into(),
            scope: rules.scope_of(name),
        })
    });
    sources::Offer { sources: sources.collect(), warnings }
}

struct OverHttp(Peers);

impl Scrapers for OverHttp {
    fn offer<'a>(
        &'a self,
        address: &'a str,
        known: &'a str,
    ) -> BoxFuture<'a, Result<Offer, Box<dyn Error + Send + Sync>>> {
        async move { self.0.rule_objects(address, known).await.map_err(Into::into) }.boxed()
    }
}
