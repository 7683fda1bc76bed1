//! Sums the deltas that senders push, so that their series are stored as running totals.
//!
//! The total of such a series is its newest sample. Beside it, the series has the times that the counted deltas cover: so a repeated
//! delta is added once, and one that a later one has overtaken is added nevertheless.

pub(crate) mod counted;
pub(crate) mod total;

use std::sync::Arc;

use imbl::OrdMap;
use proto::entry::DeltaRange;
use record::PushOptions;

use self::counted::{CountedDeltas, Verdict};
use self::total::total_after;
use crate::encoding::granules::Closed;
use crate::encoding::sample::Timed;
use crate::store::series_store::SeriesStore;
use crate::store::standalone::StandaloneSeries;
use crate::store::time_rules::{Appended, TimeRules};

/// The pushed series of one tenant that are sums of deltas, by place.
pub(crate) type Deltas = OrdMap<u32, Arc<CountedDeltas>>;

/// A pushed sample that is to be added to the total of its series.
pub(crate) struct Delta<'a> {
    pub(crate) sample: &'a Timed,
    /// The times that the delta covers.
    pub(crate) range: DeltaRange,
}

/// Adds a delta to the series at a place, and stores the new total as a sample, unless the delta is counted already.
pub(crate) fn add_delta(
    deltas: &mut Deltas,
    store: &mut SeriesStore,
    at: u32,
    Delta { sample, range }: Delta<'_>,
    options: &PushOptions,
    rules: &TimeRules,
    closed: &mut Closed<'_>,
) -> Appended {
    let last = store.standalone.get(at).and_then(StandaloneSeries::last);
    let before_first_delta = || Arc::new(CountedDeltas::after(last.as_ref().map(|last| last.time)));
    match deltas.get(&at).cloned().unwrap_or_else(before_first_delta).verdict(range) {
        Verdict::Counted => return Appended::Known,
        Verdict::Forgotten => return Appended::ForgottenDelta,
        Verdict::ForgottenAmongStreams => return Appended::ForgottenAmongStreams,
        Verdict::New => {}
    }
    let Some(total) = total_after(last.as_ref(), sample) else { return Appended::InvalidTotal };
    let appended = store.append_with_start(at, total, options.start_use, rules, closed);
    // A delta whose total was rejected is not counted, so that it can be sent again.
    if appended == Appended::Stored {
        Arc::make_mut(deltas.entry(at).or_insert_with(before_first_delta)).add(range, options.wall_ms);
    }
    appended
}
