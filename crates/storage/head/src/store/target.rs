//! Scraped targets.

use std::collections::BTreeSet;
use std::sync::Arc;

use capacity::SampleShape;
use index::Index;
use model::{Histogram, LayoutHash, SeriesHash, TargetId, TimeRange};
use ring::{Key, SiteId};

use super::charges::Charges;
use super::layout::{Layout, Reference};
use super::members::{Members, NONE};
use super::memory::MemoryUse;
use super::ticks::Ticks;
use super::time_group::TimeGroups;
use super::totals::Totals;
use crate::encoding::bits::Bits;
use crate::encoding::frame::{FRAME_ROWS, Frame, GRANULE_ROWS, merged};
use crate::encoding::granule::Granule;
use crate::encoding::histogram::histogram_shape;
use crate::encoding::row::{Row, States, encode_frame};
use crate::encoding::starts::Starts;
use crate::encoding::values::Values;

/// How many layouts a target keeps: enough for two scrapers at once, and for responses that alternate between two layouts.
const LAYOUTS: usize = 4;
/// For how many intervals the series that went to other parts are kept here, so that those parts can continue them. The intervals count
/// from the split, or from the last tick at which the sender still waited for those parts.
const SPLIT_INTERVALS: i64 = 3;
/// How many reference rows a layout keeps.
const REFERENCES: usize = 2;

/// One part of a scraped target.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) id: TargetId,
    pub(crate) part: u32,
    /// The site of its last record.
    pub(crate) site: Option<SiteId>,
    /// The known number of parts of the target.
    pub(crate) parts: u32,
    /// The tick since which all ticks are stored in this many parts; `None`: unknown.
    pub(crate) parts_since: Option<i64>,
    /// The newest tick at which the sender did not know yet that all other parts had begun.
    pub(crate) parts_awaited: Option<i64>,
    /// The series that went to other parts just before this part moved here. Their members have stayed in the former shard, but the
    /// other parts now ask this shard which series they continue.
    pub(crate) split_off_before_move: Option<Arc<[SeriesHash]>>,
    /// The newest version of the scrapers' membership under which a scrape was accepted.
    pub(crate) owner_epoch: u64,
    pub(crate) interval_ms: i64,
    /// Whether the target was removed from service discovery.
    pub(crate) ended: bool,
    pub(crate) ticks: Ticks,
    /// The writer of the newest tick; 0: unknown. It is not saved, so only answers may depend on it.
    pub(crate) writer: u64,
    pub(crate) members: Arc<Members>,
    /// The member that each float column of the rows belongs to.
    pub(crate) columns: Vec<u32>,
    /// Increases whenever `columns` changes other than by appending.
    pub(crate) generation: u64,
    /// In order of use, the least recently used one first.
    pub(crate) layouts: Vec<Arc<Layout>>,
    /// The columns that had a value in the newest row.
    pub(crate) alive: Bits,
    /// The members that had a histogram in the newest row.
    pub(crate) alive_histograms: BTreeSet<u32>,
    /// The members with their own timestamps in the newest row, if these get staleness markers.
    pub(crate) alive_timed: Bits,
    pub(crate) time_groups: TimeGroups,
    /// The known start timestamps of the series.
    pub(crate) starts: Starts,
    /// The tick that reported `starts`.
    pub(crate) starts_tick: Option<i64>,
    /// `None` unless the target has sent increases.
    pub(crate) totals: Option<Box<Totals>>,
    /// The time of the newest in-order row.
    pub(crate) last_time: Option<i64>,
    /// Rows that are not encoded yet, ascending, all of one window.
    pub(crate) rows: Vec<Arc<Row>>,
    /// Encoded rows before those, of the same window.
    pub(crate) frames: Vec<Frame>,
    /// Late rows, as frames of one row each.
    pub(crate) late: Vec<Frame>,
    pub(crate) granules: Vec<Granule>,
    /// The bytes of rows and frames.
    pub(crate) sample_bytes: usize,
}

/// The values of a row by column and member.
#[derive(Debug, Default)]
pub(crate) struct Sorted {
    pub(crate) values: Vec<f64>,
    pub(crate) present: Bits,
    /// Whether every column is present.
    pub(crate) is_whole: bool,
    pub(crate) histograms: Vec<(u32, Arc<Histogram>)>,
}

impl Target {
    pub(crate) fn key(&self) -> Key {
        Key::of_target(self.id, self.part, self.site)
    }

    pub(crate) fn new(id: TargetId, part: u32, parts: u32) -> Self {
        Self {
            id,
            part,
            parts,
            site: None,
            parts_since: None,
            parts_awaited: None,
            split_off_before_move: None,
            owner_epoch: 0,
            interval_ms: 0,
            ended: false,
            ticks: Ticks::default(),
            members: Arc::default(),
            columns: Vec::new(),
            generation: 0,
            layouts: Vec::new(),
            alive: Bits::default(),
            alive_histograms: BTreeSet::new(),
            alive_timed: Bits::default(),
            time_groups: TimeGroups::default(),
            starts: Starts::default(),
            starts_tick: None,
            totals: None,
            writer: 0,
            last_time: None,
            rows: Vec::new(),
            frames: Vec::new(),
            late: Vec::new(),
            granules: Vec::new(),
            sample_bytes: 0,
        }
    }

    /// The layout with this hash, which becomes the most recently used one.
    pub(crate) fn layout(&mut self, hash: LayoutHash) -> Option<Arc<Layout>> {
        let at = self.layouts.iter().position(|layout| layout.hash == hash)?;
        let layout = self.layouts.remove(at);
        self.layouts.push(layout.clone());
        Some(layout)
    }

    /// Stores a layout as the most recently used one, and replaces one with the same hash.
    pub(crate) fn put_layout(&mut self, layout: Arc<Layout>) {
        self.layouts.retain(|other| other.hash != layout.hash);
        if self.layouts.len() == LAYOUTS {
            self.layouts.remove(0);
        }
        self.layouts.push(layout);
    }

    /// Stores the start timestamps that a tick reported, unless a newer tick has reported some.
    pub(crate) fn put_starts(&mut self, starts: Starts, tick: i64) {
        if self.starts_tick.is_some_and(|newest| tick < newest) {
            return;
        }
        self.starts_tick = Some(tick);
        if starts != self.starts {
            self.starts = starts;
        }
    }

    /// Stores a row as a reference of its layout.
    pub(crate) fn put_reference(&mut self, layout: LayoutHash, values: &[f64]) {
        let Some(place) = self.layouts.iter_mut().find(|other| other.hash == layout) else { return };
        let layout = Arc::make_mut(place);
        let reference = Reference { hash: record::reference_hash(values), values: values.into() };
        layout.references.retain(|other| other.hash != reference.hash);
        if layout.references.len() == REFERENCES {
            layout.references.remove(0);
        }
        layout.references.push(Arc::new(reference));
    }

    /// Takes the reference rows of a layout that a delta has replaced.
    pub(crate) fn take_references(&mut self, layout: LayoutHash) -> Vec<Arc<Reference>> {
        let found = self.layouts.iter_mut().find(|other| other.hash == layout);
        found.map_or_else(Vec::new, |layout| std::mem::take(&mut Arc::make_mut(layout).references))
    }

    /// The granules of the target, and those of its time groups.
    pub(crate) fn all_granules(&self) -> impl Iterator<Item = Granule> {
        self.granules.iter().chain(self.time_groups.iter().flat_map(|group| &group.granules)).copied()
    }

    /// Makes granules of the open rows of the time groups that have some before `end`.
    pub(crate) fn close_time_groups(&mut self, end: i64, mut make_granule: impl FnMut(Frame) -> Granule) {
        for number in 0..self.time_groups.len() {
            if self.time_groups.get(number).open_start().is_some_and(|start| start < end) {
                self.time_groups.get_mut(number).close_granule(&self.members, &mut make_granule);
            }
        }
    }

    /// Whether late rows or time groups have samples before `end` that are not in a granule.
    pub(crate) fn has_other_open_before(&self, end: i64) -> bool {
        let grouped = self.time_groups.iter().filter_map(|group| group.open_start());
        self.late.iter().map(|frame| frame.first).chain(grouped).any(|start| start < end)
    }

    /// Whether a member has a sample in the newest row.
    pub(crate) fn is_alive(&self, member: u32) -> bool {
        let column = self.members.columns[member as usize];
        column != NONE && self.alive.contains(column as usize) || self.alive_histograms.contains(&member)
    }

    /// The tick in ms by which the other parts have continued the series of the last split; `None` if there was no split.
    pub(crate) fn continued_by_ms(&self) -> Option<i64> {
        // No later tick tells an ended target that its parts have begun, and its successor needs the room.
        let since_ms = self.parts_since.max(self.parts_awaited.filter(|_| !self.ended))?;
        Some(since_ms.saturating_add(self.interval_ms.saturating_mul(SPLIT_INTERVALS)))
    }

    /// Whether other parts may still ask for the series that they continue.
    pub(crate) fn is_being_split(&self) -> bool {
        !self.ended && self.continued_by_ms() > self.ticks.newest()
    }

    /// Whether a member belongs to another part of the target since a split.
    pub(crate) fn is_of_other_part(&self, member: u32, index: &Index) -> bool {
        ring::part_of(&self.members.labels(member, index), self.parts) != self.part
    }

    /// Whether a member that is missing from the newest row has not ended: it is reserved for a coming row, or another part is about
    /// to continue it.
    pub(crate) fn awaits_samples(&self, member: u32, index: &Index) -> bool {
        let is_reserved = self.members.dormant.get(&member) == Some(&i64::MIN);
        is_reserved || self.is_being_split() && self.is_of_other_part(member, index)
    }

    /// Whether a member without a column may have a sample in the rows of the target, encoded or not.
    pub(crate) fn may_have_in_rows(&self, member: u32) -> bool {
        let has_histogram =
            |row: &Arc<Row>| row.histograms.binary_search_by_key(&member, |(member, _)| *member).is_ok();
        let has_encoded = !self.granules.is_empty() || !self.frames.is_empty() || !self.late.is_empty();
        has_encoded || self.rows.iter().any(has_histogram)
    }

    /// Makes members dormant without staleness markers, if the target has no open rows. They have moved away, or are deleted.
    pub(crate) fn end_members(&mut self, members: &[u32]) {
        if self.open_start().is_some() {
            return;
        }
        for member in members {
            let column = self.members.columns[*member as usize];
            if column != NONE {
                self.alive.remove(column as usize);
            }
            self.alive_histograms.remove(member);
            self.alive_timed.remove(*member as usize);
        }
        self.drop_columns();
    }

    /// The column of a member, which is added if it has none.
    pub(crate) fn column_of(&mut self, member: u32) -> u32 {
        let column = self.members.columns[member as usize];
        if column != NONE {
            return column;
        }
        let column = self.columns.len() as u32;
        self.columns.push(member);
        let members = Arc::make_mut(&mut self.members);
        members.columns[member as usize] = column;
        members.dormant.remove(&member);
        column
    }

    /// Appends a row that is newer than all others, with staleness markers for series that are missing from it. `is_mine`
    /// returns whether a member still belongs to this part.
    pub(crate) fn append(&mut self, time: i64, sorted: Sorted, charges: &mut Charges, is_mine: impl Fn(u32) -> bool) {
        let Sorted { values, present, is_whole, mut histograms } = sorted;
        let now: BTreeSet<u32> = histograms.iter().map(|(member, _)| *member).collect();
        for (member, histogram) in &histograms {
            charges.note_sample(self.members.series[*member as usize], histogram_shape(histogram));
        }
        let mut stale = Bits::default();
        for column in self.alive.without(&present).iter() {
            let member = self.columns[column];
            if !now.contains(&member) && is_mine(member) {
                stale.insert(column);
            }
        }
        let is_float = |member: u32| {
            let column = self.members.columns[member as usize];
            column != NONE && present.contains(column as usize)
        };
        for member in self.alive_histograms.difference(&now).copied() {
            if is_float(member) {
                charges.note_sample(self.members.series[member as usize], SampleShape::Float);
            } else if is_mine(member) {
                histograms.push((member, Arc::new(Histogram::stale())));
            }
        }
        histograms.sort_unstable_by_key(|(member, _)| *member);
        let states = if is_whole && stale.is_empty() {
            None
        } else {
            Some(Box::new(States { present: present.clone(), stale }))
        };
        let starts = self.starts.clone();
        let values = Values::new(&values, self.rows.last().map(|row| &row.values));
        let row = Row { time, values, states, histograms: histograms.into(), starts };
        self.alive = present;
        self.alive_histograms = now;
        self.last_time = Some(time);
        self.sample_bytes += row.size_bytes();
        self.rows.push(Arc::new(row));
    }

    /// Stores a late row, which is a frame of its own.
    pub(crate) fn append_late(&mut self, frame: Frame) {
        self.sample_bytes += frame.bytes.len();
        self.late.push(frame);
    }

    /// Whether a row at `time` is in the same window as the open rows.
    pub(crate) fn is_of_open_window(&self, time: i64, window_ms: i64) -> bool {
        self.open_start().is_none_or(|start| start.div_euclid(window_ms) == time.div_euclid(window_ms))
    }

    /// The time of the first row, encoded or not.
    pub(crate) fn first_time(&self) -> Option<i64> {
        let granules = self.granules.iter().map(|granule| granule.first);
        let frames = self.frames.iter().chain(&self.late).map(|frame| frame.first);
        granules.chain(frames).chain(self.rows.first().map(|row| row.time)).min()
    }

    /// The time of the first row that is not in a granule.
    pub(crate) fn open_start(&self) -> Option<i64> {
        self.frames.first().map(|frame| frame.first).or_else(|| self.rows.first().map(|row| row.time))
    }

    /// Encodes a frame if there are enough rows, and a granule if there are enough frames. `make_granule` makes a granule of a piece.
    pub(crate) fn encode_due(&mut self, make_granule: impl FnOnce(Frame) -> Granule) {
        if self.rows.len() < FRAME_ROWS {
            return;
        }
        self.close_frame();
        if self.frames.iter().map(|frame| frame.rows).sum::<u32>() >= GRANULE_ROWS {
            self.close_granule(make_granule);
        }
    }

    /// Makes a granule of all open rows. Series that are missing from the newest row lose their columns.
    pub(crate) fn close_granule(&mut self, make_granule: impl FnOnce(Frame) -> Granule) {
        if !self.rows.is_empty() {
            self.close_frame();
        }
        let frames = std::mem::take(&mut self.frames);
        self.sample_bytes -= frames.iter().map(|frame| frame.bytes.len()).sum::<usize>();
        if let Some(piece) = merged(&frames) {
            self.granules.push(make_granule(piece));
            self.drop_columns();
        }
    }

    /// Makes a granule of the late rows before `end`, if there are any. Returns whether there were.
    pub(crate) fn close_late(&mut self, end: i64, make_granule: impl FnOnce(Frame) -> Granule) -> bool {
        let mut frames = std::mem::take(&mut self.late);
        frames.sort_by_key(|frame| frame.first);
        self.late = frames.split_off(frames.partition_point(|frame| frame.first < end));
        self.sample_bytes -= frames.iter().map(|frame| frame.bytes.len()).sum::<usize>();
        self.granules.extend(merged(&frames).map(make_granule));
        !frames.is_empty()
    }

    /// Makes all series dormant, because the target has sent nothing for so long that it may never come back.
    pub(crate) fn make_dormant(&mut self) {
        debug_assert!(self.rows.is_empty() && self.frames.is_empty());
        self.alive = Bits::default();
        self.alive_histograms.clear();
        self.alive_timed = Bits::default();
        self.drop_columns();
    }

    fn close_frame(&mut self) {
        let rows = std::mem::take(&mut self.rows);
        let (Some(first), Some(last)) = (rows.first(), rows.last()) else { return };
        let series = |member: u32| self.members.series[member as usize];
        let mut floats: Vec<(u32, u32)> =
            (0..).zip(&self.columns).map(|(column, member)| (series(*member), column)).collect();
        floats.sort_unstable();
        let members: BTreeSet<u32> =
            rows.iter().flat_map(|row| row.histograms.iter().map(|(member, _)| *member)).collect();
        let mut histograms: Vec<(u32, u32)> = members.into_iter().map(|member| (series(member), member)).collect();
        histograms.sort_unstable();
        let bytes = encode_frame(&rows, &floats, &histograms);
        self.sample_bytes -= rows.iter().map(|row| row.size_bytes()).sum::<usize>();
        self.sample_bytes += bytes.len();
        self.frames.push(Frame { bytes, rows: rows.len() as u32, first: first.time, last: last.time });
    }

    /// Removes the columns of series that had no value in the newest row. There must be no raw rows.
    fn drop_columns(&mut self) {
        let grouped = self.time_groups.iter().flat_map(|group| group.columns());
        let grouped = grouped.filter(|(_, member)| !self.members.timed.contains_key(member)).count();
        let resting = self.members.dormant.len() + self.members.timed.len() + grouped;
        if self.alive.len() == self.columns.len() && self.members.len() <= self.columns.len() + resting {
            return;
        }
        let members = Arc::make_mut(&mut self.members);
        let columns = std::mem::take(&mut self.columns);
        for (column, member) in columns.into_iter().enumerate() {
            let place = &mut members.columns[member as usize];
            if self.alive.contains(column) {
                *place = self.columns.len() as u32;
                self.columns.push(member);
            } else {
                *place = NONE;
            }
        }
        self.alive = Bits::below(self.columns.len());
        self.generation += 1;
        let last = self.last_time.unwrap_or(i64::MIN);
        for member in 0..members.len() as u32 {
            let at = member as usize;
            let is_active = members.columns[at] != NONE
                || self.alive_histograms.contains(&member)
                || members.timed.contains_key(&member)
                || self.time_groups.place(member).is_some()
                || members.series[at] == NONE;
            if !is_active {
                members.dormant.entry(member).or_insert(last);
            }
        }
    }

    /// Adds the memory that the target takes.
    pub(crate) fn add_memory(&self, used: &mut MemoryUse) {
        let columns = self.columns.len() * 4 + self.alive.size_bytes();
        used.series += size_of::<Self>() + self.members.size_bytes() + columns + self.starts_bytes();
        used.series += self.totals.as_deref().map_or(0, Totals::size_bytes);
        used.series += self.split_off_before_move.as_deref().map_or(0, size_of_val);
        for layout in &self.layouts {
            let references: usize = layout.references.iter().map(|reference| reference.values.len() * 8 + 32).sum();
            used.layouts += layout.slots.len() * 4 + references + size_of::<Layout>() + 32;
        }
        let frames: usize = self.frames.iter().chain(&self.late).map(|frame| frame.bytes.len()).sum();
        used.frames += frames;
        used.open_samples += self.sample_bytes - frames;
        used.granule_lists += size_of_val(&self.granules[..]);
        self.time_groups.add_memory(used);
    }

    /// The size of all start timestamps; shared ones are counted once.
    fn starts_bytes(&self) -> usize {
        let mut last = &self.starts;
        let mut bytes = last.size_bytes();
        for row in self.rows.iter().rev().filter(|row| row.starts != Starts::default()) {
            if !row.starts.is_same(last) {
                last = &row.starts;
                bytes += last.size_bytes();
            }
        }
        bytes
    }

    /// Forgets the newest row, and everything else that has a time after `now_ms`. There must be no open rows.
    pub(crate) fn restart(&mut self, now_ms: i64) {
        self.make_dormant();
        Arc::make_mut(&mut self.members).dormant.values_mut().for_each(|last| *last = now_ms.min(*last));
        self.last_time = None;
        self.ticks.forget_after(now_ms);
        self.parts_since = self.parts_since.filter(|since| *since <= now_ms);
        self.parts_awaited = self.parts_awaited.filter(|awaited| *awaited <= now_ms);
        // Senders define their layouts again, with the start timestamps.
        self.layouts.clear();
        self.starts = Starts::default();
        self.starts_tick = None;
    }

    /// Whether the target may have rows in a range, judging by the ranges of its frames and granules.
    pub(crate) fn has_rows_in(&self, range: TimeRange) -> bool {
        self.granules.iter().any(|granule| granule.range().overlaps(range))
            || self.frames.iter().chain(&self.late).any(|frame| frame.range().overlaps(range))
            || self.rows.iter().any(|row| range.contains(model::Timestamp(row.time)))
    }
}
