//! Finds and sends samples that were stored after their time had left the late window.
//!
//! A period before the late window is read only if something shows that it may have such samples. If storage then has more samples of a
//! class than were sent, that class is sent again for the whole period, because only the number of the missing samples is known.

use model::{TimeRange, Timestamp};
use series::{Aggregated, QueryError};

use crate::census::{CLASSES, Classes, Counts};
use crate::progress::SLICE_MS;
use crate::reader::Reader;
use crate::scan::{Scan, Wanted};
use crate::selection::SeriesSet;
use crate::settled::{Period, is_complete};

impl Reader {
    /// Sends the beginning of an outage, if `returned` series also have samples before the late window. It precedes their later
    /// samples, so that the endpoint gets each series in order.
    pub(crate) async fn send_start_of_outage(&self, returned: &SeriesSet) -> Result<(), QueryError> {
        let periods = self.settled_periods();
        let Some(((first, _), (last, _))) = periods.first().zip(periods.last()) else { return Ok(()) };
        if !self.has_samples(returned, TimeRange::new(first.start(), last.end())).await? {
            return Ok(());
        }
        let mut of_outage = Vec::new();
        for (range, period) in periods.into_iter().rev() {
            let stored = self.count(range).await?;
            if is_complete(range) && !surplus(&stored, &period.counts).contains(&true) {
                break;
            }
            of_outage.push((range, period, stored));
        }
        for (range, period, stored) in of_outage.into_iter().rev() {
            self.send_surplus(range, period, stored).await?;
        }
        Ok(())
    }

    /// Sends what is missing of the periods whose blocks have changed. Every late sample reaches the bucket, so this also finds the
    /// backlog of series that have ended. A period that fails does not hold up the others.
    pub(crate) async fn audit_settled(&self) -> Result<(), QueryError> {
        let periods = self.settled_periods();
        if periods.is_empty() {
            return Ok(());
        }
        let Some(history) = self.storage.history(None).await? else { return Ok(()) };
        let mut outcome = Ok(());
        for (range, period) in periods {
            let audit = async {
                // A period grows until it is complete, and is then compared once more.
                let fingerprint = (history.fingerprint(range).await? as u64).wrapping_add(is_complete(range).into());
                if fingerprint == period.fingerprint {
                    return Ok(());
                }
                self.send_surplus(range, Period { fingerprint, ..period }, self.count(range).await?).await
            };
            outcome = outcome.and(audit.await);
        }
        outcome
    }

    /// The periods before the late window, except for those whose raw samples retention has removed.
    fn settled_periods(&self) -> Vec<(TimeRange, Period)> {
        let progress = self.progress.lock();
        let mut periods = progress.settled.periods(progress.floor_ms);
        drop(progress);
        periods.retain(|(range, _)| self.storage.aggregated(*range) != Aggregated::Only);
        periods
    }

    async fn count(&self, range: TimeRange) -> Result<Counts, QueryError> {
        let scan = Scan::new(range, Wanted::AllOf([false; CLASSES]));
        Ok(self.pass(&self.matchers, scan).await?.seen_classes)
    }

    /// Sends the classes of which more is `stored` than the period counts, and notes that all of it is sent.
    async fn send_surplus(&self, range: TimeRange, period: Period, mut stored: Counts) -> Result<(), QueryError> {
        let classes = surplus(&stored, &period.counts);
        let (start_ms, end_ms) = (range.start().as_ms(), range.end().as_ms());
        if classes.contains(&true) {
            // More of the backlog may have arrived since the count, and is sent too.
            let late = || (0..CLASSES).filter(|class| classes[*class]);
            late().for_each(|class| stored[class] = 0);
            for from_ms in (start_ms..end_ms).step_by(SLICE_MS as usize) {
                let slice = TimeRange::new(Timestamp(from_ms), Timestamp(end_ms.min(from_ms + SLICE_MS)));
                let sent = self.pass(&self.matchers, Scan::new(slice, Wanted::AllOf(classes))).await?.seen_classes;
                late().for_each(|class| stored[class] += sent[class]);
            }
        }
        self.progress.lock().settled.0.insert(start_ms, Period { counts: stored, ..period });
        Ok(())
    }
}

/// The classes of which more samples are stored than were sent.
fn surplus(stored: &Counts, sent: &Counts) -> Classes {
    std::array::from_fn(|class| stored[class] > sent[class])
}
