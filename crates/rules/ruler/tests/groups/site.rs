//! The scraper of a site, whose link can be cut or slow.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, RingName, TargetId, TenantId, Value};
use parking_lot::Mutex;
use proto::meta::LateRing;
use row_writer::{ComputedSeries, ComputedTick, Sink};

use crate::{START, World};

const SCRAPE_MS: i64 = 5_000;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Link {
    Up,
    Cut,
    /// The scraper does not run, so it will have no backlog of this time.
    Off,
    /// Scrapes arrive after this many seconds.
    Behind(i64),
    /// Scrapes arrive, but meta hears nothing: the site pushes, or its leases are held up.
    Pushing,
    /// Scrapes arrive after five seconds, which is too short for meta to report the ring as late.
    Batching,
}

/// Sends `up`, the counter `requests`, `age` (the seconds since the start of the test), and `owner`.
#[derive(Clone)]
pub(crate) struct Site {
    link: Arc<Mutex<Link>>,
    owners: Arc<Mutex<usize>>,
}

impl Site {
    pub(crate) fn start(world: &World, name: &'static str, link: Link) -> Self {
        Self::start_ring(world, name, name, link)
    }

    /// A site that has no ring, whatever its link does.
    pub(crate) fn start_pushing(world: &World, name: &'static str) -> Self {
        Self::start_sender(world, name, name, Link::Up, false)
    }

    pub(crate) fn start_ring(world: &World, ring: &'static str, name: &'static str, link: Link) -> Self {
        Self::start_sender(world, ring, name, link, true)
    }

    fn start_sender(world: &World, ring: &'static str, name: &'static str, link: Link, has_lease: bool) -> Self {
        let site = Self { link: Arc::new(Mutex::new(link)), owners: Arc::new(Mutex::new(1)) };
        let (this, clock, cluster) = (site.clone(), world.clock.clone(), world.cluster.clone());
        let sink: Arc<dyn Sink> = world.storage.clone();
        let id = TargetId(u128::from(simd::xxhash::xxh3_64(ring.as_bytes())));
        let mut target = ComputedSeries::new(RingName::default(), TenantId::default(), id);
        let labels = format!("{{cluster=\"{name}\", environment=\"of {name}\"}}");
        let scrape = async move {
            let mut buffer = VecDeque::new();
            for tick_ms in (START * 1000..).step_by(SCRAPE_MS as usize) {
                clock.sleep(Duration::from_millis((tick_ms - clock.wall_ms()).max(0).unsigned_abs())).await;
                let link = *this.link.lock();
                if link != Link::Off || buffer.is_empty() {
                    buffer.push_back((tick_ms, this.page(name, tick_ms)));
                }
                let until_ms = match link {
                    Link::Up | Link::Pushing => tick_ms,
                    Link::Cut | Link::Off => 0,
                    Link::Batching => tick_ms - SCRAPE_MS,
                    Link::Behind(seconds) => tick_ms - seconds * 1000,
                };
                while let Some((tick_ms, page)) = buffer.pop_front_if(|(tick_ms, _)| *tick_ms <= until_ms) {
                    let at = ComputedTick { tick_ms, timestamp_ms: tick_ms, interval_ms: SCRAPE_MS, owner_epoch: 1 };
                    target.store(&sink, at, page).await.unwrap();
                }
                let late = buffer.front().map(|(delivered_ms, _)| LateRing {
                    ring: ring.to_owned(),
                    delivered_ms: *delivered_ms,
                    is_silent: matches!(link, Link::Cut | Link::Off),
                    newest_ms: Some(*delivered_ms),
                });
                if has_lease && link != Link::Pushing {
                    cluster.report(ring, labels.clone(), if link == Link::Batching { None } else { late });
                }
            }
        };
        world.scrapers.spawn("scraper", scrape);
        site
    }

    pub(crate) fn set_link(&self, link: Link) {
        *self.link.lock() = link;
    }

    /// More than one series of `owner` fail a join.
    pub(crate) fn set_owners(&self, count: usize) {
        *self.owners.lock() = count;
    }

    fn page(&self, site: &str, time_ms: i64) -> Vec<(Labels, Value)> {
        let series = |name, team: &str, value| {
            let labels = [("__name__", name), ("cluster", site), ("team", team)];
            (Labels::from_pairs(labels.into_iter().filter(|(_, value)| !value.is_empty())), Value::Float(value))
        };
        let age = (time_ms / 1000 - START) as f64;
        let mut page = vec![series("up", "", 1.0), series("requests", "", 1e6 + 2.0 * age), series("age", "", age)];
        page.extend((0..*self.owners.lock()).map(|team| series("owner", &team.to_string(), 1.0)));
        page
    }
}

/// Sends a metric for a site, without using its link. Its value follows from the seconds since the start of the test.
pub(crate) fn start_sender(world: &World, site: &str, metric: &str, value: fn(f64) -> f64) {
    let (clock, sink): (_, Arc<dyn Sink>) = (world.clock.clone(), world.storage.clone());
    let mut target = ComputedSeries::new(RingName::default(), TenantId::default(), TargetId(1));
    let labels = Labels::from_pairs([("__name__", metric), ("cluster", site), ("job", "other")]);
    world.scrapers.spawn("probe", async move {
        loop {
            let tick_ms = clock.wall_ms();
            let at = ComputedTick { tick_ms, timestamp_ms: tick_ms, interval_ms: SCRAPE_MS, owner_epoch: 1 };
            let page = vec![(labels.clone(), Value::Float(value((tick_ms / 1000 - START) as f64)))];
            target.store(&sink, at, page).await.unwrap();
            clock.sleep(Duration::from_millis(SCRAPE_MS.unsigned_abs())).await;
        }
    });
}
