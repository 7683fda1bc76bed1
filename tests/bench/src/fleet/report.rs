//! Prints the figures as a table with a column for each system.

use super::Measured;
use super::queries::Query;
use crate::harness::Table;

/// Ratios are to the first system.
pub(crate) fn print(all: &[Measured], queries: &[Query]) {
    let Some(first) = all.first() else { return };
    let names: Vec<_> = all.iter().map(|system| system.name).collect();
    let table = Table::new("", &names);
    let row = |name: &str, cell: &dyn Fn(&Measured) -> String| table.row(name, all.iter().map(cell));
    let with_ratio = |name: &str, figure: &dyn Fn(&Measured) -> f64| {
        row(name, &|system| format!("{:.2} ({:.2})", figure(system), figure(system) / figure(first)));
    };
    with_ratio("CPU s per million samples", &|system| system.cpu_seconds_per_million);
    row("% of the scrapes that are stored", &|system| format!("{:.1}", system.stored_percent));
    row("anonymous bytes per series", &|system| format!("{:.0}", system.anonymous_bytes));
    row("mapped bytes per series", &|system| format!("{:.0}", system.mapped_bytes));
    row("s until all targets have a sample", &|system| format!("{:.1}", system.first_samples_seconds));
    row("s of the longest gap", &|system| format!("{:.1}", system.longest_gap_seconds));
    if queries.is_empty() {
        return;
    }
    with_ratio("CPU ms of all queries", &|system| system.queries.iter().map(|cost| cost.cpu_ms).sum());
    let table = Table::new("ms / CPU ms / results", &names);
    for (at, query) in queries.iter().enumerate() {
        let costs = all.iter().map(|system| system.queries[at]);
        table
            .row(&query.name, costs.map(|cost| format!("{:.1} / {:.1} / {}", cost.wall_ms, cost.cpu_ms, cost.results)));
    }
}
