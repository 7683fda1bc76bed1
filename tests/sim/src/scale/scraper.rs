//! A scraper with the real lease and ownership of targets, which scrapes nothing.

use std::sync::Arc;

use membership::{Identity, ItemDigest, LeaseKeeper, Ownership, ScraperReport, WorkReport, Worker};
use model::{RingName, TargetId};
use simd::xxhash::xxh3_128;
use stdx::Tasks;
use tokio::sync::watch;
use transport::{Nodes, RequestIdentity};

use super::Env;

/// The number of targets of a ring.
const TARGETS: u32 = 100;

/// The machine of a scraper.
pub(super) fn name(number: u32) -> String {
    format!("scraper-{number}")
}

fn targets() -> Vec<TargetId> {
    (0..TARGETS).map(|number| TargetId(xxh3_128(&number.to_le_bytes()))).collect()
}

/// Knows all targets of its ring, and has begun to scrape its own as soon as it owns them.
struct Idle(ItemDigest);

impl Worker for Idle {
    fn report(&self) -> WorkReport {
        let scraper = Some(ScraperReport::default());
        WorkReport { applied_epoch: u64::MAX, known: self.0, scraper, ..WorkReport::default() }
    }

    fn known_items(&self) -> Vec<TargetId> {
        targets()
    }
}

pub(super) struct LightScraper {
    ownership: watch::Receiver<Ownership>,
    tasks: Tasks,
}

impl LightScraper {
    pub(super) fn start(env: &Env, number: u32, ring: u32) -> Self {
        let name = name(number);
        let tasks = Tasks::new();
        env.meters.on(&name, || {
            let client = env.client(Nodes::new(env.wires.at(&name), RequestIdentity::new()), false, &tasks);
            let ring = RingName::new(&format!("ring-{ring}")).unwrap();
            let identity = Identity { ring, name: name.clone(), incarnation: env.rng.u64(), address: name.clone() };
            let worker = Arc::new(Idle(ItemDigest::of(&targets())));
            let (keeper, ownership) = LeaseKeeper::new(identity, worker, Arc::new(client), env.clock.clone());
            tasks.spawn_until_stopped("lease", keeper.run(std::future::pending(), Tasks::new()));
            Self { ownership, tasks }
        })
    }

    /// Ends the process without releasing its lease.
    pub(super) fn kill(&self) {
        self.tasks.stop();
    }

    /// Whether all scrapers of a ring hold a lease, and each target has one owner.
    pub(super) fn share_all_targets(ring: &[Self]) -> bool {
        let ownerships: Vec<Ownership> = ring.iter().map(|scraper| scraper.ownership.borrow().clone()).collect();
        let has_one_owner = |target: &TargetId| ownerships.iter().filter(|it| it.owns(*target)).count() == 1;
        ownerships.iter().all(|it| it.is_member() && !it.is_cut_off() && it.epoch() == ownerships[0].epoch())
            && targets().iter().all(has_one_owner)
    }
}
