//! One part of a target: its layout and its rows.

mod slots;

use model::{Labels, Timestamp};

pub(crate) use self::slots::{PartChange, Placing};
use crate::handshake::Handshake;
use crate::numbers::{IncreaseSamples, MAX_AHEAD_MS, Numbers, Stamp};
use crate::row::{Extras, PartRow, Scratch, SentExemplars, all_present, is_set, set};
use crate::shipment::{ReportedParts, Shipped};

/// The source of a slot whose series is not in the result.
const ABSENT: u32 = u32::MAX;

/// The state of one part of a target.
#[derive(Debug, Default)]
pub(crate) struct Part {
    handshake: Handshake,
    /// Identifies the series of each slot.
    hashes: Vec<u64>,
    /// The number of each slot's sample in the result, or [`ABSENT`].
    sources: Vec<u32>,
    /// The slots of report series, and the indices of their values. If the result has a sample of the same series, it takes
    /// precedence.
    report: Vec<(u32, usize)>,
    /// The slots with samples in results with the current series; `None`: all.
    present: Option<Vec<u64>>,
    sent_exemplars: SentExemplars,
    /// The number of parts that the shard has reported.
    reported_parts: Option<ReportedParts>,
    /// Whether the shard is known to have stored a row of this part.
    has_begun: bool,
    /// The hash and the labels of the series that [`Self::series_in`] has returned last.
    named: Option<(u64, Labels)>,
}

impl Part {
    /// The series of this part in the last result.
    pub(crate) fn in_result(&self) -> Vec<Labels> {
        let series = self.handshake.series().into_iter().zip(&self.sources);
        series.filter(|(_, source)| **source != ABSENT).map(|(labels, _)| labels).collect()
    }

    /// Whether the shard is known to have stored a row of this part.
    pub(crate) fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// The series of its layout.
    pub(crate) fn series(&self) -> Vec<Labels> {
        self.handshake.series()
    }

    /// The memory that the part keeps between results, in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        // Each slot has a value in the reference row, and at times another one in the next reference.
        let of_references = 2 * size_of::<f64>() * self.sources.len();
        let of_slots = self.hashes.capacity() * size_of::<u64>() + self.sources.capacity() * size_of::<u32>();
        size_of::<Self>() + of_references + of_slots + self.handshake.size_bytes() + self.sent_exemplars.size_bytes()
    }

    /// The slots with samples in a result, and the times of these samples in ms.
    pub(crate) fn sample_times(&self, numbers: &Numbers<'_>, stamp: Stamp) -> impl Iterator<Item = (usize, i64)> {
        let in_result = self.sources.iter().enumerate().filter(|(_, source)| **source != ABSENT);
        in_result.map(move |(slot, source)| {
            let own = numbers.timestamps.get(*source as usize).copied().flatten();
            (slot, own.map_or(stamp.timestamp_ms, Timestamp::as_ms))
        })
    }

    /// The series in a slot. Finding it decodes the layout, so the last one is remembered.
    pub(crate) fn series_in(&mut self, slot: usize) -> Labels {
        let hash = self.hashes[slot];
        match &self.named {
            Some((named, labels)) if *named == hash => labels.clone(),
            _ => self.named.insert((hash, self.series().swap_remove(slot))).1.clone(),
        }
    }

    pub(crate) fn reported_parts(&self) -> Option<ReportedParts> {
        self.reported_parts
    }

    /// The row of a result, and how many of its samples were dropped because they are far in the future.
    pub(crate) fn full_row(&mut self, numbers: &Numbers<'_>, stamp: Stamp, scratch: &mut Scratch) -> (PartRow, u32) {
        let values = numbers.values;
        scratch.values.clear();
        scratch.values.extend(self.sources.iter().map(|at| values.get(*at as usize).copied().unwrap_or(0.0)));
        for (slot, index) in &self.report {
            if self.sources[*slot as usize] == ABSENT {
                scratch.values[*slot as usize] = numbers.report[*index];
            }
        }
        let mut extras = Extras { start_use: numbers.start_use, ..Extras::default() };
        let mut present = self.present.clone();
        let mut out_of_bounds = 0;
        if !numbers.timestamps.is_empty() {
            extras.track_timestamps_staleness = numbers.track_timestamps_staleness;
            extras.out_of_order_ms = numbers.out_of_order_ms;
            out_of_bounds = self.put_timestamps(numbers, stamp, &mut present, &mut extras);
        }
        self.put_histograms(numbers, present.as_deref(), &mut extras);
        if let Some(IncreaseSamples { first_sample, since_tick_ms }) = numbers.increases {
            let of_increases =
                (0u32..).zip(&self.sources).filter(|(_, source)| (first_sample..ABSENT).contains(source));
            extras.increases = record::Increases { slots: of_increases.map(|(slot, _)| slot).collect(), since_tick_ms };
        }
        if let Some(starts) = numbers.starts {
            self.note_starts(starts);
        }
        if !numbers.exemplars.is_empty() {
            extras.out_of_order_ms = numbers.out_of_order_ms;
            extras.exemplars = self.sent_exemplars.news(numbers, &self.sources, stamp.timestamp_ms);
        }
        (self.handshake.encode(present, extras, scratch), out_of_bounds)
    }

    /// The row of a tick that has only report series.
    pub(crate) fn empty_row(&mut self, report: &[f64], scratch: &mut Scratch) -> PartRow {
        scratch.values.clear();
        scratch.values.resize(self.sources.len(), 0.0);
        let mut present = vec![0; self.sources.len().div_ceil(64)];
        for (slot, index) in &self.report {
            scratch.values[*slot as usize] = report[*index];
            set(&mut present, *slot, true);
        }
        let present = (present != all_present(self.sources.len())).then_some(present);
        self.handshake.encode(present, Extras::default(), scratch)
    }

    fn put_timestamps(
        &self,
        numbers: &Numbers<'_>,
        stamp: Stamp,
        present: &mut Option<Vec<u64>>,
        extras: &mut Extras,
    ) -> u32 {
        let mut out_of_bounds = 0;
        extras.timed_slots.reserve(self.sources.len());
        extras.timed_offsets.reserve(self.sources.len());
        // Series with several samples are stored separately. If staleness is tracked for them, their first sample is in the
        // row, too, because shards detect missing series by rows.
        let separate = numbers.several.filter(|_| !extras.track_timestamps_staleness);
        for (slot, source) in (0u32..).zip(&self.sources) {
            let Some(Some(time)) = numbers.timestamps.get(*source as usize) else { continue };
            let time = time.as_ms();
            if separate.is_some_and(|separate| separate.contains_key(source)) {
                set(present.get_or_insert_with(|| all_present(self.sources.len())), slot, false);
                continue;
            }
            if time > stamp.wall_ms.saturating_add(MAX_AHEAD_MS) {
                set(present.get_or_insert_with(|| all_present(self.sources.len())), slot, false);
                out_of_bounds += 1;
                continue;
            }
            extras.timed_slots.push(slot);
            extras.timed_offsets.push(time.saturating_sub(stamp.timestamp_ms));
        }
        out_of_bounds
    }

    fn put_histograms(&self, numbers: &Numbers<'_>, present: Option<&[u64]>, extras: &mut Extras) {
        if numbers.histograms.is_empty() {
            return;
        }
        for (slot, source) in (0u32..).zip(&self.sources) {
            if let Some(Some(histogram)) = numbers.histograms.get(*source as usize)
                && present.is_none_or(|present| is_set(present, slot))
            {
                extras.histogram_slots.push(slot);
                extras.histograms.push(histogram.clone());
            }
        }
    }

    /// Updates the start timestamps from a result that has them.
    fn note_starts(&mut self, starts: &[Option<Timestamp>]) {
        let start_of = |source: u32| starts.get(source as usize).copied().flatten();
        let known = (0u32..).zip(&self.sources).filter_map(|(slot, source)| Some((slot, start_of(*source)?.as_ms())));
        self.handshake.set_starts(known.filter(|(_, start)| *start != 0).collect());
    }

    /// Updates the state with the outcome of a row.
    pub(crate) fn on_shipped(&mut self, shipped: &Shipped) {
        if shipped.is_lost() {
            self.sent_exemplars.clear();
        }
        self.has_begun |= shipped.is_stored();
        let reply = &shipped.reply;
        self.reported_parts = reply.reported_parts.or(self.reported_parts);
        if let Some(exchange) = &reply.exchange {
            let lacks_series = shipped.delivery.iter().flatten().any(|answer| answer.lacks_series);
            self.handshake.on_reply(exchange, reply.outcome, lacks_series);
        }
    }
}
