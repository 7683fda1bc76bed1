//! Connects a ruler to the PrometheusRule objects that scrapers of other rings offer.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{RingName, TenantId};
use peers::{Callee, Peers};
use ruler::{FetchedRules, Offer, RingRulesFetcher, Ruler, Scrapers};

use super::tenants::TenantRules;
use crate::process::Process;
use crate::rule_sources::{self, Origin, Source};

/// Keeps the rules of rings up to date.
pub(crate) fn follow(process: &Process, client: &Client, ruler: &Ruler, rules: Arc<TenantRules>) {
    let flags = &process.flags.rules;
    let fetcher = RingRulesFetcher {
        client: client.clone(),
        rings: ruler.rings(),
        scrapers: Box::new(OtherProcesses(process.peers.clone())),
        state: process.shared_state(client),
        tenant: process.flags.scrape.tenant.clone(),
        has_all_tenants: flags.has_rings_of_all_tenants,
        changeable_site_label: flags.sites_may_change.as_ref().map(|_| flags.site_label.clone()),
        has_alerts_for_all_tenants: flags.for_all_tenants.is_some(),
    };
    let cpu = process.pools.evaluating.clone();
    let apply = move |fetched: BTreeMap<TenantId, FetchedRules>| {
        let rules = rules.clone();
        let cpu = cpu.clone();
        let offers = fetched.into_iter().map(|(tenant, fetched)| (tenant, offer_of(fetched)));
        async move { cpu.run(move || rules.offer(Origin::Rings, offers.collect())).await }
    };
    process.tasks.spawn_until_stopped("ring-rules", fetcher.run(process.clock.clone(), apply));
}

fn offer_of(FetchedRules { rings, alert_changes, warnings, unreachable }: FetchedRules) -> rule_sources::Offer {
    let sources = rings.iter().flat_map(|(ring, rules)| {
        rules.objects().map(move |(name, text)| Source::File {
            name: format!("PrometheusRule {name} of ring {ring}"),
            text: text.as_str().into(),
            scope: rules.scope_of(name),
            is_enforced: rules.enforces_labels(),
        })
    });
    let changes = alert_changes.into_iter().map(|(site, changes)| Source::AlertChanges { site, changes });
    rule_sources::Offer { sources: sources.chain(changes).collect(), warnings: unreachable, doubts: warnings }
}

struct OtherProcesses(Peers);

impl Scrapers for OtherProcesses {
    fn offer<'a>(
        &'a self,
        ring: &'a RingName,
        address: &'a str,
        known: &'a str,
    ) -> BoxFuture<'a, Result<Offer, Box<dyn Error + Send + Sync>>> {
        let scraper = Callee { ring: ring.clone(), address: address.to_owned() };
        async move { self.0.rule_objects(scraper, known).await.map_err(Into::into) }.boxed()
    }

    fn is_behind_gateway(&self, address: &str) -> bool {
        gateway::scraper_key(address).is_some()
    }
}
