//! Reports the default size limit in the log and in metrics.

use cluster_state::ClusterState;
use stdx::event;

use super::Retention;
use crate::default_limit::{DEFAULT_LIMIT_ADVICE, is_near};
use crate::records::Records;

impl Retention {
    pub(super) fn report_default_limit(&mut self, state: &ClusterState, records: &Records, now_ms: i64) {
        let limit = state.lifecycle.default_limit();
        // From the first removal on, a history at its limit is the normal state. A volume that is enlarged gets a new warning.
        let warns = limit.is_some_and(|limit| records.reached_bytes < limit.bytes() && is_near(state, limit, now_ms));
        self.metrics.default_limit_near.set(warns.into());
        self.metrics.default_limit_bytes.set(limit.map_or(0, |limit| limit.bytes().cast_signed()));
        if std::mem::replace(&mut self.term.logged_limit, limit) == limit {
            return;
        }
        match limit {
            Some(limit) => tracing::info!(
                limit = limit.rounded(),
                advice = DEFAULT_LIMIT_ADVICE,
                "the default size limit is in effect: when all tenants together exceed 80 % of the bucket's volume, the oldest history is removed"
            ),
            None => tracing::info!(name: event::CHANGE, "the default size limit is turned off"),
        }
    }
}
