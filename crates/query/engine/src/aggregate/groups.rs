//! Grouping of series by labels.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::{Hash, Hasher};

use foldhash::fast::RandomState;
use model::Labels;
use promql::ast::Grouping;
use series::{PartialGroup, PartialName};

use crate::identity::{GroupLabels, Identity};
use crate::table::{ABSENT, HistogramAt, Row, Table, is_present};

/// The groups of an aggregation, numbered in order of appearance.
#[derive(Debug)]
pub(crate) struct Groups {
    grouping: GroupLabels,
    /// The number of steps of each column.
    steps: usize,
    numbers: HashMap<ByBytes, usize, RandomState>,
    /// The same by [`Identity::shared_id`], for series that share their labels. The identity keeps that id from being reused.
    of_shared: HashMap<(usize, bool), (usize, Identity), RandomState>,
    groups: Vec<Group>,
    /// The index of the last series' group: the next series is often in the same one.
    last: Option<usize>,
    scratch: String,
    label_bytes: usize,
    /// The first series of each group, kept only for partial aggregates in their order.
    firsts: Option<Vec<(Labels, PartialName)>>,
}

#[derive(Debug)]
struct Group {
    labels: Labels,
    /// The last step with a value.
    last_step: usize,
    /// Whether the metric name of a series with that value is to be dropped at the end.
    drops_name: bool,
}

/// Labels as a key that is found by their canonical bytes.
#[derive(Debug, PartialEq, Eq)]
struct ByBytes(Labels);

impl Borrow<[u8]> for ByBytes {
    fn borrow(&self) -> &[u8] {
        self.0.canonical_bytes()
    }
}

impl Hash for ByBytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.canonical_bytes().hash(state);
    }
}

impl Groups {
    pub(crate) fn new(grouping: &Grouping, steps: usize) -> Self {
        Self {
            grouping: GroupLabels::new(&grouping.labels, !grouping.without),
            steps,
            numbers: HashMap::default(),
            of_shared: HashMap::default(),
            groups: Vec::new(),
            last: None,
            scratch: String::new(),
            label_bytes: 0,
            firsts: None,
        }
    }

    /// Makes the groups remember their first series, by which partial aggregates are put in order.
    pub(crate) fn keep_firsts(self) -> Self {
        Self { firsts: Some(Vec::new()), ..self }
    }

    pub(super) fn len(&self) -> usize {
        self.groups.len()
    }

    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    /// The index of a series' group.
    pub(super) fn number_of(&mut self, row: Row<'_>) -> usize {
        let number = self.find(row.id);
        let last_step = row.last_step();
        let is_to_drop = row.id.is_to_drop();
        let group = &mut self.groups[number];
        if last_step > group.last_step {
            group.last_step = last_step;
            group.drops_name = is_to_drop;
        } else if last_step == group.last_step {
            group.drops_name |= is_to_drop;
        }
        number
    }

    /// The index of the group of a partial aggregate.
    pub(super) fn number_of_partial(&mut self, group: &PartialGroup) -> usize {
        let id = Identity::of_partial(group.labels.clone(), group.name);
        let floats = group.columns.first().map_or(&[][..], Vec::as_slice);
        self.number_of(Row { id: &id, first: group.first_step as usize, floats, histograms: &[] })
    }

    fn find(&mut self, id: &Identity) -> usize {
        let Some(shared_id) = id.shared_id() else { return self.find_by_labels(id) };
        if let Some((number, _)) = self.of_shared.get(&shared_id) {
            return *number;
        }
        let count = self.groups.len();
        let number = self.find_by_labels(id);
        // A projection has one set of labels for each group. Other labels are shared with other stages, and do not recur.
        if number == count {
            self.of_shared.insert(shared_id, (number, id.clone()));
            self.label_bytes += id.size_bytes() + size_of::<((usize, bool), (usize, Identity))>();
        }
        number
    }

    fn find_by_labels(&mut self, id: &Identity) -> usize {
        let key = self.grouping.in_scratch(id, &mut self.scratch);
        if let Some(last) = self.last.filter(|last| self.groups[*last].labels.borrowed() == key) {
            return last;
        }
        let number = match self.numbers.get(key.canonical_bytes()) {
            Some(number) => *number,
            None => {
                let number = self.groups.len();
                let labels = key.to_labels();
                self.label_bytes += labels.size_bytes() + size_of::<(Labels, usize)>();
                self.numbers.insert(ByBytes(labels.clone()), number);
                self.groups.push(Group { labels, last_step: 0, drops_name: false });
                if let Some(firsts) = &mut self.firsts {
                    self.label_bytes += id.size_bytes();
                    firsts.push(id.to_partial());
                }
                number
            }
        };
        self.last = Some(number);
        number
    }

    /// One series per group, with a float or [`ABSENT`] for each step.
    pub(super) fn into_table(self, mut floats: impl FnMut(usize) -> Vec<f64>) -> Table {
        self.into_table_with(|group| (floats(group), Vec::new()))
    }

    /// One series per group, with floats and histograms.
    pub(super) fn into_table_with(self, mut values: impl FnMut(usize) -> (Vec<f64>, Vec<HistogramAt>)) -> Table {
        let mut table = Table::new();
        for (number, group) in self.groups.into_iter().enumerate() {
            let (floats, histograms) = values(number);
            table.push_column(Identity::marked(group.labels, group.drops_name), floats, histograms);
        }
        table
    }

    /// The groups and their columns as a partial aggregate. Each has its own labels, unless the first series were kept.
    pub(super) fn into_partial(self, mut columns: impl FnMut(usize) -> Vec<Vec<f64>>) -> Vec<PartialGroup> {
        let own = |group: Group| Identity::marked(group.labels, group.drops_name).to_partial();
        let identities = self.firsts.unwrap_or_else(|| self.groups.into_iter().map(own).collect());
        let fold = |(number, (labels, name)): (usize, (Labels, PartialName))| {
            let mut columns = columns(number);
            let is_there = |value: &f64| is_present(*value);
            let first = columns.first().and_then(|values| values.iter().position(is_there)).unwrap_or_default();
            let end =
                columns.first().and_then(|values| values.iter().rposition(is_there)).map_or(first, |last| last + 1);
            for column in &mut columns {
                column.truncate(end);
                column.drain(..first.min(column.len()));
            }
            PartialGroup { labels, name, first_step: first as u32, columns }
        };
        identities.into_iter().enumerate().map(fold).collect()
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.label_bytes + self.groups.len() * (size_of::<Group>() + 64)
    }
}

/// An accumulator for each group and step.
#[derive(Debug)]
pub(super) struct Columns<T = f64> {
    steps: usize,
    /// One allocation per column, so that adding groups never copies existing ones. Columns are allocated on first use.
    values: Vec<Option<Box<[T]>>>,
    /// The initial value.
    empty: T,
    /// The number of allocated columns.
    present: usize,
}

impl Columns {
    /// Columns filled with [`ABSENT`].
    pub(super) fn absent(steps: usize) -> Self {
        Self::of_empty(steps, ABSENT)
    }

    /// Columns of zeros.
    pub(super) fn zero(steps: usize) -> Self {
        Self::of_empty(steps, 0.0)
    }

    /// The value of a group at a step.
    pub(super) fn at(&self, group: usize, step: usize) -> f64 {
        self.get(group).and_then(|column| column.get(step)).copied().unwrap_or(self.empty)
    }
}

impl<T: Copy> Columns<T> {
    /// Columns of `steps` values that are all `empty`.
    pub(super) fn of_empty(steps: usize, empty: T) -> Self {
        Self { steps, values: Vec::new(), empty, present: 0 }
    }

    /// The column of a group, allocated if necessary.
    pub(super) fn of(&mut self, group: usize) -> &mut [T] {
        let steps = self.steps;
        let empty = self.empty;
        if self.get(group).is_none() {
            self.present += 1;
        }
        self.slot(group).get_or_insert_with(|| vec![empty; steps].into())
    }

    /// The column of a group if it is allocated.
    pub(super) fn get(&self, group: usize) -> Option<&[T]> {
        self.values.get(group)?.as_deref()
    }

    /// Sets the values of a group from the step `first` on. The column must not be allocated yet.
    pub(super) fn set(&mut self, group: usize, first: usize, part: Vec<T>) {
        if part.len() == self.steps {
            self.present += 1;
            *self.slot(group) = Some(part.into());
        } else {
            self.of(group)[first..first + part.len()].copy_from_slice(&part);
        }
    }

    /// Removes and returns the column of a group.
    pub(super) fn take(&mut self, group: usize) -> Vec<T> {
        self.take_allocated(group).unwrap_or_else(|| vec![self.empty; self.steps])
    }

    /// Removes and returns the column of a group if it is allocated.
    pub(super) fn take_allocated(&mut self, group: usize) -> Option<Vec<T>> {
        let column = self.values.get_mut(group)?.take()?;
        self.present -= 1;
        Some(column.into_vec())
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.present * self.steps * size_of::<T>() + self.values.capacity() * size_of::<Option<Box<[T]>>>()
    }

    fn slot(&mut self, group: usize) -> &mut Option<Box<[T]>> {
        if self.values.len() <= group {
            self.values.resize_with(group + 1, || None);
        }
        &mut self.values[group]
    }
}
