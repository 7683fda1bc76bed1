//! Which samples of a partition are sent.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use model::{Labels, TimeRange, Timestamp};
use simd::xxhash::xxh3_64;

use crate::census::Census;
use crate::settled::Settled;

/// The length of the slices of time in which samples are counted. It is part of the format of checkpoints.
pub(crate) const SLICE_MS: i64 = 15 * 60_000;

/// Numbers of samples, by the number of their slice and the hash of their metric name.
pub(crate) type Tally = BTreeMap<(i64, u32), u64>;

/// Which samples of a partition are sent. Those that were dropped or rejected count as sent.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Progress {
    /// Storage has been read up to this time.
    pub(crate) position_ms: i64,
    /// The start of the late window. Only `settled` knows about earlier samples.
    pub(crate) floor_ms: i64,
    /// The time of the newest sample that was sent, by the hash of its series.
    pub(crate) samples: HashMap<u64, i64>,
    /// The same for exemplars.
    pub(crate) exemplars: HashMap<u64, i64>,
    /// How many samples were sent. If storage has more among those that count as sent, some were stored out of order.
    pub(crate) tally: Tally,
    /// The same in the form that checkpoints have.
    pub(crate) census: Census,
    /// How many samples before the floor were sent.
    pub(crate) settled: Settled,
    /// Former owners have sent the exemplars before this time that came with the samples they sent.
    pub(crate) inherited_ms: i64,
}

impl Progress {
    pub(crate) fn starting_at(start_ms: i64) -> Self {
        Self { position_ms: start_ms, floor_ms: start_ms, census: Census::starting_at(start_ms, 0), ..Self::default() }
    }

    /// Moves the position, and keeps only counts of the slices that have left the late window.
    pub(crate) fn advance(&mut self, position_ms: i64, late_window: Duration) {
        self.position_ms = position_ms;
        // The floor is after the position if the clock was set back.
        self.floor_ms = self.floor_ms.min(position_ms);
        let former_floor = Timestamp(self.floor_ms);
        let first = slice_of(Timestamp(position_ms).saturating_sub(late_window).as_ms().max(0));
        if first * SLICE_MS > self.floor_ms {
            self.floor_ms = first * SLICE_MS;
            self.samples.retain(|_, sent_ms| *sent_ms >= self.floor_ms);
            self.exemplars.retain(|_, sent_ms| *sent_ms >= self.floor_ms);
            self.tally = self.tally.split_off(&(first, 0));
        }
        let before_floor = self.census.advance(position_ms, self.floor_ms);
        self.settled.extend(TimeRange::new(former_floor, Timestamp(self.floor_ms)), before_floor);
    }

    /// The part of a time range that is in the late window.
    pub(crate) fn range(&self, start_ms: i64, end_ms: i64) -> TimeRange {
        TimeRange::new(Timestamp(start_ms.max(self.floor_ms).min(end_ms)), Timestamp(end_ms))
    }
}

/// The number of the slice with this time.
pub(crate) fn slice_of(time_ms: i64) -> i64 {
    time_ms.div_euclid(SLICE_MS)
}

/// The hash by which the samples of a series are counted in a [`Tally`].
pub(crate) fn metric_of(labels: &Labels) -> u32 {
    xxh3_64(labels.metric().as_bytes()) as u32
}
