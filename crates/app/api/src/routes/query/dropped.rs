//! The infos of a result whose series an entry of `drop_series` may have dropped or summed.

use std::collections::BTreeSet;

use engine::{Query, Value};
use model::{Labels, Matcher};
use promql::{Descend, Expr};
use series_filter::{Entry, SUMMED_VALUE};

use crate::app::App;
use crate::caller::Caller;

/// An info names this many entries, and counts the others.
const MAX_NAMED_ENTRIES: usize = 3;

/// What the settings of the caller's tenants may do to the series of a query.
#[derive(Default)]
pub(super) struct Effects {
    /// Names the settings that can hide series from the query.
    hiding: Option<String>,
    /// Names the entries that sum a label away by which the query filters or groups.
    summing: Option<String>,
    /// Whether the query filters by such a label, and names something that the entry names, too.
    is_filtering: bool,
    /// Those labels.
    summed_labels: BTreeSet<String>,
}

impl Effects {
    pub(super) fn of(app: &App, caller: &Caller, query: &Query) -> Self {
        let filters: Vec<_> = caller.tenants().filter_map(|tenant| app.backend.series_filter(tenant)).collect();
        if filters.is_empty() {
            return Self::default();
        }
        let mut selectors: Vec<Vec<Matcher>> = Vec::new();
        let mut grouping: Vec<&String> = Vec::new();
        query.expr().walk(&mut |expr, _| {
            selectors.extend(expr.selector().map(|selector| [&selector.matchers, caller.matchers()].concat()));
            if let Expr::Aggregation(aggregation) = expr {
                grouping.extend(aggregation.grouping.labels.iter().filter(|_| !aggregation.grouping.without));
            }
            Descend::Into
        });
        let now = app.now();
        let active = filters.iter().flat_map(|filter| filter.active_entries(now));
        let mut entries =
            Vec::from_iter(active.filter(|entry| selectors.iter().any(|it| entry.selector.may_overlap(it))));
        // An entry with a label that the query names is the likelier cause.
        let filters_by = |name: &str| selectors.iter().flatten().any(|matcher| matcher.name() == name);
        let is_named = |entry: &Entry| entry.selector.0.iter().any(|own| filters_by(own.name()));
        entries.sort_by_key(|entry| (!is_named(entry), entry.id));
        entries.dedup_by_key(|entry| entry.id);
        let is_used = |label: &&String| filters_by(label) || grouping.contains(label);
        let summing =
            Vec::from_iter(entries.iter().copied().filter(|it| it.without.iter().any(|label| is_used(&label))));
        entries.retain(|entry| selectors.iter().any(|it| entry.may_hide(it)));
        let mut hiding = listed(&entries, caller);
        if !selectors.is_empty() && filters.iter().any(|filter| filter.changes_labels()) {
            hiding.push("the tenant has metric_relabel_configs or drop_labels".to_owned());
        }
        let text = |list: Vec<String>| (!list.is_empty()).then(|| list.join("; "));
        Self {
            hiding: text(hiding),
            summing: text(listed(&summing, caller)),
            is_filtering: summing.iter().any(|it| is_named(it) && it.without.iter().any(|label| filters_by(label))),
            summed_labels: summing.iter().flat_map(|it| &it.without).filter(is_used).cloned().collect(),
        }
    }

    /// The info for a result, if it needs one.
    pub(super) fn info(self, result: &Value) -> Option<String> {
        let has_sum = |labels: &Labels| self.summed_labels.iter().any(|it| labels.value(it).starts_with(SUMMED_VALUE));
        let (is_empty, has_sums) = match result {
            Value::Vector(samples) => (samples.is_empty(), samples.iter().any(|it| has_sum(&it.labels))),
            Value::Matrix(series) => (series.is_empty(), series.iter().any(|it| has_sum(&it.labels))),
            _ => (false, false),
        };
        let (lead, list) = match is_empty {
            true => ("the result may be empty because series are dropped before they are stored", self.hiding?),
            false => {
                let list = self.summing.filter(|_| has_sums || self.is_filtering)?;
                ("the query filters or groups by a label that is summed away before series are stored", list)
            }
        };
        Some(format!("{lead} (see `ringwood ctl drop list`): {list}"))
    }
}

fn listed(entries: &[&Entry], caller: &Caller) -> Vec<String> {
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
    list
}
