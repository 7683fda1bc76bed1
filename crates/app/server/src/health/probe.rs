//! Tries the reads that queries need, so that a process finds out before its users that it can't answer them.

use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::Client;
use model::{METRIC_NAME, Matcher, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use querier::Querier;
use series::{Budget, Consistency, LabelQuery};
use stdx::{Clock, error_chain};
use telemetry::Gauge;

use super::identity::shown_error;
use crate::process::Process;

const INTERVAL: Duration = Duration::from_secs(20);
/// The pause before the first attempt, and after a failed one.
const PAUSE: Duration = Duration::from_secs(3);
const LIMIT: Duration = Duration::from_secs(10);
/// How far back recent samples are read.
const RECENT: Duration = Duration::from_secs(10);

/// The last attempts at one kind of read.
#[derive(Clone, Default, PartialEq)]
pub(super) enum Read {
    #[default]
    NotTried,
    Works,
    /// An election may have caused that.
    FailedOnce,
    Fails(String),
}

#[derive(Clone, Default)]
pub(super) struct Reads {
    pub(super) shards: Read,
    pub(super) bucket: Read,
}

struct Probe {
    querier: Querier,
    client: Client,
    tenant: TenantId,
    bucket: Bucket,
    clock: Clock,
}

/// Probes until the process stops.
pub(super) fn start(process: &Process, client: &Client, querier: &Querier) -> Arc<Mutex<Reads>> {
    let help = "Number of regular trial reads that fail: one of the shards, and one of the bucket.";
    let failing: Gauge = process.registry.register("querier_failing_probes", help, Gauge::default());
    let probe = Probe {
        querier: querier.clone(),
        client: client.clone(),
        tenant: process.flags.scrape.tenant.clone(),
        bucket: process.bucket.with_deadline(LIMIT / 2),
        clock: process.clock.clone(),
    };
    let shared = Arc::new(Mutex::new(Reads::default()));
    let reads = shared.clone();
    process.tasks.spawn_until_stopped("read-probe", async move {
        let mut pause = PAUSE;
        loop {
            probe.clock.sleep_about(pause).await;
            let (of_shards, of_bucket) =
                tokio::join!(probe.within_limit(probe.read_shards()), probe.within_limit(probe.read_bucket()));
            let mut reads = reads.lock();
            *reads = Reads { shards: reads.shards.followed_by(of_shards), bucket: reads.bucket.followed_by(of_bucket) };
            let both = [&reads.shards, &reads.bucket];
            failing.set(both.iter().filter(|read| matches!(read, Read::Fails(_))).count() as i64);
            pause = if both.iter().any(|read| read.has_failed()) { PAUSE } else { INTERVAL };
        }
    });
    shared
}

impl Read {
    fn has_failed(&self) -> bool {
        matches!(self, Self::FailedOnce | Self::Fails(_))
    }

    fn followed_by(&self, attempt: Self) -> Self {
        if attempt.has_failed() && !self.has_failed() { Self::FailedOnce } else { attempt }
    }

    fn of<T>(outcome: Result<T, impl std::error::Error + 'static>) -> Self {
        outcome.map_or_else(|error| Self::Fails(shown_error(&error_chain(&error))), |_| Self::Works)
    }
}

impl Probe {
    async fn within_limit(&self, read: impl Future<Output = Read>) -> Read {
        self.clock.timeout(LIMIT, read).await.unwrap_or_else(|| Read::Fails(format!("no answer within {LIMIT:?}")))
    }

    async fn read_shards(&self) -> Read {
        let now = Timestamp(self.clock.wall_ms());
        let range = TimeRange::inclusive(now.saturating_sub(RECENT), now);
        let query = LabelQuery {
            matchers: [Matcher::equal(METRIC_NAME, "up")].into(),
            range,
            limit: 1,
            budget: Budget::unlimited(),
        };
        Read::of(self.querier.storage(&self.tenant, Consistency::Bounded).label_values("job", query).await)
    }

    async fn read_bucket(&self) -> Read {
        let state = self.client.state();
        let manifest = state.runs.manifests().next().map(|manifest| runs::copies_of(&manifest.key).to_vec());
        let block = state.blocks.values().next().map(|block| vec![block.key.clone()]);
        let mut read = Read::NotTried;
        for copies in manifest.into_iter().chain(block) {
            for key in copies {
                read = Read::of(self.bucket.read_range(&key, 0..1).await);
                if read == Read::Works {
                    break;
                }
            }
            if read.has_failed() {
                break;
            }
        }
        read
    }
}
