//! Leases in meta during which nothing is removed.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{Client, ClusterState, LifecycleChange, PauseKind};
use stdx::{Clock, Instant, Rng};
use transport::RpcError;

/// How often a command renews its pause, and the timeout of its requests.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);
/// How long a pause lasts after its last renewal: several renewals may fail during an election.
const LEASE: Duration = Duration::from_secs(60);

/// Does some work while retention removes nothing. If the process ends meanwhile, the pause ends a minute later.
///
/// # Errors
/// If meta does not begin the pause. The work is not begun then.
pub async fn while_paused<T>(
    client: &Client,
    clock: &Clock,
    rng: &Rng,
    kind: PauseKind,
    work: impl Future<Output = T>,
) -> Result<T, RpcError> {
    let id = rng.u64();
    let pause = LifecycleChange::Pause(id, kind);
    client.change_lifecycle(&pause, LEASE).await?;
    let renew = async {
        loop {
            clock.sleep(RENEWAL_INTERVAL).await;
            if let Err(error) = client.change_lifecycle(&pause, RENEWAL_INTERVAL).await {
                tracing::warn!(%error, "can't renew the pause of retention; trying again");
            }
        }
    };
    let result = tokio::select! {
        biased;
        result = work => result,
        never = renew => never,
    };
    if let Err(error) = client.change_lifecycle(&LifecycleChange::Resume(id), RENEWAL_INTERVAL).await {
        tracing::warn!(%error, "can't end the pause of retention; it ends by itself within a minute");
    }
    Ok(result)
}

/// The number of renewals of each pause, and when this leader has first seen it.
#[derive(Debug, Default)]
pub(crate) struct Renewals(BTreeMap<u64, (u64, Instant)>);

impl Renewals {
    /// The ids of the pauses whose commands have stopped renewing them.
    pub(crate) fn expired(&mut self, state: &ClusterState, now: Instant) -> Vec<u64> {
        let pauses = state.lifecycle.retention.iter().flat_map(|retention| &retention.pauses);
        let seen = pauses.map(|(id, pause)| {
            let known = self.0.get(id).filter(|(renewals, _)| *renewals == pause.renewals);
            (*id, known.copied().unwrap_or((pause.renewals, now)))
        });
        self.0 = seen.collect();
        self.0.iter().filter(|(_, (_, at))| now.duration_since(*at) >= LEASE).map(|(id, _)| *id).collect()
    }
}
