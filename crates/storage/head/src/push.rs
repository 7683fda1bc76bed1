//! Admits the series of a pushed record, and stores their samples.
//!
//! [`Head::append_pushed`](crate::Head::append_pushed) checks that the shard owns the series, and finds them with [`lookup`]. Then
//! [`append_pushed`] takes one series after another:
//!
//! 1. A series that is new, or was released, has to pass the [admission](crate::admission). A refused one loses all its samples.
//! 2. Each sample is appended to the [standalone series](crate::store::standalone) if the [rules for its
//!    time](crate::store::time_rules) allow that. A [delta](crate::deltas) is first added to the total of its series.
//! 3. The answer counts each outcome, and lists the [`rejections`] with their reasons.
//!
//! A refused series or a rejected sample does not affect the others of its record.

mod legacy;
pub(crate) mod lookup;
mod rejections;

use index::Additions;
use model::{LabelsRef, Value};
use record::{Outcome, PushOptions, PushedRef, RecordResult, SeriesLimits};

use self::legacy::Legacy;
use self::lookup::Found;
use self::rejections::Rejections;
use crate::admission::candidate::{Candidate, Origin, admit};
use crate::admission::quota::Quota;
use crate::admission::refusal::Refusal;
use crate::deltas::{Delta, Deltas, add_delta};
use crate::encoding::granules::Closed;
use crate::encoding::histogram::why_not_storable;
use crate::encoding::sample::Timed;
use crate::store::series_store::SeriesStore;
use crate::store::time_rules::{Appended, TimeRules};
use crate::tenant::TenantHead;

/// Appends the samples of a record, and adds its new series. `found` has an item for each series of `pushed`.
pub(crate) fn append_pushed(
    tenant: &mut TenantHead,
    pushed: &[PushedRef<'_>],
    found: &[Found],
    options: &PushOptions,
    rules: &TimeRules,
    closed: &mut Closed<'_>,
) -> RecordResult {
    let TenantHead { store, quota, deltas, .. } = tenant;
    let legacy = Legacy::at_level(options.feature_level);
    quota.follow(&options.limits);
    if !legacy.shares_no_granules {
        closed.begin_sharing();
    }
    let answer = RecordResult::of(Outcome::Stored);
    let mut push =
        Push { store, quota, deltas, options, rules, legacy, closed, additions: Additions::default(), answer };
    for (position, (series, found)) in (0..).zip(pushed.iter().zip(found)) {
        push.append_series(position, series, *found);
    }
    let Push { additions, answer, .. } = push;
    additions.finish(&mut store.index);
    closed.end_sharing(|at, granule| store.standalone.get_mut(at).push_granule(granule));
    answer
}

/// A pushed record that is being appended.
struct Push<'a, 'r, 'c> {
    store: &'a mut SeriesStore,
    quota: &'a mut Quota,
    deltas: &'a mut Deltas,
    options: &'a PushOptions,
    rules: &'a TimeRules,
    legacy: Legacy,
    /// Takes the granules that the samples fill.
    closed: &'a mut Closed<'c>,
    /// The new series, which are added to the index together at the end.
    additions: Additions<'r>,
    answer: RecordResult,
}

impl<'r> Push<'_, 'r, '_> {
    /// Admits the series at a position of the record, and appends its samples.
    fn append_series(&mut self, position: u32, series: &PushedRef<'r>, found: Found) {
        // An earlier series of the record may have had the same labels.
        let place = found.place.or_else(|| self.store.find_pushed(found.fingerprint));
        let mut rejections = Rejections::new(series);
        match self.admit_series(position, series, Found { place, ..found }) {
            Ok(at) => self.append_samples(position, at, series, &mut rejections),
            Err(Refusal { reason }) => {
                self.answer.refused_series += 1;
                rejections.refuse_all(reason.to_string());
                self.answer.reason = Some(reason);
            }
        }
        let mut rejected = rejections.into_rejected();
        // The sender finds a rejected series by the hash of its labels, which a record that names its place does not have.
        if !rejected.is_empty()
            && series.labels.is_empty()
            && let Some(at) = place
        {
            let hash = self.store.labels_of_pushed(at).series_hash();
            rejected.iter_mut().for_each(|rejected| rejected.series = hash);
        }
        self.answer.rejected.extend(rejected);
    }

    /// Returns the place of a series, which is added if it is new, or why the series is refused.
    fn admit_series(&mut self, position: u32, series: &PushedRef<'r>, found: Found) -> Result<u32, Refusal> {
        let limits = &self.options.limits;
        // Only a tenant with series limits has released series.
        let has_limits = limits.series != SeriesLimits::None;
        let at = match found.place {
            None => {
                self.ask_for_admission(series.labels, Some(position))?;
                self.answer.new_series += 1;
                self.store.add_pushed(series.labels, found.fingerprint, &mut self.additions)
            }
            // A released series is still in memory, but has to take room again.
            Some(at) if has_limits && self.quota.released.contains(self.id_at(at)) => {
                // The record may name the series by its place alone.
                let labels = self.store.labels_of_pushed(at);
                self.ask_for_admission(labels.borrowed(), None)?;
                at
            }
            Some(at) => at,
        };
        if has_limits {
            // The series counts from now on.
            self.quota.set_released(self.id_at(at), false);
        }
        // By the times of these samples the series would be idle, and the next round would release it.
        let idle_ms = limits.pushed_idle_ms();
        if idle_ms > 0 && series.samples.iter().all(|(time, _)| limits.is_late(*time, idle_ms)) {
            self.quota.late.note(self.id_at(at), limits.wall_ms, idle_ms);
        }
        Ok(at)
    }

    /// Applies the leader's verdict and the tenant's limits. Only a new series has a `position`.
    fn ask_for_admission(&mut self, labels: LabelsRef<'_>, position: Option<u32>) -> Result<(), Refusal> {
        let PushOptions { refuse_new_series, limits, .. } = self.options;
        let candidate = Candidate { common: None, own: labels, origin: Origin::Pushed, position };
        admit(candidate, refuse_new_series.as_ref(), limits, self.quota, &mut self.answer)
    }

    /// Appends the samples of the admitted series at a position of the record. `at` is its place in the head.
    fn append_samples(&mut self, position: u32, at: u32, series: &PushedRef<'_>, rejections: &mut Rejections<'_>) {
        let delta_range = if self.legacy.ignores_deltas { None } else { series.delta };
        let lack_of_memory = self.options.limits.histogram_refusal_at(position);
        for (time, value, start) in series.samples_with_starts() {
            // Encoding a frame must not fail later, so a histogram is checked now.
            if let Value::Histogram(histogram) = value
                && let Some(why) = why_not_storable(histogram).or_else(|| lack_of_memory.map(ToString::to_string))
            {
                self.answer.refused_series += 1;
                self.answer.reason = Some(why.clone().into());
                rejections.add(value, why.into());
                continue;
            }
            let sample = Timed { time, value: value.clone(), start };
            let appended = match delta_range {
                Some(range) => {
                    let delta = Delta { sample: &sample, range: *range };
                    add_delta(self.deltas, self.store, at, delta, self.options, self.rules, self.closed)
                }
                None => {
                    self.store.append_with_start(at, sample.clone(), self.options.start_use, self.rules, self.closed)
                }
            };
            self.report(at, &sample, appended, rejections);
        }
    }

    /// Adds the outcome of a sample to the answer. Does not change the head.
    #[inline]
    fn report(&mut self, at: u32, sample: &Timed, appended: Appended, rejections: &mut Rejections<'_>) {
        let series = self.store.standalone.get(at);
        // A sender repeats a request if it has lost the answer. The samples that were stored the first time are no error.
        if rejections.is_stored(appended, sample, series, self.closed.all()) {
            return;
        }
        appended.count(&mut self.answer);
        // A receiver sends an out-of-order sample again to fill a gap, unless the reason says that the series has no gap there.
        let reports_gaps = !self.legacy.ignores_collisions && !self.rules.takes_out_of_order();
        if reports_gaps
            && matches!(appended, Appended::OutOfOrder | Appended::TooOld)
            && sample.value.is_stale()
            && rejections.interrupts(sample.time, series, self.closed.all())
        {
            rejections.add(&sample.value, record::INTERRUPTING_MARKER.into());
        } else if reports_gaps
            && appended == Appended::OutOfOrder
            && rejections.collides(sample.time, series, self.closed.all())
        {
            rejections.add(&sample.value, record::COLLIDING_SAMPLE.into());
        } else if let Some(reason) = appended.reason(self.rules) {
            rejections.add(&sample.value, reason.into());
        }
    }

    /// The id of the series at a place.
    fn id_at(&self, at: u32) -> u32 {
        self.store.standalone.get(at).expect("it was found or added").id()
    }
}
