//! Two processes of a role that share their work by leases. One is the victim, and all work must go on.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use compactor::ThroughMeta;
use discovery::{Discovered, TargetGroup};
use engine::EngineOptions;
use futures::future::join_all;
use model::{Labels, METRIC_NAME, Matcher, TenantId, TimeRange};
use ruler::Ruler;
use scraper::Job;
use series::Consistency;
use tokio::sync::watch;

use super::plan::Role;
use super::users::{INTERVAL, LIMIT, METRIC, PUSHING_SITES, SERIES_PER_PAGE, start_client};
use crate::rulers::process as rulers;
use crate::{NoisyPages, Outsider, Place, ScraperNode, World, compactors};

/// The number of targets or rule groups, so that both processes have some.
const ITEMS: usize = 6;
/// The job of the targets and of the recorded series.
const JOB: &str = "centre";

pub(super) enum Workers {
    Scrapers { scrapers: Vec<ScraperNode>, _targets: watch::Sender<Discovered> },
    Rulers(Vec<(Outsider, Ruler)>),
    Compactors(Vec<Outsider>),
}

impl Workers {
    pub(super) async fn start(world: &World, role: Role) -> Self {
        let names = role.machines();
        match role {
            Role::Scraper => start_scrapers(world, names),
            Role::Ruler => Self::Rulers(join_all((0..).zip(names).map(|(at, it)| start_ruler(world, at, it))).await),
            Role::Compactor => Self::Compactors(join_all(names.map(|name| start_compactor(world, name))).await),
        }
    }

    /// Checks that each target or group has a recent sample.
    pub(super) async fn check(&self, querier: &Outsider, now_ms: i64) -> Result<()> {
        let (metric, longest_age) = match self {
            Self::Scrapers { .. } => (METRIC, INTERVAL + LIMIT),
            // An evaluation is a read and a write.
            Self::Rulers(_) => ("recorded", rulers::INTERVAL + rulers::WAIT + 2 * LIMIT),
            Self::Compactors(_) => return Ok(()),
        };
        let matchers = [Matcher::equal(METRIC_NAME, metric), Matcher::equal("job", JOB)];
        let read = querier.select(&TenantId::default(), matchers.into(), TimeRange::ALL, Consistency::Bounded).await?;
        let mut items = BTreeSet::new();
        for (labels, samples) in &read {
            let item = labels.value("instance");
            let newest_ms = samples.last().map_or(0, |(time_ms, _)| *time_ms);
            let age = Duration::from_millis((now_ms - newest_ms).max(0).unsigned_abs());
            ensure!(age <= longest_age, "the newest sample of {item} is {age:.1?} old");
            items.insert(item);
        }
        ensure!(items.len() == ITEMS, "only {items:?} have samples");
        Ok(())
    }

    pub(super) async fn stop(self) {
        match self {
            Self::Scrapers { scrapers, .. } => join_all(scrapers.into_iter().map(ScraperNode::kill)).await,
            Self::Rulers(rulers) => join_all(rulers.into_iter().map(|(process, _)| process.stop())).await,
            Self::Compactors(compactors) => join_all(compactors.into_iter().map(Outsider::stop)).await,
        };
    }
}

fn start_scrapers(world: &World, names: [&str; 2]) -> Workers {
    let addresses: Vec<String> = (0..ITEMS).map(|number| format!("target-{number}:80")).collect();
    let group = TargetGroup::new(JOB, addresses.iter().map(String::as_str), Labels::empty());
    let targets = watch::Sender::new(Discovered { groups: [Arc::new(group)].into(), is_complete: true });
    let start = |name| {
        let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new(JOB) };
        let pages = Arc::new(NoisyPages(world.clock.clone(), SERIES_PER_PAGE));
        world.run_scraper(&Place::default(), name, job, targets.subscribe(), None, pages)
    };
    Workers::Scrapers { scrapers: names.map(start).into(), _targets: targets }
}

/// What it reads is larger than a packet.
async fn start_ruler(world: &World, number: u64, name: &str) -> (Outsider, Ruler) {
    let tenant = TenantId::default();
    let process = start_client(world, name).await;
    let config = rulers::config(number, &tenant);
    let alertmanager = rulers::Alertmanager::new(&world.clock);
    let (process, ruler) = rulers::start(world, process, config, EngineOptions::default(), &alertmanager);
    let group = |(at, site)| {
        let expression = format!("max by (padding) ({METRIC}{{cluster=\"{site}\"}})");
        let labels = format!("{{job: {JOB}, instance: group-{at}}}");
        format!("{{name: group-{at}, rules: [{{record: recorded, expr: '{expression}', labels: {labels}}}]}}")
    };
    let groups: Vec<String> = (0..ITEMS).zip(PUSHING_SITES.iter().cycle()).map(group).collect();
    let groups = rulers::parse(&format!("groups: [{}]", groups.join(", ")));
    ruler.apply(&tenant, groups, rules::Context::default(), &[]);
    (process, ruler)
}

async fn start_compactor(world: &World, name: &str) -> Outsider {
    let process = start_client(world, name).await;
    let source = Arc::new(ThroughMeta(process.client.clone()));
    let worker = compactors::worker(world, name.to_owned(), world.rng.u64(), source);
    process.tasks.spawn_until_stopped("compactor", worker.run());
    process
}
