//! The info of an empty result whose series an entry of `drop_series` may have dropped.

use engine::{Query, Value};
use model::Matcher;
use promql::Descend;
use series_filter::Entry;

use crate::app::App;
use crate::caller::Caller;

/// The info names this many entries, and counts the others.
const MAX_NAMED_ENTRIES: usize = 3;

/// Names the entries that can hide series from the selectors of a query; `None` if there are none. The info is for empty results.
pub(super) fn info(app: &App, caller: &Caller, query: &Query) -> Option<String> {
    let filters: Vec<_> = caller.tenants().filter_map(|tenant| app.backend.series_filter(tenant)).collect();
    if filters.is_empty() {
        return None;
    }
    let mut selectors: Vec<Vec<Matcher>> = Vec::new();
    query.expr().walk(&mut |expr, _| {
        selectors.extend(expr.selector().map(|selector| [&selector.matchers, caller.matchers()].concat()));
        Descend::Into
    });
    let now = app.now();
    let active = filters.iter().flat_map(|filter| filter.active_entries(now));
    let mut entries: Vec<&Entry> = active.filter(|entry| selectors.iter().any(|it| entry.may_hide(it))).collect();
    // An entry with a label that the query names is the likelier cause.
    let is_in_query = |own: &Matcher| selectors.iter().flatten().any(|matcher| matcher.name() == own.name());
    entries.sort_by_key(|entry| (!entry.selector.0.iter().any(is_in_query), entry.id));
    entries.dedup_by_key(|entry| entry.id);
    // The selector and the reason of an entry may name the series of other teams.
    let is_restricted = !caller.matchers().is_empty();
    let shown = |entry: &&Entry| match is_restricted {
        true => format!("entry {}", entry.id),
        false => format!("entry {} {}", entry.id, entry.description()),
    };
    let mut list: Vec<String> = entries.iter().take(MAX_NAMED_ENTRIES).map(shown).collect();
    if entries.len() > MAX_NAMED_ENTRIES {
        list.push(format!("and {} more", entries.len() - MAX_NAMED_ENTRIES));
    }
    let lead =
        "the result may be empty because series are dropped before they are stored (see `ringwood ctl drop list`)";
    (!list.is_empty()).then(|| format!("{lead}: {}", list.join("; ")))
}

/// Whether a result is a vector or a matrix without series.
pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Vector(samples) => samples.is_empty(),
        Value::Matrix(series) => series.is_empty(),
        _ => false,
    }
}
