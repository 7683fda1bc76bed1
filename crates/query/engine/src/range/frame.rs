//! The positions of steps' windows among timestamps.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;

use super::extrapolation::{Extrapolation, Sampled};
use super::{RangeCall, RateKind};
use crate::grid::Grid;
use crate::read::{Reference, advance};

/// The number of distinct timestamp columns that are cached: series of a target share their timestamps, and so do most
/// targets of a query.
const REMEMBERED: usize = 64;

/// The positions of each step's window among some timestamps.
#[derive(Debug, Default)]
pub(super) struct Frame {
    times: Vec<i64>,
    /// The windows of all other steps are empty. Most series of a long query exist for only a few of its steps.
    pub(super) steps: Range<usize>,
    /// For each step, the begin and end of its window.
    pub(super) from: Vec<usize>,
    pub(super) to: Vec<usize>,
    /// For each step, the begin of the samples that are in no earlier window.
    pub(super) fresh: Vec<usize>,
    /// For each step, its extrapolation; empty for functions that do not extrapolate.
    pub(super) extrapolations: Vec<Extrapolation>,
}

/// The frames of one call over one grid, by timestamps.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    by_times: HashMap<(i64, i64, usize), Frame, RandomState>,
    /// Frames that have left the cache, whose memory is used again.
    spare: Vec<Frame>,
    size_bytes: usize,
}

impl Frames {
    /// The frame of these timestamps. O(steps + timestamps), or less if it is cached.
    pub(super) fn of(&mut self, call: &RangeCall, grid: Grid, times: &[i64]) -> &Frame {
        let key = (times.first().copied().unwrap_or_default(), times.last().copied().unwrap_or_default(), times.len());
        // The frame of one step is computed sooner than another one is allocated.
        let remembered = if grid.len() == 1 { 1 } else { REMEMBERED };
        if self.by_times.len() >= remembered && !self.by_times.contains_key(&key) {
            self.spare.extend(self.by_times.drain().map(|(_, frame)| frame));
        }
        let frame = self.by_times.entry(key).or_insert_with(|| self.spare.pop().unwrap_or_default());
        if frame.from.is_empty() || frame.times != times {
            self.size_bytes -= frame.size_bytes();
            frame.set(call, grid, times);
            self.size_bytes += frame.size_bytes();
        }
        frame
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.size_bytes
    }
}

impl Frame {
    pub(super) fn new(call: &RangeCall, grid: Grid, times: &[i64]) -> Self {
        let mut frame = Self::default();
        frame.set(call, grid, times);
        frame
    }

    fn set(&mut self, call: &RangeCall, grid: Grid, times: &[i64]) {
        let Self { times: own, from, to, fresh, .. } = self;
        for column in [&mut *from, to, fresh] {
            column.clear();
            column.reserve(grid.len());
        }
        own.clear();
        own.extend_from_slice(times);
        let is_fixed = matches!(call.reference, Reference::At(_));
        let mut first = 0;
        let mut end = 0;
        let before = times.first().map_or(grid.len(), |first| steps_before(call, grid, *first));
        [&mut *from, to, fresh].into_iter().for_each(|column| column.resize(before, 0));
        for step in before..grid.len() {
            if first == times.len() {
                break;
            }
            let (after, until) = call.window(grid.time(step));
            let last_end = end;
            first = advance(times, first, after);
            end = advance(times, end.max(first), until);
            from.push(first);
            to.push(end);
            fresh.push(match step {
                0 => first,
                _ if is_fixed => end,
                _ => {
                    let after = until.saturating_sub(grid.step()).max(after);
                    first_after(times, first, end, after, last_end)
                }
            });
        }
        self.steps = before..from.len();
        [from, to, fresh].into_iter().for_each(|column| column.resize(grid.len(), times.len()));
        if let Some(kind) = call.function.rate_kind().filter(|_| call.extension.is_none()) {
            self.extrapolate(call, grid, kind);
        }
    }

    fn extrapolate(&mut self, call: &RangeCall, grid: Grid, kind: RateKind) {
        let range_seconds = call.range_seconds();
        self.extrapolations.clear();
        self.extrapolations.resize(grid.len(), Extrapolation::default());
        for step in self.steps.clone() {
            let from = self.from[step];
            let to = self.to[step];
            let [first, .., last] = self.times[from..to] else { continue };
            let (start, end) = call.window(grid.time(step));
            let sampled = Sampled { start, end, first, last, gaps: to - from - 1 };
            self.extrapolations[step] = sampled.extrapolation(kind, range_seconds, None);
        }
    }

    fn size_bytes(&self) -> usize {
        let positions = (self.times.len() + 3 * self.from.len()) * size_of::<usize>();
        positions + self.extrapolations.len() * size_of::<Extrapolation>()
    }
}

/// The number of steps whose windows end before a time.
fn steps_before(call: &RangeCall, grid: Grid, time: i64) -> usize {
    let mut low = 0;
    let mut high = grid.len();
    while low < high {
        let middle = low.midpoint(high);
        if call.window(grid.time(middle)).1 < time { low = middle + 1 } else { high = middle }
    }
    low
}

/// The position of the first sample of a window after a time, which is the end of the previous window if that moves.
fn first_after(times: &[i64], from: usize, to: usize, after: i64, last_to: usize) -> usize {
    let at = last_to.clamp(from, to);
    let is_first = |at: usize| times.get(at).is_none_or(|time| *time > after);
    if is_first(at) && (at == from || !is_first(at - 1)) {
        return at;
    }
    from + times[from..to].partition_point(|time| *time <= after)
}
