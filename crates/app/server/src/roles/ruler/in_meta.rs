//! Follows what meta has for a ruler: the settings of tenants, the tenants of rings, and the groups of the configuration API.

use std::borrow::Borrow;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use ruler::{RingTenants, StoredGroups, StoredOfTenant};
use telemetry::Gauge;

use super::tenants::TenantRules;
use crate::process::Process;
use crate::rule_sources::{Offer, Origin, Source};
use crate::services::Services;

/// How often meta is asked whether stored groups have changed.
const INTERVAL: Duration = Duration::from_secs(2);

pub(super) fn follow_settings(process: &Process, services: &Services, rules: Arc<TenantRules>) {
    let client = services.client.clone();
    let tenants = services.tenants.clone();
    let cpu = process.pools.scraping.clone();
    process.tasks.spawn_until_stopped("rule-settings", async move {
        let mut changes = tenants.changes();
        client.reached(1).await;
        loop {
            if tenants.if_loaded(TenantId::default().borrow()).is_some() {
                let rules = rules.clone();
                cpu.run(move || rules.apply_settings()).await;
            }
            if changes.changed().await.is_err() {
                return;
            }
        }
    });
}

pub(super) fn follow_ring_tenants(process: &Process, mut tenants: RingTenants, rules: Arc<TenantRules>) {
    if process.flags.rules.for_all_tenants.is_none() {
        return;
    }
    let cpu = process.pools.scraping.clone();
    process.tasks.spawn_until_stopped("ring-tenants", async move {
        while let Some(current) = tenants.changed().await {
            let defaults = Offer { sources: vec![Source::Defaults], ..Offer::default() };
            let offers = current.into_iter().map(|tenant| (tenant, defaults.clone())).collect();
            let rules = rules.clone();
            cpu.run(move || rules.offer(Origin::Defaults, offers)).await;
        }
    });
}

pub(super) fn follow_groups(process: &Process, services: &Services, rules: Arc<TenantRules>) {
    let help = "Number of stored rule groups that are not evaluated because their owner was removed";
    let paused: Gauge = process.registry.register("rule_groups_paused", help, Gauge::default());
    if !process.flags.rules.enables_config_api {
        return;
    }
    let mut stored = StoredGroups::new(process.shared_state(&services.client));
    let client = services.client.clone();
    let clock = process.clock.clone();
    let cpu = process.pools.scraping.clone();
    process.tasks.spawn_until_stopped("stored-rules", async move {
        let mut has_failed = false;
        client.reached(1).await;
        loop {
            let outcome = stored.update().await;
            match &outcome {
                Ok(true) => {
                    let by_tenant = stored.by_tenant();
                    let groups = by_tenant.values().flat_map(|found| &found.groups);
                    paused.set(groups.filter_map(|group| group.removed_owner()).count() as i64);
                    let offers = by_tenant.into_iter().map(|(tenant, found)| (tenant, offer_of(found)));
                    let rules = rules.clone();
                    let offers = offers.collect();
                    cpu.run(move || rules.offer(Origin::Api, offers)).await;
                }
                Err(error) if !has_failed => {
                    tracing::warn!(%error, "can't read the stored rule groups; the known ones stay")
                }
                Ok(false) | Err(_) => {}
            }
            has_failed = outcome.is_err();
            clock.sleep_about(INTERVAL).await;
        }
    });
}

fn offer_of(StoredOfTenant { groups, warnings }: StoredOfTenant) -> Offer {
    Offer { sources: groups.into_iter().map(Source::Stored).collect(), warnings, doubts: Vec::new() }
}
