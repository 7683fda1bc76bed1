//! Appends the records of scrapers and rulers to their targets.
//!
//! Most records have a row, whose steps are in [`append`]. A reservation ([`reserve`]) admits series ahead of their first row, and a
//! final record ([`end`]) ends all series of a target. Each other module has one step, as methods of [`Scrape`].
//! What old feature levels do differently is in [`legacy`].
//!
//! Here a *slot* is the position of a value in a row, as in [`ScrapeRow`], and a *member* is a series of the target.

mod admission;
mod append;
mod columns;
mod context;
mod end;
mod increases;
mod late;
pub(crate) mod layout;
mod legacy;
mod parts;
mod reserve;
mod ticks;
mod timed;
mod zeros;

use std::sync::Arc;

use record::{RecordResult, ScrapeKind, ScrapeRow};

use self::context::Scrape;
use self::legacy::Legacy;
use crate::encoding::granules::Closed;
use crate::store::target::Target;
use crate::store::time_rules::TimeRules;
use crate::tenant::TenantHead;

/// Appends a record to its target, which is added if it is new. `closed` takes the granules that the record closes.
pub(crate) fn append_scrape(
    tenant: &mut TenantHead,
    row: &ScrapeRow<'_>,
    rules: &TimeRules,
    closed: &mut Closed<'_>,
) -> RecordResult {
    let TenantHead { store, quota, .. } = tenant;
    quota.follow(&row.limits);
    // The target is taken out of the store, so that both can be changed at once.
    let known = store.by_target.get(&(row.target, row.part)).copied();
    let taken = known.and_then(|at| store.targets.get_mut(at as usize)).and_then(Option::take);
    let is_new = taken.is_none();
    let mut target = taken.unwrap_or_else(|| Arc::new(Target::new(row.target, row.part, row.parts)));
    let at = known.unwrap_or_else(|| store.target_place());
    Arc::make_mut(&mut target).site = row.site;
    let legacy = Legacy::for_record(row);
    let mut scrape = Scrape { store, quota, target: Arc::make_mut(&mut target), at, row, rules, legacy, closed };
    let mut answer = match row.kind {
        ScrapeKind::Final => scrape.end(),
        ScrapeKind::Reservation => scrape.reserve().unwrap_or_else(|answer| answer),
        ScrapeKind::Row => scrape.append().unwrap_or_else(|answer| answer),
    };
    store.writes.note(row.timestamp_ms);
    if store.oldest.is_none_or(|oldest| row.timestamp_ms < oldest) {
        store.oldest = store.oldest.into_iter().chain(target.first_time()).min();
    }
    if !legacy.forgets_parts {
        answer.parts = target.parts;
        answer.parts_since_ms = target.parts_since;
    }
    // A rejected record must not create a target, unless its series are already in the index.
    let keep = !is_new || target.members.len() > 0 || !target.ticks.runs().is_empty();
    if keep {
        store.by_target.insert((row.target, row.part), at);
        *store.targets.get_mut(at as usize).expect("the place exists") = Some(target);
    } else {
        store.free_targets.push_front(at);
    }
    answer
}
