//! Grouping of series by labels.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use model::Labels;
use promql::ast::Grouping;
use series::{PartialGroup, PartialName};

use crate::identity::{Identity, METADATA_LABELS};
use crate::table::{ABSENT, HistogramAt, Row, Table, is_present};

/// The groups of an aggregation, numbered in order of appearance.
#[derive(Debug)]
pub(crate) struct Groups {
    grouping: SortedGrouping,
    /// The number of steps of each column.
    steps: usize,
    numbers: HashMap<Box<[u8]>, usize, RandomState>,
    groups: Vec<Group>,
    /// The key and index of the last series' group: the next series is often in the same one.
    last: Option<usize>,
    last_key: Vec<u8>,
    key: Vec<u8>,
    label_bytes: usize,
    /// The first series of each group, kept only for partial aggregates.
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

/// A grouping with sorted labels.
#[derive(Debug)]
pub(super) struct SortedGrouping {
    /// The labels to drop (those of the metric name included), or the labels to keep.
    names: Vec<String>,
    without: bool,
}

impl SortedGrouping {
    pub(super) fn new(grouping: &Grouping) -> Self {
        let mut names = grouping.labels.clone();
        if grouping.without {
            names.extend(METADATA_LABELS.map(str::to_owned));
        }
        names.sort_unstable();
        names.dedup();
        Self { names, without: grouping.without }
    }

    fn keeps(&self, name: &str) -> bool {
        // Tests for equality mostly end at the length.
        let is_named = match self.names.len() {
            ..=8 => self.names.iter().any(|other| other == name),
            _ => self.names.binary_search_by(|other| other.as_str().cmp(name)).is_ok(),
        };
        is_named != self.without
    }

    /// The labels of a series' group.
    pub(super) fn labels_of<'a>(&self, pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Labels {
        Labels::from_sorted(pairs.filter(|(name, _)| self.keeps(name)))
    }

    /// Writes the key of a series' group. The separators are bytes that never occur in UTF-8 text.
    fn write_key(&self, id: &Identity, key: &mut Vec<u8>) {
        key.clear();
        let mut add = |name: &str, value: &str| {
            key.extend_from_slice(name.as_bytes());
            key.push(0xfe);
            key.extend_from_slice(value.as_bytes());
            key.push(0xff);
        };
        if self.without {
            return id.iter().filter(|(name, _)| self.keeps(name)).for_each(|(name, value)| add(name, value));
        }
        let mut labels = id.iter();
        let mut missing = self.names.len();
        while missing > 0
            && let Some((name, value)) = labels.next()
        {
            if self.keeps(name) {
                add(name, value);
                missing -= 1;
            }
        }
    }
}

impl Groups {
    pub(crate) fn new(grouping: &Grouping, steps: usize) -> Self {
        Self {
            grouping: SortedGrouping::new(grouping),
            steps,
            numbers: HashMap::default(),
            groups: Vec::new(),
            last: None,
            last_key: Vec::new(),
            key: Vec::new(),
            label_bytes: 0,
            firsts: None,
        }
    }

    /// Makes the groups remember their first series, which merging with partial aggregates requires.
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
        self.grouping.write_key(row.id, &mut self.key);
        let number = match self.last {
            Some(last) if self.last_key == self.key => last,
            _ => self.find(row.id),
        };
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
        let number = match self.numbers.get(&*self.key) {
            Some(number) => *number,
            None => {
                let number = self.groups.len();
                let labels = self.grouping.labels_of(id.iter());
                self.label_bytes += labels.size_bytes() + self.key.len();
                self.numbers.insert(self.key.as_slice().into(), number);
                self.groups.push(Group { labels, last_step: 0, drops_name: false });
                if let Some(firsts) = &mut self.firsts {
                    self.label_bytes += id.size_bytes();
                    firsts.push(id.to_partial());
                }
                number
            }
        };
        self.last = Some(number);
        std::mem::swap(&mut self.last_key, &mut self.key);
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

    /// The groups and their columns as a partial aggregate. `None` if the first series were not kept.
    pub(super) fn into_partial(self, mut columns: impl FnMut(usize) -> Vec<Vec<f64>>) -> Option<Vec<PartialGroup>> {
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
        Some(self.firsts?.into_iter().enumerate().map(fold).collect())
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
