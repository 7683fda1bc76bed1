//! The rings that an operator has removed lately.

use api::RemovedRing;
use cluster_status::{REMOVED_RINGS, decode_removed_rings};
use model::{TenantId, Timestamp};
use proto::meta::{RingReport, RingReports};
use shared_state::{Key, Space};

use super::ProcessBackend;
use super::sites::external_labels;
use super::status::LEADER_LIMIT;

impl ProcessBackend {
    /// The removed rings of all tenants. If these are unknown, the other reports about sites are still of use.
    pub(super) async fn removed_rings(&self) -> Vec<RemovedRing> {
        let list = self.load_removed_rings().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "can't read which rings were removed");
            RingReports::default()
        });
        list.rings.iter().filter_map(|(name, entry)| removed_ring(name, entry)).collect()
    }

    async fn load_removed_rings(&self) -> anyhow::Result<RingReports> {
        let key = Key { space: Space::Events, tenant: TenantId::default(), name: REMOVED_RINGS.to_owned() };
        let saved = self.shared_state.with_limit(LEADER_LIMIT).get(&key).await?;
        let value = saved.map(|saved| saved.value).unwrap_or_default();
        Ok(decode_removed_rings(&value, self.clock.wall_ms())?)
    }
}

fn removed_ring(name: &str, entry: &RingReport) -> Option<RemovedRing> {
    Some(RemovedRing {
        tenant: TenantId::new(&entry.tenant),
        labels: external_labels(name, entry),
        removed_at: Timestamp(entry.contact_ms?),
    })
}
