//! Resolves the ambiguous matches of an approximate query.
//!
//! An aggregate does not show a gap within its hour. So a series that another one replaces for some minutes seems to exist beside it,
//! and a join that works on raw samples would fail.

use promql::ast::{Cardinality, VectorMatching};

use super::match_labels::{GroupNumbers, match_labels};
use crate::grid::Grid;
use crate::identity::GroupLabels;
use crate::table::Table;

/// Leaves one series of each match group at each step, on the sides that must be unique. The other side is sorted, because the first of
/// its series wins where several give the same result.
pub(super) fn remove(matching: &VectorMatching, left: &mut Table, right: &mut Table, grid: Grid) {
    let labels = match_labels(matching);
    for (table, as_many) in [(left, Cardinality::ManyToOne), (right, Cardinality::OneToMany)] {
        if matching.cardinality == as_many {
            table.sort_by(|a, b| a.id.iter().cmp(b.id.iter()));
        } else {
            remove_from(table, &labels, grid);
        }
    }
}

/// The series with the lowest labels stays. That choice depends on no other step, so the slices of a query agree on it.
fn remove_from(table: &mut Table, labels: &GroupLabels, grid: Grid) {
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
    let mut removed_steps = removed_steps.into_iter();
    table.change(|row| {
        let removed = removed_steps.next().unwrap_or_default();
        row.retain_steps(|step| removed.binary_search(&step).is_err());
    });
}
