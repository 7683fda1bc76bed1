//! What deletions and a retention policy remove from runs and aggregates.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use cluster_state::wire::{WireError, deletion_from_proto, deletion_to_proto, policy_from_proto, policy_to_proto};
use cluster_state::{Deletion, Lifecycle, Policy, day_range};
use model::{Labels, Selector, TenantId, TimeRange};
use proto::compaction as wire;
use simd::xxhash::xxh3_64;

use crate::{Manifest, Run, RunFile};

/// The id for the removal of all floats from the runs of a day.
pub(crate) const FLOATS_ID: u64 = 1;

/// What is removed from the samples of a tenant, as of some time.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The deletions that have begun.
    pub deletions: Vec<Arc<Deletion>>,
    /// The policy.
    pub policy: Option<Arc<Policy>>,
    /// The time by which the ages of days are judged, in ms.
    pub now_ms: i64,
    /// The days whose floats are kept only as aggregates. Only jobs that compute aggregates or drop floats have any.
    pub raw_gone_days: BTreeSet<i64>,
}

/// What is removed from one day.
#[derive(Clone, Debug)]
pub struct DayFilter {
    day: TimeRange,
    deletions: Vec<Arc<Deletion>>,
    /// Whether the period of each rule has ended, and then that of all other series. `None` if none has.
    expiry: Option<(Vec<(Selector, bool)>, bool)>,
    /// Whether its runs lose all floats.
    pub drops_floats: bool,
}

impl Filter {
    /// The time at which no period has ended.
    pub const HELD_MS: i64 = i64::MIN;

    /// The filter of a tenant, without the days that only a manifest knows.
    pub fn new(lifecycle: &Lifecycle, tenant: &TenantId, now_ms: i64) -> Self {
        Self {
            deletions: lifecycle.deletions_of(tenant).filter(|deletion| deletion.has_begun).cloned().collect(),
            policy: lifecycle.retention_of(tenant),
            now_ms,
            raw_gone_days: BTreeSet::new(),
        }
    }

    /// The same without the deletions: what retention removes.
    #[must_use]
    pub fn of_retention(&self) -> Self {
        Self { policy: self.policy.clone(), now_ms: self.now_ms, ..Self::default() }
    }

    /// Whether the floats of a day are to be kept only as aggregates.
    pub fn ends_raw(&self, day: i64) -> bool {
        self.policy.as_ref().is_some_and(|policy| policy.drops_raw(day, self.now_ms))
    }

    /// What it removes from a day.
    pub fn of_day(&self, day: i64) -> DayFilter {
        let has_ended = |period_ms| Policy::has_ended(period_ms, day, self.now_ms);
        let expiry = self.policy.as_ref().map(|policy| {
            let rules = policy.rules.iter().map(|rule| (rule.selector.clone(), has_ended(rule.keep_ms)));
            (rules.collect::<Vec<_>>(), has_ended(policy.default_ms()))
        });
        DayFilter {
            day: day_range(day),
            deletions: self.deletions.iter().filter(|it| it.range.overlaps(day_range(day))).cloned().collect(),
            expiry: expiry.filter(|(rules, others)| *others || rules.iter().any(|(_, has_ended)| *has_ended)),
            drops_floats: self.raw_gone_days.contains(&day),
        }
    }

    /// From the first file of a run that may have something that it removes, to the last one.
    pub fn affected_files(&self, run: &Run) -> Option<Range<usize>> {
        let filter = self.of_day(run.day());
        let is_affected = |file: &Arc<RunFile>| filter.affects(file, &run.applied);
        Some(run.files.iter().position(is_affected)?..run.files.iter().rposition(is_affected)? + 1)
    }

    /// The files of aggregates that may have something that it removes, and that the runs of their day do not have.
    pub fn affected_aggregates<'a>(&self, manifest: &'a Manifest) -> Vec<&'a Arc<RunFile>> {
        let Some(aggregates) = &manifest.aggregates else { return Vec::new() };
        let current = manifest.current_days();
        let days = aggregates.days.iter().filter(|(day, _)| !current.contains(day));
        let days: Vec<_> = days.map(|(day, it)| (self.of_day(*day), it)).collect();
        aggregates
            .files
            .iter()
            .filter(|file| days.iter().any(|(filter, it)| filter.affects(file, &it.applied)))
            .collect()
    }

    /// The message.
    pub fn to_proto(&self) -> wire::Filter {
        wire::Filter {
            deletions: self.deletions.iter().map(|deletion| deletion_to_proto(deletion)).collect(),
            policy: self.policy.as_deref().map(policy_to_proto),
            now_ms: self.now_ms,
            raw_gone_days: self.raw_gone_days.iter().copied().collect(),
        }
    }

    /// The filter of a message.
    ///
    /// # Errors
    /// If a selector or a tenant is invalid.
    pub fn from_proto(message: &wire::Filter) -> Result<Self, WireError> {
        let deletions = message.deletions.iter().map(|deletion| deletion_from_proto(deletion).map(Arc::new));
        Ok(Self {
            deletions: deletions.collect::<Result<_, _>>()?,
            policy: message.policy.as_ref().map(policy_from_proto).transpose()?.map(Arc::new),
            now_ms: message.now_ms,
            raw_gone_days: message.raw_gone_days.iter().copied().collect(),
        })
    }
}

impl DayFilter {
    /// The numbers by which a run records that it has passed this filter: the ids of the deletions, and a hash of the ended periods.
    pub fn ids(&self) -> BTreeSet<u64> {
        let deletions = self.deletions.iter().map(|deletion| deletion.id);
        deletions.chain(self.expiry_id()).chain(self.drops_floats.then_some(FLOATS_ID)).collect()
    }

    fn expiry_id(&self) -> Option<u64> {
        let (rules, others) = self.expiry.as_ref()?;
        let rules: String = rules.iter().map(|(selector, has_ended)| format!("{selector} {has_ended}\n")).collect();
        Some(xxh3_64(format!("{rules}{others}").as_bytes()))
    }

    /// Whether the period of some series has ended.
    pub fn has_expiry(&self) -> bool {
        self.expiry.is_some()
    }

    /// Whether the periods of all series have ended.
    pub fn removes_all(&self) -> bool {
        self.expiry.as_ref().is_some_and(|(rules, others)| *others && rules.iter().all(|(_, has_ended)| *has_ended))
    }

    /// Whether it may remove something from a file that has passed the filters with these ids.
    pub fn affects(&self, file: &RunFile, applied: &BTreeSet<u64>) -> bool {
        let may_match = |selector: &Selector, range| file.may_match(&selector.0, self.day.intersection(range));
        let mut deletions = self.deletions.iter().filter(|deletion| !applied.contains(&deletion.id));
        let expiry = self.expiry.as_ref().filter(|_| self.expiry_id().is_some_and(|id| !applied.contains(&id)));
        deletions.any(|it| it.selectors.iter().any(|selector| may_match(selector, it.range)))
            || expiry.is_some_and(|(rules, others)| {
                *others || rules.iter().any(|(selector, has_ended)| *has_ended && may_match(selector, self.day))
            })
    }

    /// The times that it removes from a series.
    pub fn removed(&self, labels: &Labels) -> Vec<TimeRange> {
        let has_ended = self.expiry.as_ref().is_some_and(|(rules, others)| {
            rules.iter().find(|(selector, _)| selector.matches(labels)).map_or(*others, |(_, has_ended)| *has_ended)
        });
        let deleted = self.deletions.iter().filter(|deletion| deletion.matches(labels));
        deleted.map(|deletion| deletion.range.intersection(self.day)).chain(has_ended.then_some(self.day)).collect()
    }
}
