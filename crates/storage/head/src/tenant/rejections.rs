//! What is rejected of a pushed series.

use std::borrow::Cow;

use model::{TimeRange, Timestamp, Value};
use record::{PushedRef, Rejected};
use series::Samples;

use crate::granule::Granules;
use crate::standalone::{Appended, StandaloneSeries, Timed};

/// Gathers the rejected samples of one pushed series.
pub(super) struct Rejections<'a> {
    pushed: &'a PushedRef<'a>,
    rejected: Vec<Rejected>,
    /// The stored samples in the range of the pushed ones, once they are needed.
    stored: Option<Samples>,
}

impl<'a> Rejections<'a> {
    pub(super) fn of(pushed: &'a PushedRef<'a>) -> Self {
        Self { pushed, rejected: Vec::new(), stored: None }
    }

    /// Adds a sample.
    pub(super) fn add(&mut self, value: &Value, reason: Cow<'static, str>) {
        if self.rejected.last().is_none_or(|last| last.reason != reason) {
            let series = self.pushed.labels.series_hash();
            self.rejected.push(Rejected::new(series, reason));
        }
        self.rejected.last_mut().expect("one was added").count(value);
    }

    /// Adds all samples of the series.
    pub(super) fn refuse_all(&mut self, reason: String) {
        for (_, value) in self.pushed.samples {
            self.add(value, reason.clone().into());
        }
    }

    /// Whether a sample that was rejected for its time is stored already: a sender repeats a request if it has lost the answer.
    ///
    /// The state of the head must not depend on this, because damaged data can't be compared.
    pub(super) fn is_stored(
        &mut self,
        appended: Appended,
        sample: &Timed,
        series: Option<StandaloneSeries<'_>>,
        granules: &Granules,
    ) -> bool {
        if !matches!(appended, Appended::OutOfOrder | Appended::TooOld | Appended::ForgottenDelta) {
            return false;
        }
        let stored = self.stored.get_or_insert_with(|| {
            let times = || self.pushed.samples.iter().map(|(time, _)| Timestamp(*time));
            let range = times().min().zip(times().max()).map(|(first, last)| TimeRange::inclusive(first, last));
            let read = series.zip(range).map(|(series, range)| series.read(range, granules));
            read.and_then(Result::ok).unwrap_or_default()
        });
        if appended == Appended::ForgottenDelta {
            // The stored sample has the total, so only its time can be compared.
            return [&stored.float_times, &stored.histogram_times].iter().any(|times| times.contains(&sample.time));
        }
        match &sample.value {
            Value::Float(value) => {
                let found = stored.float_times.binary_search(&sample.time);
                found.is_ok_and(|at| stored.floats[at].to_bits() == value.to_bits())
            }
            Value::Histogram(histogram) => {
                let found = stored.histogram_times.binary_search(&sample.time);
                found.is_ok_and(|at| crate::standalone::same_histogram(&stored.histograms[at], histogram))
            }
        }
    }

    pub(super) fn into_rejected(self) -> Vec<Rejected> {
        self.rejected
    }
}
