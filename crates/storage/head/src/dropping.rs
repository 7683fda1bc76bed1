//! Drops shipped samples, and the series and targets that are empty then.
//!
//! At the end of the local retention, a series without samples in the head is forgotten. An *early drop* frees memory before that. It
//! removes only series that have ended: all others keep their newest sample, their total of deltas and their need for a staleness marker.

pub(crate) mod criteria;
pub(crate) mod legacy;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use index::RoaringBitmap;
use model::Timestamp;

use self::criteria::Dropping;
use crate::encoding::granule::Granule;
use crate::store::members::NONE;
use crate::store::places::Place;
use crate::store::series_store::SeriesStore;
use crate::store::target::Target;
use crate::tenant::TenantHead;

/// A standalone series without open samples is charged only for its labels if it is this far behind its tenant.
const SILENCE: Duration = Duration::from_secs(20 * 60);

/// Drops old granules, and series and targets that are empty then.
pub(crate) fn drop_data(head: &mut TenantHead, dropping: &Dropping<'_>) {
    let end_ms = dropping.end_ms;
    for at in 0..head.store.standalone.len() {
        drop_from_standalone(head, at, dropping);
    }
    for at in 0..head.store.targets.len() as u32 {
        drop_from_target(head, at, dropping);
    }
    lower_charges_of_ended_series(&mut head.store);
    // After all targets, because another one may have had the last series with a pair.
    for at in 0..head.store.targets.len() {
        if head.store.targets[at].as_ref().is_some_and(|target| target.members.has_forgotten_pairs(&head.store.index)) {
            let target = head.store.targets.get_mut(at).and_then(Option::as_mut).expect("it was there just now");
            Arc::make_mut(&mut Arc::make_mut(target).members).clear_forgotten_pairs(&head.store.index);
        }
    }
    head.elections =
        std::mem::take(&mut head.elections).into_iter().filter(|(_, it)| it.newest_ms() >= end_ms).collect();
    let used: BTreeSet<_> = head
        .store
        .targets
        .iter()
        .flatten()
        .flat_map(|target| target.layouts.iter().map(|layout| Arc::as_ptr(&layout.families).cast::<()>() as usize))
        .collect();
    head.store.families = head
        .store
        .families
        .iter()
        .filter(|(_, families)| used.contains(&(Arc::as_ptr(families).cast::<()>() as usize)))
        .map(|(hash, families)| (*hash, families.clone()))
        .collect();
}

/// Ends the charges for the samples of series that get none any more. Such series stay in the head for hours, but their samples are in
/// files.
fn lower_charges_of_ended_series(store: &mut SeriesStore) {
    if store.charges.extra_units() == 0 {
        return;
    }
    let silent_before = Timestamp(store.newest.unwrap_or(i64::MIN)).saturating_sub(SILENCE);
    for series in store.standalone.iter().filter(|series| series.oldest_open().is_none()) {
        if series.last().is_some_and(|last| Timestamp(last.time) < silent_before) {
            store.charges.forget_samples(series.id());
        }
    }
    for target in store.targets.iter().flatten() {
        for member in target.members.dormant.keys() {
            store.charges.forget_samples(target.members.series[*member as usize]);
        }
    }
}

/// Drops the old granules of a standalone series, and the series itself if it was pushed and is empty then.
fn drop_from_standalone(head: &mut TenantHead, at: u32, dropping: &Dropping<'_>) {
    if let Some(standalone) = head.store.standalone.get(at)
        && standalone.granules().any(|granule| dropping.drops(granule))
    {
        let kept: Vec<Granule> = standalone.granules().filter(|granule| !dropping.drops(*granule)).collect();
        head.store.standalone.get_mut(at).set_granules(&kept);
    }
    let over = head.store.standalone.get(at).filter(|it| it.is_pushed() && dropping.removes(*it));
    let Some(standalone) = over else { return };
    if !dropping.has_ended(standalone.id())
        && head.deltas.get(&at).is_some_and(|deltas| deltas.is_in_use(dropping.end_ms))
    {
        return;
    }
    head.deltas.remove(&at);
    head.store.index.remove(standalone.id(), standalone.pairs());
    head.store.pushed.remove(standalone.fingerprint().hash(), at);
    free_id(head, standalone.id());
    head.store.standalone.remove(at);
    head.store.free_standalone.push_back(at);
}

/// Drops the old granules of a target, its members without samples, and the target if it is empty then.
fn drop_from_target(head: &mut TenantHead, at: u32, dropping: &Dropping<'_>) {
    let end_ms = dropping.end_ms;
    let Some(mut place) = head.store.targets.get_mut(at as usize).and_then(Option::take) else { return };
    let target = Arc::make_mut(&mut place);
    target.granules.retain(|granule| !dropping.drops(*granule));
    end_listed(&mut head.store, target, dropping);
    drop_from_timed_members(&mut head.store, target, dropping);
    // A granule that is kept has all its series, including those that ended before `end_ms`.
    let first = target.first_time().unwrap_or(i64::MAX);
    let is_over = |member: u32, last| {
        let series = target.members.series[member as usize];
        let is_awaited =
            dropping.is_early() && !dropping.has_ended(series) && target.awaits_samples(member, &head.store.index);
        head.store.future.last_of(series, last) < first && !is_awaited
    };
    let dormant = target.members.dormant.iter();
    let over: Vec<u32> = dormant.filter(|(member, last)| is_over(**member, **last)).map(|(at, _)| *at).collect();
    if !over.is_empty() {
        // Their ids may be reused by series with other start timestamps and totals.
        let gone: BTreeSet<u32> = over.iter().map(|member| target.members.series[*member as usize]).collect();
        target.starts = target.starts.without(&gone);
        if let Some(totals) = &mut target.totals {
            totals.remove(&gone);
        }
        let members = Arc::make_mut(&mut target.members);
        for member in &over {
            let series = members.series[*member as usize];
            head.store.index.remove(series, members.pairs(*member));
            members.remove(*member);
            free_id(head, series);
        }
        // A layout that refers to a removed member has to be defined again before it is used.
        let members = target.members.clone();
        let is_whole =
            |slots: &[u32]| slots.iter().all(|member| *member == NONE || members.series[*member as usize] != NONE);
        target.layouts.retain(|layout| is_whole(&layout.slots));
        if target.members.wants_compaction() {
            compact_members(&mut head.store, at, target);
        }
    }
    let is_over = target.members.series.iter().all(|series| *series == NONE)
        && target.granules.is_empty()
        && target.last_time.is_none_or(|last| last < end_ms);
    if is_over {
        head.store.by_target.remove(&(target.id, target.part));
        head.store.free_targets.push_back(at);
    } else {
        *head.store.targets.get_mut(at as usize).expect("it was there just now") = Some(place);
    }
}

/// Frees the id of a removed series, so that a new series may get it.
fn free_id(head: &mut TenantHead, series: u32) {
    head.store.places.set(series, Place::Free);
    head.store.charges.remove(series);
    head.quota.forget(series);
    head.store.free_series.push_back(series);
}

/// Takes the members that the leader has listed as ended out of the rows and the time groups of their target.
fn end_listed(store: &mut SeriesStore, target: &mut Target, dropping: &Dropping<'_>) {
    if dropping.ended.is_none_or(RoaringBitmap::is_empty) {
        return;
    }
    let members = (0..).zip(&target.members.series);
    let listed: Vec<u32> =
        members.filter(|(_, series)| dropping.has_ended(**series)).map(|(member, _)| member).collect();
    if listed.is_empty() {
        return;
    }
    target.end_members(&listed);
    listed.into_iter().for_each(|member| store.leave_group(target, member));
}

/// Drops the old granules of time groups, and makes members with their own timestamps dormant if they have no samples left.
fn drop_from_timed_members(store: &mut SeriesStore, target: &mut Target, dropping: &Dropping<'_>) {
    let exposed = dropping.exposed_members(target);
    for member in exposed.iter().map(|member| member as u32) {
        // A group is dropped with its last row, so a standalone series has to remember the sample.
        if target.time_groups.last_of(member).is_some_and(|last| last.time < dropping.end_ms) {
            store.leave_group(target, member);
        }
    }
    let mut emptied = target.time_groups.drop_data(|granule| dropping.drops(granule), dropping.end_ms);
    let over: Vec<(u32, u32)> = target
        .members
        .timed
        .iter()
        .filter(|(member, _)| !exposed.contains(**member as usize))
        .filter(|(_, at)| store.standalone.get(**at).is_none_or(|standalone| dropping.removes(standalone)))
        .map(|(member, at)| (*member, *at))
        .collect();
    for (member, at) in over {
        // While its former group has samples of a member, only its standalone series knows the newest one.
        if target.time_groups.place(member).is_some() && target.time_groups.active_place(member).is_none() {
            continue;
        }
        Arc::make_mut(&mut target.members).timed.remove(&member);
        store.standalone.remove(at);
        store.free_standalone.push_back(at);
        emptied.push(member);
    }
    emptied.retain(|member| target.time_groups.place(*member).is_none() && !target.members.timed.contains_key(member));
    // The member may have had values in rows before it had timestamps of its own.
    let last = target.last_time.unwrap_or(i64::MIN);
    for member in emptied {
        if last >= dropping.alive_from_ms && target.alive_timed.contains(member as usize) {
            // The next drop finds the member by its empty standalone series.
            store.timed_place(target, member);
            continue;
        }
        target.alive_timed.remove(member as usize);
        if target.members.columns[member as usize] == NONE && !target.alive_histograms.contains(&member) {
            // Otherwise the rows that the target has had since the early cut would keep the member for hours.
            let is_dropped = dropping.is_early() && !target.may_have_in_rows(member);
            let last = if is_dropped { target.first_time().map_or(last, |first| first - 1) } else { last };
            Arc::make_mut(&mut target.members).dormant.entry(member).or_insert(last);
        }
    }
}

/// Closes the gaps that removed members left.
fn compact_members(store: &mut SeriesStore, at: u32, target: &mut Target) {
    let moved = Arc::make_mut(&mut target.members).compact();
    let follow = |member: u32| if member == NONE { NONE } else { moved[member as usize] };
    for (member, series) in (0u32..).zip(&target.members.series) {
        store.places.set(*series, Place::Member { target: at, member });
    }
    target.columns.iter_mut().for_each(|member| *member = follow(*member));
    target.alive_histograms = target.alive_histograms.iter().map(|member| follow(*member)).collect();
    target.alive_timed = target.alive_timed.iter().map(|member| follow(member as u32) as usize).collect();
    target.time_groups.renumber(follow);
    for layout in &mut target.layouts {
        let slots = layout.slots.iter().map(|member| follow(*member)).collect();
        Arc::make_mut(layout).slots = slots;
    }
    for row in &mut target.rows {
        if !row.histograms.is_empty() {
            let histograms = row.histograms.iter().map(|(member, value)| (follow(*member), value.clone())).collect();
            Arc::make_mut(row).histograms = histograms;
        }
    }
}
