//! Scrapes of a tenant above its rate limit wait, and those of others don't.

use std::sync::Arc;
use std::time::Duration;

use distributor::{Delivery, Outgoing, PushedSeries};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, RingName, TenantId};
use parking_lot::Mutex;
use proto::entry::record::Record as Body;
use proto::entry::{Outcome, RecordAnswer};
use row_writer::{Outbox, Pacing, PartOrder, Sink, TargetRows};
use stdx::{ByteSize, Clock, Tasks};
use telemetry::Registry;

use crate::target::Target;

/// Stores every scrape, and asks those of the tenant `limited` for a delay.
struct Shard {
    delay_ms: Mutex<u64>,
    /// The tenant and the tick of each scrape.
    stored: Mutex<Vec<(String, i64)>>,
}

impl Sink for Shard {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let answer = |Outgoing { record, .. }: Outgoing| {
            let Some(Body::Scrape(scrape)) = record.record else { panic!("scrapers send scrapes") };
            let delay_ms = if record.tenant == "limited" { *self.delay_ms.lock() } else { 0 };
            self.stored.lock().push((record.tenant, scrape.tick_ms / 1000));
            Ok(RecordAnswer { outcome: Outcome::Stored.into(), delay_ms, ..RecordAnswer::default() })
        };
        std::future::ready(records.into_iter().map(answer).collect()).boxed()
    }

    fn push(&self, _: &TenantId, _: &RingName, _: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        panic!("the pages of these tests have one sample of each series")
    }

    fn is_ready(&self) -> bool {
        true
    }
}

struct Scraper {
    shard: Arc<Shard>,
    pacing: Pacing,
    registry: Registry,
    tasks: Tasks,
}

impl Scraper {
    fn start(memory: ByteSize, delay_ms: u64) -> Self {
        let shard = Arc::new(Shard { delay_ms: delay_ms.into(), stored: Mutex::default() });
        let clock = Clock::system();
        let registry = Registry::new();
        let tasks = Tasks::new();
        let pacing = Pacing::new(Outbox::new(shard.clone(), clock.clone()), memory, clock, &registry, &tasks);
        Self { shard, pacing, registry, tasks }
    }

    /// Scrapes a target of each tenant once a second.
    async fn scrape(&self, ticks: std::ops::Range<i64>) {
        for tick in ticks {
            for tenant in ["limited", "other"] {
                let mut target = Target::new(1, 1000, TargetRows::default());
                target.tenant = TenantId::new(tenant).unwrap();
                let (shipments, _) =
                    target.shipments(tick * 1000, Some(vec![(Labels::from_pairs([("__name__", "a")]), 1.0)]));
                self.tasks.spawn("scrape", self.pacing.send(shipments, PartOrder::Together).map(drop));
            }
            Clock::system().sleep(Duration::from_secs(1)).await;
        }
    }

    fn stored(&self, tenant: &str) -> Vec<i64> {
        self.shard.stored.lock().iter().filter(|it| it.0 == tenant).map(|it| it.1).collect()
    }

    fn has_metric(&self, line: &str) -> bool {
        self.registry.encode().unwrap().lines().any(|it| it == line)
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_passes_in_order_once_the_limit_is_raised() {
    let scraper = Scraper::start(ByteSize::mib(1), 4100);
    scraper.scrape(0..20).await;
    assert_eq!([scraper.stored("limited"), scraper.stored("other")], [Vec::from_iter(0..5), Vec::from_iter(0..20)]);
    assert!(scraper.has_metric(r#"ringwood_tenant_delayed_samples{tenant="limited"} 90.0"#));
    *scraper.shard.delay_ms.lock() = 0;
    scraper.scrape(20..22).await;
    assert_eq!(scraper.stored("limited"), Vec::from_iter(0..22));
    assert!(!scraper.registry.encode().unwrap().contains("limited"));
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_drops_its_oldest_scrapes_and_the_others_are_sent_at_the_end() {
    let scraper = Scraper::start(ByteSize::kib(4), 3_600_000);
    scraper.scrape(0..20).await;
    scraper.pacing.stop_delaying();
    scraper.scrape(20..21).await;
    assert_eq!(scraper.stored("limited"), [0, 18, 19, 20]);
    assert!(scraper.has_metric("ringwood_scraper_delayed_dropped_samples_total 102"));
}
