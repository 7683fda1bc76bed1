//! Counts scraped samples for the rate limit of their tenant, and tells scrapers to wait.
//!
//! A node reports what its shards have stored to the tenant's home shard, with one request at a time. No scrape waits for that.

use std::collections::BTreeMap;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use proto::entry::RecordAnswer;
use proto::quota::RateRequest;
use tokio::time::Instant;

use super::{Inner, Quotas};

/// The timeout of a report. Without an answer, its samples don't count.
const REPORT_LIMIT: Duration = Duration::from_secs(1);

/// The tenants with a rate limit whose scrapes this node has stored.
#[derive(Default)]
pub(super) struct Scrapes(Mutex<BTreeMap<TenantId, Scraped>>);

#[derive(Default)]
struct Scraped {
    /// The samples that are not reported yet. `None` while no task reports them.
    unreported: Option<u64>,
    /// Until when the tenant is above its rate, and that rate.
    exceeded: Option<(Instant, f64)>,
}

impl Scrapes {
    /// Forgets the other tenants.
    pub(super) fn retain(&self, keep: impl Fn(&str) -> bool) {
        self.0.lock().retain(|tenant, scraped| scraped.unreported.is_some() || keep(tenant.as_str()));
    }
}

impl Quotas {
    /// Counts the stored scrapes of a tenant, and adds to their answers how long the next ones should wait.
    pub(crate) fn pace_scrapes(&self, tenant: &str, answers: &mut [RecordAnswer]) {
        let rate = self.0.tenants.if_loaded(tenant).map_or(0.0, |settings| settings.ingestion_rate);
        let Some(tenant) = (rate > 0.0).then(|| TenantId::new(tenant)).flatten() else { return };
        let mut all = self.0.scrapes.0.lock();
        let scraped = all.entry(tenant.clone()).or_default();
        if scraped.unreported.is_none() {
            self.0.tasks.spawn_until_stopped("scrape-rate", self.clone().report_scrapes(tenant.clone()));
        }
        *scraped.unreported.get_or_insert(0) += answers.iter().map(|answer| u64::from(answer.stored)).sum::<u64>();
        let Some((until, _)) = scraped.exceeded.filter(|(_, known)| known.to_bits() == rate.to_bits()) else { return };
        drop(all);
        if let delay_ms @ 1.. = until.saturating_duration_since(self.0.clock.now()).as_millis() as u64 {
            self.count(tenant.as_str(), |counts| counts.rate_limited_scrapes += answers.len() as u64);
            for answer in answers {
                answer.delay_ms = delay_ms;
                answer.delay_reason = format!("the tenant's limit ingestion_rate is {rate} samples per second");
            }
        }
    }

    async fn report_scrapes(self, tenant: TenantId) {
        let Inner { client, clock, scrapes, tenants, .. } = &*self.0;
        loop {
            let samples = {
                let mut all = scrapes.0.lock();
                let unreported = &mut all.entry(tenant.clone()).or_default().unreported;
                let Some(samples @ 1..) = unreported.take() else { return };
                *unreported = Some(0);
                samples
            };
            let Some(shard) = client.state().shard_map.as_ref().map(|map| map.home_shard_of(&tenant)) else { continue };
            let request = || RateRequest { shard: shard.0, tenant: tenant.to_string(), samples, are_stored: true };
            let asked =
                client.ask_quotas(shard, REPORT_LIMIT, |mut leader| async move { leader.take_rate(request()).await });
            match asked.await {
                Ok(reply) => {
                    let exceeded =
                        (clock.now() + Duration::from_millis(reply.wait_ms), tenants.of(&tenant).ingestion_rate);
                    scrapes.0.lock().entry(tenant.clone()).or_default().exceeded = Some(exceeded);
                }
                Err(error) => tracing::debug!(%tenant, %error, "scraped samples do not count for their rate limit"),
            }
        }
    }
}
