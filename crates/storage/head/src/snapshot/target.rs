//! Saves and loads a target or a standalone series.

use std::sync::Arc;

use model::{LayoutHash, TargetId};
use proto::head;

use super::granules::Numbers;
use super::tables::{Loaded, Names};
use crate::encoding::bits::Bits;
use crate::encoding::error::{SegmentError, damaged};
use crate::encoding::frame::Frame;
use crate::encoding::messages::{
    hashes_from_proto, histogram_from_proto, histogram_to_proto, timed_from_proto, timed_to_proto,
};
use crate::encoding::row::{Row, States};
use crate::encoding::sample::Timed;
use crate::encoding::starts::Starts;
use crate::encoding::values::Values;
use crate::store::layout::{Layout, Reference};
use crate::store::members::{Members, NONE};
use crate::store::standalone::{StandaloneMut, StandaloneSeries};
use crate::store::target::Target;
use crate::store::ticks::{ticks_from_proto, ticks_to_proto};
use crate::store::time_group::{TimeGroup, TimeGroups};
use crate::store::totals::Totals;

pub(super) fn to_proto(at: u32, target: &Target, names: &Names, numbers: &Numbers) -> head::Target {
    let mut starts = SavedStarts::default();
    let starts_in_force = starts.place(&target.starts);
    let rows = target.rows.iter().map(|row| row_to_proto(row, &mut starts)).collect();
    head::Target {
        place: at,
        id: id_bytes(target.id.0),
        part: target.part,
        parts: target.parts,
        owner_epoch: target.owner_epoch,
        site: target.site.map(|site| site.0),
        interval_ms: target.interval_ms,
        ended: target.ended,
        ticks: ticks_to_proto(&target.ticks),
        members: Some(target.members.to_proto(|pair| names.pair(pair))),
        columns: target.columns.clone(),
        generation: target.generation,
        layouts: target.layouts.iter().map(|layout| layout_to_proto(layout, names)).collect(),
        alive: target.alive.words().to_vec(),
        alive_histograms: target.alive_histograms.iter().copied().collect(),
        alive_timed: target.alive_timed.iter().map(|member| member as u32).collect(),
        time_groups: target.time_groups.iter().map(|group| group_to_proto(group, numbers)).collect(),
        last_ms: target.last_time,
        rows,
        frames: target.frames.iter().map(frame_to_proto).collect(),
        late: target.late.iter().map(frame_to_proto).collect(),
        groups: numbers.get(target.granules.iter().copied()),
        starts: starts.0.iter().map(starts_to_proto).collect(),
        starts_in_force,
        starts_tick_ms: target.starts_tick,
        parts_since_ms: target.parts_since,
        parts_awaited_ms: target.parts_awaited,
        split_off_hashes: target.split_off_before_move.iter().flat_map(|it| it.iter()).map(|hash| hash.0).collect(),
        totals: target.totals.as_deref().map(totals_to_proto),
    }
}

pub(super) fn from_proto(saved: head::Target, loaded: &Loaded<'_>) -> Result<Target, SegmentError> {
    let members = saved.members.unwrap_or_default();
    let members = Members::from_proto(members, |at| loaded.pair(at)).ok_or_else(|| damaged("members of a target"))?;
    let count = members.len();
    if saved.columns.iter().chain(&saved.alive_timed).any(|member| *member as usize >= count) {
        return Err(damaged("a column of a target has no member"));
    }
    let starts = SavedStarts(saved.starts.into_iter().map(starts_from_proto).collect());
    let rows = rows_from_proto(saved.rows, &starts)?;
    let mut time_groups = TimeGroups::default();
    for group in saved.time_groups {
        time_groups.add(group_from_proto(group, count, loaded)?);
    }
    time_groups.shrink();
    let frames: Vec<Frame> = saved.frames.into_iter().map(frame_from_proto).collect();
    let late: Vec<Frame> = saved.late.into_iter().map(frame_from_proto).collect();
    let raw: usize = rows.iter().map(|row| row.size_bytes()).sum();
    let encoded: usize = frames.iter().chain(&late).map(|frame| frame.bytes.len()).sum();
    let layouts = saved.layouts.into_iter().map(|layout| layout_from_proto(layout, count, loaded));
    Ok(Target {
        split_off_before_move: hashes_from_proto(&saved.split_off_hashes),
        owner_epoch: saved.owner_epoch,
        site: saved.site.map(ring::SiteId),
        interval_ms: saved.interval_ms,
        ended: saved.ended,
        ticks: ticks_from_proto(&saved.ticks).ok_or_else(|| damaged("ticks of a target"))?,
        members: Arc::new(members),
        columns: saved.columns,
        generation: saved.generation,
        layouts: layouts.collect::<Result<_, _>>()?,
        alive: Bits::from_words(&saved.alive),
        alive_histograms: saved.alive_histograms.into_iter().collect(),
        alive_timed: saved.alive_timed.into_iter().map(|member| member as usize).collect(),
        time_groups,
        starts: starts.get(saved.starts_in_force)?,
        starts_tick: saved.starts_tick_ms,
        parts_since: saved.parts_since_ms,
        parts_awaited: saved.parts_awaited_ms,
        totals: saved.totals.map(totals_from_proto).transpose()?,
        last_time: saved.last_ms,
        rows,
        frames,
        late,
        granules: loaded.granules.get(&saved.groups)?,
        sample_bytes: raw + encoded,
        ..Target::new(TargetId(id_from(&saved.id)?), saved.part, saved.parts)
    })
}

fn totals_to_proto(totals: &Totals) -> head::Totals {
    let samples =
        Vec::from_iter(totals.by_series.values().map(|value| Timed { time: 0, value: value.clone(), start: 0 }));
    let series = totals.by_series.keys().copied().collect();
    head::Totals { series, values: Some(timed_to_proto(&samples)), tick_ms: totals.tick_ms }
}

fn totals_from_proto(saved: head::Totals) -> Result<Box<Totals>, SegmentError> {
    let samples = timed_from_proto(saved.values)?;
    if samples.len() != saved.series.len() {
        return Err(damaged("the totals of a target"));
    }
    let by_series = saved.series.into_iter().zip(samples.into_iter().map(|sample| sample.value)).collect();
    Ok(Box::new(Totals { by_series, tick_ms: saved.tick_ms }))
}

fn group_to_proto(group: &TimeGroup, numbers: &Numbers) -> head::TimeGroup {
    let row = |row: &Arc<Row>| row_to_proto(row, &mut SavedStarts::default());
    head::TimeGroup {
        members: group.members.to_vec(),
        left_columns: group.left.keys().copied().collect(),
        left_ms: group.left.values().copied().collect(),
        last: group.rows.is_empty().then(|| row(&group.last)),
        rows: group.rows.iter().map(row).collect(),
        frames: group.frames.iter().map(frame_to_proto).collect(),
        granules: numbers.get(group.granules.iter().copied()),
    }
}

fn group_from_proto(saved: head::TimeGroup, members: usize, loaded: &Loaded<'_>) -> Result<TimeGroup, SegmentError> {
    let columns = saved.members.len();
    let is_whole = saved.members.iter().all(|member| *member == NONE || (*member as usize) < members)
        && saved.left_columns.len() == saved.left_ms.len()
        && saved.left_columns.iter().all(|column| (*column as usize) < columns)
        && saved.rows.iter().chain(&saved.last).all(|row| row.values.len() == columns);
    let rows = rows_from_proto(saved.rows, &SavedStarts::default())?;
    let last = rows_from_proto(Vec::from_iter(saved.last), &SavedStarts::default())?.pop().or(rows.last().cloned());
    Ok(TimeGroup {
        members: saved.members.into(),
        left: saved.left_columns.into_iter().zip(saved.left_ms).collect(),
        last: last.filter(|_| is_whole).ok_or_else(|| damaged("a time group of a target"))?,
        rows,
        frames: saved.frames.into_iter().map(frame_from_proto).collect(),
        granules: loaded.granules.get(&saved.granules)?,
    })
}

pub(super) fn standalone_to_proto(
    at: u32,
    standalone: StandaloneSeries<'_>,
    names: &Names,
    numbers: &Numbers,
) -> head::StandaloneSeries {
    head::StandaloneSeries {
        place: at,
        series: standalone.id(),
        pairs: standalone.pairs().map(|pair| names.pair(pair)).collect(),
        last: Some(timed_to_proto(standalone.last().as_slice())),
        open: Some(timed_to_proto(&standalone.open_samples())),
        frames: standalone.frames().map(|frame| frame_to_proto(&frame.read())).collect(),
        late: Some(timed_to_proto(standalone.late())),
        groups: numbers.get(standalone.granules()),
    }
}

/// Adds the saved samples to a series that has none.
pub(super) fn load_samples(
    mut series: StandaloneMut<'_>,
    saved: head::StandaloneSeries,
    loaded: &Loaded<'_>,
) -> Result<(), SegmentError> {
    timed_from_proto(saved.open)?.into_iter().for_each(|sample| series.push_open(sample));
    if let Some(last) = timed_from_proto(saved.last)?.pop() {
        series.advance_to(last);
    }
    saved.frames.into_iter().for_each(|frame| series.push_frame(&frame_from_proto(frame)));
    series.set_granules(&loaded.granules.get(&saved.groups)?);
    series.set_late(timed_from_proto(saved.late)?);
    Ok(())
}

fn layout_to_proto(layout: &Layout, names: &Names) -> head::Layout {
    let reference =
        |reference: &Arc<Reference>| head::Reference { hash: reference.hash, values: reference.values.to_vec() };
    head::Layout {
        hash: id_bytes(layout.hash.0),
        slots: layout.slots.to_vec(),
        families: names.families(&layout.families),
        references: layout.references.iter().map(reference).collect(),
        identity: layout.identity,
        refused_tick_ms: layout.refused_tick,
    }
}

fn layout_from_proto(saved: head::Layout, members: usize, loaded: &Loaded<'_>) -> Result<Arc<Layout>, SegmentError> {
    if saved.slots.iter().any(|member| *member != NONE && *member as usize >= members) {
        return Err(damaged("a slot of a layout has no member"));
    }
    let families = loaded.families.get(saved.families as usize);
    let reference = |saved: head::Reference| Arc::new(Reference { hash: saved.hash, values: saved.values.into() });
    let families = families.ok_or_else(|| damaged("a layout without families"))?.clone();
    Ok(Arc::new(Layout {
        references: saved.references.into_iter().map(reference).collect(),
        identity: saved.identity,
        refused_tick: saved.refused_tick_ms,
        ..Layout::new(LayoutHash(id_from(&saved.hash)?), saved.slots, families)
    }))
}

/// The distinct start timestamps of a target's rows. Most rows share them with the previous row.
#[derive(Default)]
struct SavedStarts(Vec<Starts>);

impl SavedStarts {
    /// The position of these starts, from 1; 0 if they are empty.
    fn place(&mut self, starts: &Starts) -> u32 {
        if *starts == Starts::default() {
            return 0;
        }
        let known = self.0.iter().rposition(|known| known.is_same(starts));
        known.map_or_else(
            || {
                self.0.push(starts.clone());
                self.0.len() as u32
            },
            |at| at as u32 + 1,
        )
    }

    fn get(&self, place: u32) -> Result<Starts, SegmentError> {
        match place.checked_sub(1) {
            None => Ok(Starts::default()),
            Some(at) => {
                self.0.get(at as usize).cloned().ok_or_else(|| damaged("a row has starts that the target lacks"))
            }
        }
    }
}

fn starts_to_proto(starts: &Starts) -> head::Starts {
    let (series, start_ms) = starts.iter().unzip();
    head::Starts { series, start_ms }
}

fn starts_from_proto(saved: head::Starts) -> Starts {
    Starts::new(saved.series.into_iter().zip(saved.start_ms))
}

fn row_to_proto(row: &Row, starts: &mut SavedStarts) -> head::Row {
    let states = row.states.as_ref();
    head::Row {
        time_ms: row.time,
        values: row.values.to_vec(),
        states: states.map(|states| head::States {
            present: states.present.words().to_vec(),
            stale: states.stale.words().to_vec(),
        }),
        histogram_members: row.histograms.iter().map(|(member, _)| *member).collect(),
        histograms: row.histograms.iter().map(|(_, histogram)| histogram_to_proto(histogram)).collect(),
        starts: starts.place(&row.starts),
    }
}

fn rows_from_proto(saved: Vec<head::Row>, starts: &SavedStarts) -> Result<Vec<Arc<Row>>, SegmentError> {
    let mut rows: Vec<Arc<Row>> = Vec::with_capacity(saved.len());
    for row in saved {
        rows.push(Arc::new(row_from_proto(row, rows.last().map(|row| &row.values), starts)?));
    }
    Ok(rows)
}

fn row_from_proto(saved: head::Row, previous: Option<&Values>, starts: &SavedStarts) -> Result<Row, SegmentError> {
    let states = saved.states.map(|states| {
        let [present, stale] = [states.present, states.stale].map(|words| Bits::from_words(&words));
        Box::new(States { present, stale })
    });
    let histograms = saved.histograms.iter().map(|bytes| histogram_from_proto(bytes)).collect::<Result<Vec<_>, _>>()?;
    let histograms = saved.histogram_members.into_iter().zip(histograms).collect();
    let starts = starts.get(saved.starts)?;
    Ok(Row { time: saved.time_ms, values: Values::new(&saved.values, previous), states, histograms, starts })
}

fn frame_to_proto(frame: &Frame) -> head::Frame {
    head::Frame { piece: frame.bytes.clone(), rows: frame.rows, first_ms: frame.first, last_ms: frame.last }
}

fn frame_from_proto(saved: head::Frame) -> Frame {
    Frame { bytes: saved.piece, rows: saved.rows, first: saved.first_ms, last: saved.last_ms }
}

fn id_bytes(id: u128) -> bytes::Bytes {
    bytes::Bytes::copy_from_slice(&id.to_be_bytes())
}

fn id_from(bytes: &[u8]) -> Result<u128, SegmentError> {
    let bytes = bytes.try_into().map_err(|_| damaged("an id is not of 16 bytes"))?;
    Ok(u128::from_be_bytes(bytes))
}
