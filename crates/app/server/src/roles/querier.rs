//! The role `querier`: answers queries, and sends its share of `remote_write`.
//!
//! Needs the querier service, which the HTTP API reads. Starts remote write and remote read, opens the file of active queries,
//! saves the usage of metrics, and joins the ring of the queriers that share slices.

pub(super) mod autoscaling;
mod remote;
mod sharing;

use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use stdx::Clock;
use usage::Usage;

pub(crate) use self::remote::Remote;
use self::sharing::QuerierRing;
use crate::addresses::{http_address, member_name};
use crate::process::Process;
use crate::prometheus_import::may_have_prometheus;
use crate::queries::ActiveQueries;
use crate::services::Services;

/// How long a process that stops waits for meta, which may have stopped before it.
const LAST_SAVE_LIMIT: Duration = Duration::from_secs(2);

/// A running querier.
pub(crate) struct QuerierRole {
    pub(crate) remote: Arc<Remote>,
    /// `None`: the file can't be opened.
    pub(crate) active_queries: Option<ActiveQueries>,
    pub(crate) usage: Usage,
    /// `None`: it shares no slices.
    pub(crate) ring: Option<Arc<QuerierRing>>,
    clock: Clock,
}

impl QuerierRole {
    pub(super) fn start(process: &Process, services: &Services) -> Self {
        let flags = &process.flags;
        let config = remote_write::Config {
            name: member_name(flags),
            address: http_address(flags),
            tenant: flags.scrape.tenant.clone(),
            late_window: flags.remote.write_late_window,
        };
        let remote = Remote::start(process, &services.client, services.querier(), config);
        let shares = flags.query.share_slices && !flags.is_single_process();
        let ring = shares.then(|| QuerierRing::start(process, &services.client));
        let usage = Usage::new(Some(process.shared_state(&services.client)), process.clock.clone(), process.rng.fork());
        process.tasks.spawn_until_stopped("metric-usage", usage.clone().run());
        Self {
            remote: Arc::new(remote),
            active_queries: active_queries(process),
            usage,
            ring,
            clock: process.clock.clone(),
        }
    }

    /// Hands its work over to other queriers and saves the usage of metrics, within `limit`.
    pub(super) async fn drain(&self, limit: Duration) {
        tokio::join!(
            self.remote.sender.drain(limit),
            self.save_usage(limit),
            OptionFuture::from(self.ring.as_ref().map(|ring| ring.leave(limit)))
        );
    }

    async fn save_usage(&self, limit: Duration) {
        match self.clock.timeout(limit.min(LAST_SAVE_LIMIT), self.usage.save()).await {
            Some(Ok(())) => {}
            Some(Err(error)) => tracing::warn!(%error, "can't save the latest usage of metrics"),
            None => tracing::warn!("can't save the latest usage of metrics: meta does not answer in time"),
        }
    }
}

/// Opens the file of active queries, and logs those that the previous process did not finish. If that fails, the querier runs
/// without the file.
fn active_queries(process: &Process) -> Option<ActiveQueries> {
    let folder = &process.flags.storage.path;
    // Prometheus has a file of this name, which must not change.
    let path = folder.join(if may_have_prometheus(folder) { "ringwood-queries.active" } else { "queries.active" });
    let opened = std::fs::create_dir_all(folder)
        .and_then(|()| ActiveQueries::open(&path, process.flags.query.max_concurrency, process.clock.clone()));
    match opened {
        Ok((active, unfinished)) => {
            for query in unfinished {
                tracing::warn!(query, "query was active when the previous process ended");
            }
            Some(active)
        }
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "can't open the file of active queries");
            None
        }
    }
}
