//! Decides what is in effect and whether it is on hold, stores that in meta, and reports what waits for a confirmation.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_state::{
    ClusterState, Configured, Hold, Lifecycle, LifecycleChange, Limits, PauseKind, Policies, RetentionState,
};
use model::TenantId;
use stdx::event;
use transport::ErrorKind;

use super::{Retention, RetentionError};
use crate::records::Records;
use crate::{Planner, configure};

/// The interval of warnings about what waits for a confirmation.
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);

/// Whether a check removes what is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Remove,
    Hold,
    /// The state has changed, or something is not known yet.
    Repeat,
}

/// What waits for a confirmation.
#[derive(Clone, PartialEq)]
pub(super) struct Waiting {
    holds: BTreeSet<Hold>,
    has_settings: bool,
}

impl Retention {
    pub(super) fn planner<'a>(&'a self, state: &'a ClusterState, now_ms: i64) -> Planner<'a> {
        let manifests = self.editor.manifests();
        Planner { state, lifecycle: &state.lifecycle, manifests, removed: &self.removals.removed, now_ms }
    }

    pub(super) async fn decide(
        &mut self,
        state: &ClusterState,
        records: &Records,
        wanted: &Configured,
        is_time_credible: bool,
        now_ms: i64,
    ) -> Result<Decision, RetentionError> {
        let mut holds = BTreeSet::new();
        holds.extend(records.is_held.then_some(Hold::Recovery));
        holds.extend((records.has_import && wanted.limits.total.is_some()).then_some(Hold::Import));
        holds.extend((!is_time_credible).then_some(Hold::Clock));
        let (current, mut policies) = match &state.lifecycle.retention {
            Some(current) => (current.clone(), Policies::new()),
            None if records.is_confirmed => configure::upgraded(&state.lifecycle, wanted.limits),
            None => Default::default(),
        };
        let mut lifecycle = Lifecycle { retention: Some(current.clone()), ..Lifecycle::clone(&state.lifecycle) };
        lifecycle.policies.extend(policies.clone());
        let planner = Planner { lifecycle: &lifecycle, ..self.planner(state, now_ms) };
        configure::spare_aggregates(planner, &mut policies).await?;
        lifecycle.policies.extend(policies.clone());
        let planner = Planner { lifecycle: &lifecycle, ..self.planner(state, now_ms) };
        let Some(configured) = configure::accepted(planner, &*self.catalog, wanted).await? else {
            return Ok(Decision::Repeat);
        };
        let is_undoing = current.pauses.values().any(|pause| pause.kind == PauseKind::Undo);
        if current.holds.contains(&Hold::Undo) && (is_undoing || planner.due_count().await? > 0) {
            holds.insert(Hold::Undo);
        }
        let waiting = (configured != *wanted).then(|| wanted.clone());
        let new = RetentionState { configured, waiting, holds, ..current };
        if state.lifecycle.retention.as_ref() != Some(&new) {
            self.store(state, new.next(), policies).await?;
            return Ok(Decision::Repeat);
        }
        let mut waiting = Waiting { holds: new.holds.clone(), has_settings: new.waiting.is_some() };
        waiting.holds.retain(|hold| *hold != Hold::Undo || !is_undoing);
        let confirmed = Lifecycle { retention: Some(new.confirmed()), ..lifecycle.clone() };
        let waits = waiting.has_settings || !waiting.holds.is_empty();
        let count = if waits { Planner { lifecycle: &confirmed, ..planner }.due_count().await? } else { 0 };
        self.report(waiting, count, wanted.limits);
        Ok(if new.is_held() { Decision::Hold } else { Decision::Remove })
    }

    async fn store(&self, state: &ClusterState, new: RetentionState, policies: Policies) -> Result<(), RetentionError> {
        let change = LifecycleChange::SetRetention { new: new.clone(), policies: policies.clone() };
        match self.catalog.change_lifecycle(change).await {
            Err(error) if error.kind == ErrorKind::Rejected && self.has_changed(state).await => return Ok(()),
            result => result.map_err(RetentionError::Store)?,
        }
        let Configured { limits, policies: of_file } = &new.configured;
        for (tenant, policy) in &policies {
            tracing::warn!(
                tenant = tenant.as_ref().map_or("(all others)", TenantId::as_str),
                before = new.before_upgrade[tenant].entries().join(", "),
                after = policy.with_default(limits.time_ms()).entries().join(", "),
                %limits,
                "a retention policy and --storage.tsdb.retention.time disagree; the upgrade stores the shorter periods, which are the \
                 ones in effect, and `ringwood ctl retention set` makes them longer"
            );
        }
        let known = state.lifecycle.retention.clone().unwrap_or_default();
        if known.configured != new.configured {
            tracing::info!(name: event::CHANGE, %limits, policies_of_file = of_file.len(), "the configured retention is in effect");
        }
        for hold in known.holds.difference(&new.holds) {
            tracing::info!(hold = hold.name(), "a hold of retention has ended");
        }
        Ok(())
    }

    async fn has_changed(&self, state: &ClusterState) -> bool {
        self.catalog.leading().await.is_none_or(|(newest, _)| newest.lifecycle != state.lifecycle)
    }

    /// `count` blocks and runs would lose something after a confirmation.
    fn report(&mut self, waiting: Waiting, count: u64, limits: Limits) {
        let is_needed = waiting.has_settings || count > 0;
        self.metrics.unconfirmed_blocks.set(count.cast_signed());
        self.metrics.needs_confirmation.set(is_needed.into());
        let removed_bytes: u64 = self.removals.removed.iter().map(|record| record.removed.size_bytes()).sum();
        self.metrics.removed_bytes.set(removed_bytes.cast_signed());
        let now = self.clock.now();
        let warned = self.term.warned.as_ref();
        if !is_needed {
            self.term.warned = None;
        } else if warned.is_none_or(|(known, at)| *known != waiting || now.duration_since(*at) >= WARNING_INTERVAL) {
            let settings =
                waiting.has_settings.then(|| "a limit or a policy of a file would remove existing samples".to_owned());
            tracing::warn!(
                why = waiting.holds.iter().map(Hold::to_string).chain(settings).collect::<Vec<_>>().join("; "),
                retention = %limits,
                blocks = count,
                bucket = self.bucket.url(),
                "blocks are beyond the retention; they are removed once `ringwood ctl retention confirm` allows it"
            );
            self.term.warned = Some((waiting, now));
        }
    }
}
