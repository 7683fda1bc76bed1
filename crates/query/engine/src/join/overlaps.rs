//! Resolves the ambiguous matches of an approximate query.
//!
//! An aggregate does not show a gap within its hour. So a series that another one replaces for some minutes seems to exist beside it,
//! and a join that works on raw samples would fail.

use promql::ast::{Cardinality, VectorMatching};

use super::match_labels::{GroupNumbers, MatchLabels};
use crate::grid::Grid;
use crate::table::{ABSENT, Table};

/// Leaves one series of each match group at each step, on the sides that must be unique. Returns whether it has removed a value.
pub(super) fn remove(matching: &VectorMatching, left: &mut Table, right: &mut Table, grid: Grid) -> bool {
    let labels = MatchLabels::new(matching);
    let mut has_removed = false;
    if matching.cardinality != Cardinality::ManyToOne {
        has_removed |= remove_from(left, &labels, grid);
    }
    if matching.cardinality != Cardinality::OneToMany {
        has_removed |= remove_from(right, &labels, grid);
    }
    has_removed
}

/// The series with the lowest labels stays. That choice depends on no other step, so the slices of a query agree on it.
fn remove_from(table: &mut Table, labels: &MatchLabels, grid: Grid) -> bool {
    let mut numbers = GroupNumbers::default();
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (at, row) in table.rows().enumerate() {
        let group = numbers.number(row.id, labels);
        groups.resize_with(numbers.len(), Vec::new);
        groups[group].push(at);
    }
    let mut removed_steps = vec![Vec::new(); table.len()];
    for mut members in groups.into_iter().filter(|members| members.len() > 1) {
        members.sort_by_cached_key(|at| table.row(*at).id.labels());
        let mut is_taken = vec![false; grid.len()];
        for at in members {
            let steps = table.row(at).present_steps().filter(|step| std::mem::replace(&mut is_taken[*step], true));
            removed_steps[at].extend(steps);
            removed_steps[at].sort_unstable();
        }
    }
    let has_removed = removed_steps.iter().any(|steps| !steps.is_empty());
    let mut removed_steps = removed_steps.into_iter();
    table.change(|row| {
        let removed = removed_steps.next().unwrap_or_default();
        for at in removed.iter().filter_map(|step| step.checked_sub(row.first)) {
            if let Some(value) = row.floats.get_mut(at) {
                *value = ABSENT;
            }
        }
        row.histograms.retain(|(step, _)| removed.binary_search(&(*step as usize)).is_err());
    });
    has_removed
}
