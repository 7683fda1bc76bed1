//! Several batch jobs push to one group through two receivers, which are killed in turn while the cluster has faults of its own.
//! Afterwards every metric whose push was answered must be stored in each interval.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use distributor::Distributor;
use futures::future::{join, join_all};
use model::{Matcher, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use pushgateway::Pushgateway;
use receiver::{GroupChange, read_group, read_pushed};
use series::Consistency;
use shared_state::SharedState;
use stdx::{CpuPool, Instant};
use telemetry::Registry;

use crate::simulation::Shared;
use crate::{Event, Outsider};

const TENANT: &str = "batch";
const JOBS: u32 = 3;
const INTERVAL: Duration = Duration::from_secs(5);
/// The longest time between two pushes of a job.
const LONGEST_PAUSE: Duration = Duration::from_secs(4);
/// The longest time between two kills.
const LONGEST_LIFE: Duration = Duration::from_secs(30);
/// How long it may take in a healthy cluster until pushed metrics are stored.
const STORE_LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct BatchJobs {
    shared: Shared,
    receivers: Mutex<VecDeque<(Outsider, Arc<Pushgateway>)>>,
    /// The metrics whose pushes were answered.
    answered: Mutex<BTreeSet<String>>,
}

impl BatchJobs {
    /// Pushes until a time.
    pub(crate) async fn run_until(shared: &Shared, until: Instant) -> Self {
        let jobs = Self { shared: shared.clone(), receivers: Mutex::default(), answered: Mutex::default() };
        (0..2).for_each(|number| jobs.start(number));
        join(join_all((0..JOBS).map(|job| jobs.push_until(job, until))), jobs.kill_until(until)).await;
        jobs
    }

    fn start(&self, number: u64) {
        let Shared { world, clock, rng, .. } = &self.shared;
        let process = world.outsider();
        let registry = Registry::new();
        let client = Arc::new(process.client.clone());
        let nodes = process.nodes().clone();
        let tasks = &process.tasks;
        let sink =
            Distributor::new(Default::default(), nodes, client.clone(), clock.clone(), rng.fork(), &registry, tasks);
        let name = format!("receiver-{number}");
        let config = pushgateway::Config {
            name,
            incarnation: number + 1,
            address: String::new(),
            interval: tokio::sync::watch::channel(INTERVAL).1,
        };
        let environment = pushgateway::Environment {
            tenants: tenant_settings::Tenants::default(),
            state: SharedState::new(client.clone(), CpuPool::inline(), clock.clone()),
            cluster: client,
            client: process.client.clone(),
            sink: Arc::new(sink),
            cpu: CpuPool::inline(),
            rng: rng.fork(),
            clock: clock.clone(),
            registry,
            tasks: tasks.clone(),
        };
        self.receivers.lock().push_back((process, Arc::new(Pushgateway::start(config, environment))));
    }

    async fn kill_until(&self, until: Instant) {
        let Shared { clock, rng, trace, .. } = &self.shared;
        for number in 2.. {
            clock.sleep_until(until.min(clock.now() + rng.duration(Duration::ZERO, LONGEST_LIFE))).await;
            if clock.now() >= until {
                return;
            }
            trace.note(format!("receiver {} is killed", number - 2));
            self.start(number);
            let (oldest, _) = self.receivers.lock().pop_front().unwrap();
            oldest.stop().await;
        }
    }

    async fn push_until(&self, job: u32, until: Instant) {
        let Shared { clock, rng, world, .. } = &self.shared;
        let tenant = TenantId::new(TENANT).unwrap();
        let labels = read_group("job/batch").unwrap();
        for step in 0.. {
            // Jobs push at whole seconds, so that their pushes meet.
            clock.sleep(Duration::from_secs(1 + rng.below(LONGEST_PAUSE.as_secs()))).await;
            if clock.now() >= until {
                return;
            }
            let metric = format!("job_{job}_step_{step}");
            let families = read_pushed(format!("{metric} 1\n").as_bytes(), "", &labels).unwrap();
            let receiver = self.receivers.lock()[rng.below(2) as usize].1.clone();
            if receiver.change(&tenant, &labels, GroupChange::Merge(families)).await.is_ok() {
                world.coverage.note(Event::PushAnswered);
                self.answered.lock().insert(metric);
            }
        }
    }

    /// Checks that the answered metrics are stored, and stops the receivers.
    pub(crate) async fn finish(self) {
        let shared = &self.shared;
        let until = shared.clock.now() + STORE_LIMIT;
        let from = Timestamp(shared.clock.wall_ms());
        let tenant = TenantId::new(TENANT).unwrap();
        let mut missing = self.answered.into_inner();
        while !missing.is_empty() && !shared.is_over() {
            shared.clock.sleep(Duration::from_secs(1)).await;
            let matcher = Matcher::equal("job", "batch");
            let range = TimeRange::new(from, TimeRange::ALL.end());
            let stored = shared.outsider.read_tenant(&tenant, matcher, range, Consistency::Strong).await;
            for (labels, _) in stored.into_iter().flatten().filter(|(_, samples)| samples.iter().any(|it| it.1 == 1.0))
            {
                missing.remove(labels.metric());
            }
            if shared.clock.now() > until && !missing.is_empty() {
                shared.violated(format!("pushes that were answered are not stored: {missing:?}"));
            }
        }
        for (process, _) in self.receivers.into_inner() {
            process.stop().await;
        }
    }
}
