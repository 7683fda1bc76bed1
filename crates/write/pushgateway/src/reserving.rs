//! Asks the shards whether they admit the series of a push.
//!
//! The owner of a group stores its values up to an interval after the push, when the batch job can't be told of a refusal any more.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, RingName, TargetId, TenantId};
use receiver::{GroupLabels, PushedFamily, PushedGroup};
use record::WAITS_FOR_ROOM;
use row_writer::{ComputedSeries, Sink};
use shared_state::StateError;
use stdx::{Backoff, Clock};

use crate::filtering::Filtering;
use crate::store::{Known, id_of, site_of};

/// How long a push with new series waits for the shards.
const LIMIT: Duration = Duration::from_secs(10);
/// How long one without new series does. It is accepted without their answer, because they have admitted its series before.
const LIMIT_OF_KNOWN: Duration = Duration::from_secs(1);
/// The shortest and the longest pause before series that wait for room are sent again.
const ROOM_PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Reserves the series of pushes.
pub(crate) struct Reserving {
    pub(crate) ring: RingName,
    pub(crate) known: Arc<Known>,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) clock: Clock,
    pub(crate) filtering: Filtering,
}

impl Reserving {
    /// Returns when the shards have admitted the series of a push.
    ///
    /// # Errors
    /// [`StateError::Refused`] if a limit refuses some; [`StateError::Unavailable`] if that is not known.
    pub(crate) async fn reserve(
        &self,
        tenant: &TenantId,
        labels: &GroupLabels,
        pushed: &[PushedFamily],
    ) -> Result<(), StateError> {
        if !self.sink.is_ready() {
            return Err(StateError::Unavailable("the state of the cluster is not loaded yet".to_owned()));
        }
        let id = id_of(tenant, labels);
        let times = PushedGroup { labels: labels.clone(), ..PushedGroup::default() }.times();
        let all = labels_of(pushed).cloned().chain(times.map(|(labels, _)| labels)).map(|labels| (labels, ()));
        let series: Vec<Labels> =
            self.filtering.apply(tenant, all.collect()).into_iter().map(|(labels, ())| labels).collect();
        if series.is_empty() {
            return Ok(());
        }
        let is_known = self.has_all(id, pushed);
        if is_known && self.sink.has_backlog() {
            return Ok(());
        }
        let site = site_of(labels, &*self.sink);
        let limit = if is_known { LIMIT_OF_KNOWN } else { LIMIT };
        let late = || Err(StateError::Unavailable("the shards have not admitted the series in time".to_owned()));
        match self.clock.timeout(limit, self.ask(tenant, id, site, &series)).await.unwrap_or_else(late) {
            Err(StateError::Unavailable(_)) if is_known => Ok(()),
            outcome => outcome,
        }
    }

    /// Whether a group is known to have all series of a push.
    fn has_all(&self, id: TargetId, pushed: &[PushedFamily]) -> bool {
        let group = self.known.groups.lock().get(&id).map(|known| known.group.clone());
        group.is_some_and(|group| {
            let known: HashSet<&Labels> = labels_of(&group.families).collect();
            labels_of(pushed).all(|labels| known.contains(labels))
        })
    }

    /// Repeats the reservation while series wait for the next division of their tenant's limits.
    async fn ask(
        &self,
        tenant: &TenantId,
        id: TargetId,
        site: Option<&str>,
        series: &[Labels],
    ) -> Result<(), StateError> {
        let mut backoff = Backoff::without_jitter(ROOM_PAUSES.0, ROOM_PAUSES.1);
        loop {
            let target = ComputedSeries::new(self.ring.clone(), tenant.clone(), id).of_site(site);
            match target.reserve(&self.sink, self.clock.wall_ms(), series).await {
                Ok(None) => return Ok(()),
                Ok(Some((_, why))) if why == WAITS_FOR_ROOM => self.clock.sleep(backoff.next_pause()).await,
                Ok(Some((count, why))) => {
                    return Err(StateError::Refused(format!(
                        "the push is not stored, because {count} series are refused: {why}"
                    )));
                }
                Err(error) => return Err(StateError::Unavailable(format!("the series are not admitted: {error}"))),
            }
        }
    }
}

fn labels_of(families: &[PushedFamily]) -> impl Iterator<Item = &Labels> {
    families.iter().flat_map(|family| &family.series).map(|(labels, _)| labels)
}
