//! Partitions between a storage and a receiver in memory, in virtual time. No test here opens a connection.

mod backlogs;
mod cloud;
mod outages;
mod protocol;
mod server;
mod storage;

use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig};
use http_client::HttpClient;
use model::TenantId;
use shared_state::{MemoryMeta, SharedState};
use stdx::{Clock, CpuPool, Instant, Rng, Tasks, TimeSource};
use telemetry::Registry;

use self::server::Server;
use self::storage::Stored;
use crate::cloud::Cloud;
use crate::endpoint::{Endpoint, Settings};
use crate::metrics::Metrics;
use crate::selection::PARTITIONS;
use crate::sender::Shared;
use crate::{Config, Environment, partition};

/// 2027-01-15 08:00:00 UTC.
const START_MS: i64 = 1_800_000_000_000;
const V2: &str = "protobuf_message: io.prometheus.write.v2.Request,";

struct Wall(Clock, Instant);

impl TimeSource for Wall {
    fn wall_ms(&self) -> i64 {
        START_MS + (self.0.now() - self.1).as_millis() as i64
    }
}

/// What outlives a sender.
struct World {
    shared: Arc<Shared>,
    bucket: Bucket,
    stored: Stored,
    server: Arc<Server>,
    registry: Registry,
}

/// All partitions of an endpoint. Dropping it is like killing their process.
struct Process {
    stop: Tasks,
    tasks: Tasks,
}

impl Process {
    async fn stop(self) {
        self.stop.stop();
        self.tasks.wait().await;
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

impl World {
    fn new() -> Self {
        let clock = Clock::new(Wall(Clock::system(), Clock::system().now()));
        let rng = Rng::from_seed(1);
        let stored = Stored::default();
        let registry = Registry::new();
        let server = Arc::new(Server::new(clock.clone()));
        let bucket = Bucket::open(BucketConfig::new("memory://"), clock.clone(), &rng, &registry).unwrap();
        let meta = Arc::new(MemoryMeta::new(clock.clone()));
        let state = SharedState::new(meta, CpuPool::inline(), clock.clone());
        let env = Environment { storage: Arc::new(stored.clone()), state, cpu: CpuPool::inline(), clock, rng };
        let late_window = Duration::from_secs(3 * 3600);
        let config = Config { name: "a".into(), address: String::new(), tenant: TenantId::default(), late_window };
        Self {
            shared: Arc::new(Shared { metrics: Metrics::register(&registry, &env.clock), config, env }),
            bucket,
            stored,
            server,
            registry,
        }
    }

    fn endpoint(&self, settings: &str) -> Endpoint {
        let text = format!(
            "global: {{external_labels: {{dc: east}}}}\nremote_write: [{{url: 'http://localhost/write', {settings}}}]"
        );
        let config =
            config::parse(&text, "test.yml".as_ref(), config::Mode::Server, &config::RealFiles).unwrap().config;
        let settings = Settings::all(&config, &config.global.external_labels(), &TenantId::default()).remove(0).1;
        let client = HttpClient::with_transport(
            settings.remote.http.client(),
            self.shared.env.clock.clone(),
            self.server.clone(),
        );
        let mut endpoint = Endpoint::new(settings, self.shared.clone()).unwrap();
        let variables =
            ["AWS_ENDPOINT_URL_STS", "AZURE_AUTHORITY_HOST"].map(|name| (name.into(), "http://localhost/".into()));
        endpoint.cloud = Cloud::new(cloud_auth::Environment {
            clock: self.shared.env.clock.clone(),
            variables: cloud_auth::Variables::new(variables.into()),
            transport: Some(self.server.clone()),
        });
        endpoint.client = client;
        endpoint
    }

    fn start(&self, settings: &str) -> Process {
        let endpoint = Arc::new(self.endpoint(settings));
        let process = Process { stop: Tasks::new(), tasks: Tasks::new() };
        for number in 0..PARTITIONS {
            process
                .tasks
                .spawn_until_stopped("partition", partition::run(endpoint.clone(), number, process.stop.clone()));
        }
        process
    }

    async fn wait(&self, seconds: u64) {
        self.shared.env.clock.sleep(Duration::from_secs(seconds)).await;
    }

    /// The sum of the counters whose name continues with this after `ringwood_remote_storage_`.
    fn counter(&self, name: &str) -> u64 {
        let text = self.registry.encode().unwrap();
        let name = format!("ringwood_remote_storage_{name}_total");
        let values = text
            .lines()
            .filter(|line| line.starts_with(&name))
            .map(|line| line.rsplit(' ').next().unwrap().parse().unwrap());
        values.reduce(|sum: u64, value| sum + value).unwrap()
    }

    /// Checks that the receiver has exactly the stored samples.
    #[track_caller]
    fn assert_complete(&self) {
        let stored = self.stored.0.lock();
        let received = self.server.state.lock();
        for (labels, samples) in &stored.series {
            let found = received.series.get(labels).cloned().unwrap_or_default();
            assert_eq!(found.len(), samples.len(), "{labels}");
            assert_eq!(format!("{found:?}"), format!("{samples:?}"), "{labels}");
        }
        assert_eq!(stored.series.len(), received.series.len());
    }
}
