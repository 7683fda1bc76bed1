//! Takes over the targets and series of an export.

use std::collections::HashMap;
use std::sync::Arc;

use model::Labels;
use record::Fingerprint;

use super::decode::{ExportedSeries, ExportedTarget};
use crate::encoding::granule::Owner;
use crate::encoding::granules::Closed;
use crate::encoding::starts::Starts;
use crate::store::members::NONE;
use crate::store::target::Target;
use crate::tenant::TenantHead;

/// Takes over a target in the state of its last owner. Samples from an earlier ownership by this head stay readable, but
/// have no effect on appends.
pub(crate) fn adopt_target(head: &mut TenantHead, incoming: ExportedTarget, closed: &mut Closed<'_>) {
    let key = (incoming.id, incoming.part);
    let known = head.store.by_target.get(&key).copied();
    let taken = known.and_then(|at| head.store.targets.get_mut(at as usize)).and_then(Option::take);
    let at = known.unwrap_or_else(|| head.store.target_place());
    let mut place = taken.unwrap_or_else(|| Arc::new(Target::new(incoming.id, incoming.part, incoming.parts)));
    let target = Arc::make_mut(&mut place);
    target.close_granule(closed.for_owner(Owner::Target(at)));
    target.make_dormant();
    // Senders define their layouts again, with the start timestamps: those stored here may be outdated.
    target.layouts.clear();
    target.starts = Starts::default();
    target.starts_tick = None;
    // The totals of an earlier ownership may be far above those of the last owner, which would look like a huge increase.
    target.totals = None;
    if incoming.parts < target.parts {
        // The last owner had dropped the target's state: from here on, ticks are stored in as many parts as this head has.
        target.parts_since = incoming.ticks.newest().map(|newest| newest + 1);
    } else {
        target.parts = incoming.parts;
        target.parts_since = incoming.parts_since;
    }
    target.parts_awaited = incoming.parts_awaited;
    target.split_off_before_move = incoming.split_off.clone();
    target.owner_epoch = target.owner_epoch.max(incoming.owner_epoch);
    target.interval_ms = incoming.interval_ms;
    target.ended = incoming.ended;
    target.site = incoming.site;
    target.ticks = incoming.ticks.clone();
    target.last_time = target.last_time.max(incoming.last_time);
    adopt_members(head, target, at, incoming);
    head.store.by_target.insert(key, at);
    *head.store.targets.get_mut(at as usize).expect("the place exists") = Some(place);
}

/// Makes the series of the newest row live members, and sets the last sample of those with their own timestamps.
fn adopt_members(head: &mut TenantHead, target: &mut Target, at: u32, incoming: ExportedTarget) {
    let ExportedTarget { alive, alive_histograms, timed, released, .. } = incoming;
    let all = || alive.iter().chain(&alive_histograms).chain(timed.iter().map(|series| &series.labels));
    let common = common_labels(all());
    let shared: Vec<&str> = common.iter().map(|(name, _)| name).collect();
    let mut members: HashMap<Labels, u32> = HashMap::new();
    let old = target.members.clone();
    let pairs = |labels: &Labels| labels.iter().map(|(name, value)| head.store.index.find(name, value)).collect();
    let found = old.find_all(all().map(pairs).collect());
    for (labels, found) in all().zip(found) {
        let new = || head.store.new_member(target, at, &common, &labels.without(&shared));
        members.entry(labels.clone()).or_insert_with(|| found.unwrap_or_else(new));
    }
    // Members of an earlier ownership have not counted since, unless the last owner names them.
    for series in old.series.iter().filter(|series| **series != NONE) {
        head.quota.set_released(*series, head.quota.is_used());
    }
    for (position, labels) in (0..).zip(alive.iter().chain(&alive_histograms)) {
        let series = target.members.series[members[labels] as usize];
        head.quota.set_released(series, released.binary_search(&position).is_ok());
    }
    for labels in &alive {
        let column = target.column_of(members[labels]);
        target.alive.insert(column as usize);
    }
    for labels in &alive_histograms {
        let member = members[labels];
        Arc::make_mut(&mut target.members).dormant.remove(&member);
        target.alive_histograms.insert(member);
    }
    for series in timed {
        let member = members[&series.labels];
        head.store.leave_group(target, member);
        let at = head.store.timed_place(target, member);
        adopt_last(head, at, &series);
        if series.is_alive {
            target.alive_timed.insert(member as usize);
        }
    }
}

/// Takes over a pushed series in the state of its last owner.
pub(crate) fn adopt_pushed(head: &mut TenantHead, series: ExportedSeries) {
    let fingerprint = Fingerprint::of(series.labels.borrowed());
    let at = head.store.find_pushed(fingerprint).unwrap_or_else(|| {
        let mut additions = index::Additions::default();
        let at = head.store.add_pushed(series.labels.borrowed(), fingerprint, &mut additions);
        additions.finish(&mut head.store.index);
        at
    });
    adopt_last(head, at, &series);
    match series.deltas {
        Some(deltas) => head.deltas.insert(at, Arc::new(deltas)),
        None => head.deltas.remove(&at),
    };
}

/// Takes over the newest sample of the standalone series at a place, and whether the series counts for limits.
fn adopt_last(head: &mut TenantHead, at: u32, series: &ExportedSeries) {
    if let Some(standalone) = head.store.standalone.get(at) {
        head.quota.set_released(standalone.id(), series.is_released);
    }
    if let Some(last) = &series.last {
        let mut standalone = head.store.standalone.get_mut(at);
        standalone.advance_to(last.clone());
        head.store.charges.note_sample(standalone.id(), last.shape());
    }
}

/// The labels that all label sets share, which are stored once.
fn common_labels<'a>(mut all: impl Iterator<Item = &'a Labels>) -> Labels {
    let Some(first) = all.next() else { return Labels::empty() };
    let mut common: Vec<(&str, &str)> = first.iter().collect();
    for labels in all {
        common.retain(|(name, value)| labels.get(name) == Some(value));
    }
    Labels::from_pairs(common)
}
