//! Arithmetic and comparison operators between two vectors.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;
use model::{Labels, LabelsBuilder};
use promql::ast::{Cardinality, Fill};
use series::QueryError;

use super::element::{Combined, Element, combine as combine_elements};
use super::match_labels::{GroupNumbers, match_labels};
use super::{Join, JoinContext};
use crate::annotation::LastAnnotations;
use crate::arithmetic::{arithmetic, changes_meaning};
use crate::grid::Grid;
use crate::identity::{GroupLabels, Identity, Naming, in_braces};
use crate::table::{ABSENT, NewRow, Row, Table, is_present};
use crate::unique::Unique;
use crate::watch::{Reservation, Watch};

/// Applies the operator to matching series.
///
/// # Errors
/// If the matching is ambiguous.
pub(super) fn combine(
    join: &Join,
    left: &Table,
    right: &Table,
    context: JoinContext<'_>,
    annotations: &mut LastAnnotations,
) -> Result<Table, QueryError> {
    let fill = join.matching.fill;
    let checks_all_steps = fill.is_some() || context.is_partial;
    if (left.is_empty() && right.is_empty()) || (!checks_all_steps && (left.is_empty() || right.is_empty())) {
        return Ok(Table::new());
    }
    // From here on the second vector is the "one" side.
    let is_swapped = join.matching.cardinality == Cardinality::OneToMany;
    let (many, one) = if is_swapped { (right, left) } else { (left, right) };
    let labels = match_labels(&join.matching);
    let mut matcher = Matcher {
        join,
        many,
        one,
        grid: context.grid,
        naming: context.naming,
        is_swapped,
        stays_distinct: stays_distinct(join, many, context),
        is_approximate: context.is_approximate,
        groups: Groups::new(many, one, &labels, fill.is_some()),
        labels,
        annotations,
        end: context.grid.len(),
        has_conflict: false,
        result: Table::new(),
        group_bytes: 0,
        memory: context.watch.reservation(),
    };
    // Prometheus evaluates step by step and checks for duplicates first, so only the steps before the first duplicate
    // matter.
    let duplicate = matcher.duplicate(checks_all_steps);
    if let Some((step, _)) = &duplicate {
        matcher.end = *step;
    }
    if matcher.end > 0 {
        matcher.match_all(context.watch)?;
    }
    let error = match (matcher.has_conflict, duplicate) {
        (true, _) => several_matches(join.matching.cardinality),
        (false, Some((_, error))) => error,
        (false, None) => return Ok(matcher.result),
    };
    check_before(matcher.end, matcher.result)?;
    Err(error)
}

/// # Errors
/// If two results have the same labels at a step before `end`.
fn check_before(end: usize, mut result: Table) -> Result<(), QueryError> {
    result.change(|row| row.retain_steps(|step| step < end));
    let mut unique = Unique::default();
    unique.see_changed(&result);
    unique.check()
}

/// Whether grouped matching can't give two series of the "many" side the same labels: they have one name, and no label that is
/// replaced.
fn stays_distinct(join: &Join, many: &Table, context: JoinContext<'_>) -> bool {
    let name = many.rows().next().map(|row| (row.id.metadata(), row.id.is_gone()));
    let is_distinct = |row: Row<'_>| {
        Some((row.id.metadata(), row.id.is_gone())) == name
            && join.matching.include.iter().all(|name| row.id.value(name).is_empty())
    };
    join.matching.cardinality != Cardinality::OneToOne && context.has_no_duplicates && many.rows().all(is_distinct)
}

struct Matcher<'a> {
    join: &'a Join,
    many: &'a Table,
    one: &'a Table,
    grid: Grid,
    naming: Naming,
    is_swapped: bool,
    /// See [`stays_distinct`].
    stays_distinct: bool,
    /// Whether a second result with the same labels is left out instead of being an error.
    is_approximate: bool,
    labels: GroupLabels,
    groups: Groups,
    annotations: &'a mut LastAnnotations,
    /// The first step known to fail: later steps need no evaluation.
    end: usize,
    /// Whether some step has several matches.
    has_conflict: bool,
    result: Table,
    /// The memory of what the groups keep for each step.
    group_bytes: usize,
    memory: Reservation,
}

/// The rows of both tables by match group.
struct Groups {
    members: Vec<Members>,
    /// The group of each row of the "many" side, if it has one.
    of_many: Vec<Option<usize>>,
}

#[derive(Clone, Debug, Default)]
struct Members {
    one: Vec<usize>,
    /// The member that exists at each step, computed on first use.
    ones_by_step: Option<Arc<[Option<usize>]>>,
    many_count: usize,
    matched: Matched,
}

/// The steps at which a group already has results.
#[derive(Clone, Debug, Default)]
struct Matched {
    /// The steps that have a match.
    steps: Vec<bool>,
    /// For grouped matching only: the steps at which there are results with these labels.
    results: HashMap<Labels, Vec<bool>, RandomState>,
}

impl Groups {
    fn new(many: &Table, one: &Table, labels: &GroupLabels, fills: bool) -> Self {
        // Unless the matching is ambiguous, each series of the "one" side has its own group.
        let mut numbers = GroupNumbers::with_capacity(one.len());
        let mut members: Vec<Members> = Vec::with_capacity(one.len());
        for (at, row) in one.rows().enumerate() {
            let group = numbers.number(row.id, labels);
            members.resize_with(numbers.len(), Members::default);
            members[group].one.push(at);
        }
        let mut of_many = Vec::with_capacity(many.len());
        for row in many.rows() {
            let group = if fills { Some(numbers.number(row.id, labels)) } else { numbers.find(row.id, labels) };
            members.resize_with(numbers.len(), Members::default);
            if let Some(group) = group {
                members[group].many_count += 1;
            }
            of_many.push(group);
        }
        Self { members, of_many }
    }
}

impl Matcher<'_> {
    /// The first step at which the "one" side has several series of a group, with the error.
    fn duplicate(&self, checks_all_steps: bool) -> Option<(usize, QueryError)> {
        let mut many_steps: Option<Vec<bool>> = None;
        // The step, the series, and the previous one. Prometheus reports the first of the first such step.
        let mut first: Option<(usize, usize, usize)> = None;
        for members in self.groups.members.iter().filter(|members| members.one.len() > 1) {
            // Prometheus does not check steps at which the other vector is empty.
            let many_steps = many_steps.get_or_insert_with(|| self.many.steps(self.grid));
            let mut seen: Vec<Option<usize>> = vec![None; self.grid.len()];
            for at in &members.one {
                for step in self.one.row(*at).present_steps() {
                    match seen[step] {
                        Some(other) if checks_all_steps || many_steps[step] => {
                            let found = (step, *at, other);
                            first = Some(first.map_or(found, |first| first.min(found)));
                        }
                        Some(_) => {}
                        None => seen[step] = Some(*at),
                    }
                }
            }
        }
        first.map(|(step, at, other)| (step, self.duplicate_error(at, other)))
    }

    fn duplicate_error(&self, at: usize, other: usize) -> QueryError {
        let side = if self.is_swapped { "left" } else { "right" };
        let group = in_braces(&self.labels.of(self.one.row(at).id));
        let mut texts = [at, other].map(|row| in_braces(&self.one.row(row).id.labels()));
        texts.sort_unstable();
        let [first, second] = texts;
        QueryError::Execution(format!(
            "found duplicate series for the match group {group} on the {side} hand-side of the operation: \
             [{first}, {second}];many-to-many matching not allowed: matching labels must be unique on one side"
        ))
    }

    /// # Errors
    /// If the query times out, or exceeds its budget.
    fn match_all(&mut self, watch: &Watch) -> Result<(), QueryError> {
        let Fill { left, right } = self.join.matching.fill;
        let (fill_many, fill_one) = if self.is_swapped { (right, left) } else { (left, right) };
        for at in 0..self.many.len() {
            let Some(group) = self.groups.of_many[at] else { continue };
            watch.check()?;
            self.reserve()?;
            let row = self.many.row(at);
            if self.is_simple(group) {
                self.match_simple(row, group);
                continue;
            }
            if self.join.matching.include.is_empty() {
                self.match_with_any(row, group);
            } else {
                // Each series of the other side produces one of its own.
                for one in self.groups.members[group].one.clone() {
                    let one = self.one.row(one);
                    let id = self.result_identity(row.id, Some(one.id));
                    self.match_pair(group, id, |step| Some((Element::at(row, step)?, Element::at(one, step)?)));
                    self.reserve()?;
                }
            }
            if let Some(value) = fill_one {
                self.fill_one_side(row, group, value);
            }
        }
        if let Some(value) = fill_many {
            self.fill_many_side(value)?;
        }
        Ok(())
    }

    /// Reserves the memory of the results and the groups so far. It is called for each further series.
    fn reserve(&mut self) -> Result<(), QueryError> {
        self.memory.set(self.result.size_bytes() + self.group_bytes)
    }

    /// Whether a group has one series on the "one" side, and no conflict is possible.
    fn is_simple(&self, group: usize) -> bool {
        let members = &self.groups.members[group];
        !self.join.matching.fill.is_some() && members.one.len() == 1 && (members.many_count == 1 || self.stays_distinct)
    }

    /// Matches a series of a simple group.
    fn match_simple(&mut self, many: Row<'_>, group: usize) {
        let one = self.one.row(self.groups.members[group].one[0]);
        let id = self.result_identity(many.id, Some(one.id));
        let mut row = self.result.start_row(self.grid.len());
        if let Some(compute) = arithmetic(self.join.op)
            && many.histograms.is_empty()
            && one.histograms.is_empty()
        {
            let steps = overlap(many, one);
            if steps.is_empty() {
                row.finish(id);
                return;
            }
            let own = |row: Row<'_>| steps.start - row.first..steps.end - row.first;
            let many_floats = &many.floats[own(many)];
            let one_floats = &one.floats[own(one)];
            let (left, right) = if self.is_swapped { (one_floats, many_floats) } else { (many_floats, one_floats) };
            for ((result, left), right) in row.floats()[steps].iter_mut().zip(left).zip(right) {
                *result = if is_present(*left) && is_present(*right) { compute(*left, *right) } else { ABSENT };
            }
            row.finish(id);
            return;
        }
        for step in steps_in_order(many) {
            if let (Some(many), Some(one)) = (Element::at(many, step), Element::at(one, step)) {
                let (left, right) = if self.is_swapped { (one, many) } else { (many, one) };
                let combined = evaluate(self.join, left, right, step, self.annotations);
                write(self.join, combined, step, &mut row);
            }
        }
        row.finish(id);
    }

    /// Matches a series of the "many" side with the series of the "one" side, of which there is at most one per step.
    fn match_with_any(&mut self, many: Row<'_>, group: usize) {
        let id = self.result_identity(many.id, None);
        let one = self.one;
        let ones = self.ones_by_step(group);
        self.match_pair(group, id, |step| {
            let partner = one.row(ones[step]?);
            Some((Element::at(many, step)?, Element::at(partner, step)?))
        });
    }

    /// The "one" side's row of a group at each step.
    fn ones_by_step(&mut self, group: usize) -> Arc<[Option<usize>]> {
        let members = &mut self.groups.members[group];
        let ones = members.ones_by_step.get_or_insert_with(|| {
            let mut ones = vec![None; self.grid.len()];
            self.group_bytes += size_of_val(&ones[..]);
            for at in &members.one {
                self.one.row(*at).present_steps().for_each(|step| ones[step] = Some(*at));
            }
            ones.into()
        });
        Arc::clone(ones)
    }

    /// Adds the results of a pair of series. A result that already exists at a step makes the matching ambiguous.
    fn match_pair<'b>(
        &mut self,
        group: usize,
        id: Identity,
        pair: impl Fn(usize) -> Option<(Element<'b>, Element<'b>)>,
    ) {
        let is_one_to_one = self.join.matching.cardinality == Cardinality::OneToOne;
        let mut row = self.result.start_row(self.grid.len());
        let Matched { steps, results } = &mut self.groups.members[group].matched;
        self.group_bytes += self.grid.len() - steps.len();
        steps.resize(self.grid.len(), false);
        let mut own_steps = if is_one_to_one { None } else { Some(results.entry(id.labels()).or_default()) };
        if let Some(own_steps) = &mut own_steps {
            if own_steps.is_empty() {
                self.group_bytes += self.grid.len() + id.size_bytes();
            }
            own_steps.resize(self.grid.len(), false);
        }
        for step in 0..self.end {
            let Some((many, one)) = pair(step) else { continue };
            let (left, right) = if self.is_swapped { (one, many) } else { (many, one) };
            let combined = evaluate(self.join, left, right, step, self.annotations);
            if let Combined::Nothing = combined {
                continue;
            }
            let had_match = std::mem::replace(&mut steps[step], true);
            let is_taken = match &mut own_steps {
                None => had_match,
                Some(own_steps) => std::mem::replace(&mut own_steps[step], true),
            };
            if is_taken && self.is_approximate {
                continue;
            }
            if is_taken {
                self.has_conflict = true;
                self.end = step;
                break;
            }
            write(self.join, combined, step, &mut row);
        }
        row.finish(id);
    }

    /// Matches a series of the "many" side with the fill value where the other side has none.
    fn fill_one_side(&mut self, many: Row<'_>, group: usize, value: f64) {
        let ones = self.ones_by_step(group);
        // The filled series has the labels of the match group.
        let filled = Identity::new(self.labels.of(many.id));
        let id = self.result_identity(many.id, Some(&filled));
        self.match_pair(group, id, |step| {
            let element = Element::at(many, step)?;
            ones[step].is_none().then_some((element, Element::Float(value)))
        });
    }

    /// Matches series of the "one" side with the fill value where they have no match.
    fn fill_many_side(&mut self, value: f64) -> Result<(), QueryError> {
        for group in 0..self.groups.members.len() {
            let matched = self.groups.members[group].matched.clone();
            for at in self.groups.members[group].one.clone() {
                let one = self.one.row(at);
                let many_id = Identity::new(self.labels.of(one.id));
                let id = self.result_identity(&many_id, Some(one.id));
                self.match_pair(group, id, |step| {
                    let element = Element::at(one, step)?;
                    (!matched.has(step)).then_some((Element::Float(value), element))
                });
                self.reserve()?;
            }
        }
        Ok(())
    }

    /// The labels of the result of two series. `one` is `None` if no labels are copied from it.
    fn result_identity(&self, many: &Identity, one: Option<&Identity>) -> Identity {
        let matching = &self.join.matching;
        let drops_name = changes_meaning(self.join.op) || (self.join.returns_bool && self.naming == Naming::Eager);
        let changes_labels =
            matching.cardinality == Cardinality::OneToOne && (matching.on || !matching.labels.is_empty());
        if !changes_labels && matching.include.is_empty() {
            let mut id = many.remarked(self.join.returns_bool && self.naming == Naming::Delayed);
            if drops_name {
                id.drop_name(Naming::Eager);
            }
            return id;
        }
        let mut id = many.clone();
        if drops_name {
            id.drop_name(Naming::Eager);
        }
        // `ignoring` leaves the name to a comparison, although its match group has none.
        let is_group = changes_labels && (matching.on || drops_name);
        let mut labels = LabelsBuilder::from(if is_group { self.labels.of(&id) } else { id.labels() });
        if changes_labels && !is_group {
            labels.retain(|name, _| matching.labels.iter().all(|label| label != name));
        }
        for name in &matching.include {
            labels.set(name, one.map_or("", |one| one.value(name)));
        }
        Identity::marked(labels.build(), self.join.returns_bool && self.naming == Naming::Delayed)
    }
}

impl Matched {
    fn has(&self, step: usize) -> bool {
        self.steps.get(step).copied().unwrap_or_default()
    }
}

fn several_matches(cardinality: Cardinality) -> QueryError {
    let why = if cardinality == Cardinality::OneToOne {
        "many-to-one matching must be explicit (group_left/group_right)"
    } else {
        "grouping labels must ensure unique matches"
    };
    QueryError::Execution(format!("multiple matches for labels: {why}"))
}

/// Applies the operator, and records its annotation.
fn evaluate(
    join: &Join,
    left: Element<'_>,
    right: Element<'_>,
    step: usize,
    annotations: &mut LastAnnotations,
) -> Combined {
    let (combined, annotation) = combine_elements(join.op, left, right);
    if let Some(annotation) = annotation {
        annotations.set(step, join.span, annotation);
    }
    combined
}

fn write(join: &Join, combined: Combined, step: usize, row: &mut NewRow<'_>) {
    if join.returns_bool {
        row.set(step, combined.to_bool());
        return;
    }
    match combined {
        Combined::Float(value) => row.set(step, value),
        Combined::Histogram(histogram) => row.push_histogram(step, histogram),
        Combined::Filtered | Combined::Nothing => {}
    }
}

/// The steps at which both series may have a float; none if they do not overlap.
fn overlap(a: Row<'_>, b: Row<'_>) -> std::ops::Range<usize> {
    let end = (a.first + a.floats.len()).min(b.first + b.floats.len());
    let start = a.first.max(b.first);
    if start < end { start..end } else { 0..0 }
}

/// The steps of a series, ascending.
fn steps_in_order(row: Row<'_>) -> Vec<usize> {
    let mut steps: Vec<usize> = row.present_steps().collect();
    if !row.histograms.is_empty() {
        steps.sort_unstable();
    }
    steps
}
