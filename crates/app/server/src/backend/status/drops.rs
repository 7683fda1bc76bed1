//! The entries of `drop_series` and the label explosions of a tenant, as the leader of meta knows them.

use api::{CountedEntry, Drops, Explosion};
use cluster_status::{ClusterStatus, DroppedSeries, LabelExplosion};
use model::{TenantId, Timestamp};
use series::QueryError;
use series_filter::{Entry, EntryId};

use super::LEADER_LIMIT;
use crate::backend::ProcessBackend;

impl ProcessBackend {
    pub(super) async fn drops_of(&self, tenant: &TenantId, site: Option<&str>) -> Result<Drops, QueryError> {
        let status = self.client.status(LEADER_LIMIT).await.map_err(|error| QueryError::Unavailable(error.message))?;
        let count = |entry: &Entry| {
            let is_own = entry.id == EntryId::new(Some(tenant), &entry.selector, &entry.without);
            CountedEntry { entry: entry.clone(), series: is_own.then(|| DroppedSeries::of(entry.id, &status).total()) }
        };
        let now = Timestamp(self.clock.wall_ms());
        let filter = self.tenants.filter(tenant);
        let entries = filter.iter().flat_map(|filter| filter.active_entries(now)).map(count).collect();
        let explosions = ClusterStatus::from(&status)
            .label_explosions(tenant, site)
            .into_iter()
            .map(|LabelExplosion { text, selector, label, command }| Explosion { text, selector, label, command })
            .collect();
        Ok(Drops { entries, explosions })
    }
}
