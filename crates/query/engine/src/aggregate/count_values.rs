//! `count_values`

use std::collections::HashMap;

use foldhash::fast::RandomState;
use go_compat::format_float;
use model::{Labels, LabelsBuilder};
use promql::ast::Grouping;
use series::QueryError;

use super::groups::Columns;
use crate::identity::{GroupLabels, Identity};
use crate::ledger::Record;
use crate::sink::{Output, Sink};
use crate::table::{ABSENT, Table};
use crate::watch::{Reservation, Watch};

/// About the memory of a group without its labels and counts.
const GROUP_BYTES: usize = 64;

/// Counts the series that have each value.
pub(super) struct CountValues {
    grouping: GroupLabels,
    label: String,
    numbers: HashMap<Labels, usize, RandomState>,
    groups: Vec<Labels>,
    counts: Columns,
    label_bytes: usize,
    steps: usize,
    watch: Watch,
}

impl CountValues {
    pub(super) fn new(grouping: &Grouping, label: &str, steps: usize, watch: Watch) -> Self {
        let mut grouping = grouping.clone();
        if !grouping.without {
            grouping.labels.push(label.to_owned());
        }
        Self {
            grouping: GroupLabels::new(&grouping.labels, !grouping.without),
            label: label.to_owned(),
            numbers: HashMap::default(),
            groups: Vec::new(),
            counts: Columns::zero(steps),
            label_bytes: 0,
            steps,
            watch,
        }
    }

    /// The index of the group for this series and value. One series may make as many groups as it has steps.
    fn number_of(&mut self, id: &Identity, value: &str, memory: &mut Reservation) -> Result<usize, QueryError> {
        let mut labels = LabelsBuilder::from(id.labels());
        labels.set(&self.label, value);
        let labels = self.grouping.of(&Identity::new(labels.build()));
        if let Some(number) = self.numbers.get(&labels) {
            return Ok(*number);
        }
        memory.add(labels.size_bytes() + GROUP_BYTES + self.steps * size_of::<f64>())?;
        self.label_bytes += labels.size_bytes();
        self.numbers.insert(labels.clone(), self.groups.len());
        self.groups.push(labels);
        Ok(self.groups.len() - 1)
    }
}

impl Sink for CountValues {
    fn fold(&mut self, table: Table, _record: &mut Record) -> Result<(), QueryError> {
        let mut memory = self.watch.reservation();
        for row in table.rows() {
            // Values rarely change from step to step.
            let mut last: Option<(u64, usize)> = None;
            for (step, value) in row.present_floats() {
                let number = match last {
                    Some((bits, number)) if bits == value.to_bits() => number,
                    _ => self.number_of(row.id, &format_float(value), &mut memory)?,
                };
                last = Some((value.to_bits(), number));
                self.counts.of(number)[step] += 1.0;
            }
            for (step, histogram) in row.histograms {
                let number = self.number_of(row.id, &histogram.to_string(), &mut memory)?;
                self.counts.of(number)[*step as usize] += 1.0;
            }
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _record: &mut Record) -> Result<Output, QueryError> {
        let Self { groups, mut counts, .. } = *self;
        let mut table = Table::new();
        for (number, labels) in groups.into_iter().enumerate() {
            let mut counts = counts.take(number);
            counts.iter_mut().filter(|count| **count == 0.0).for_each(|count| *count = ABSENT);
            table.push_column(Identity::new(labels), counts, Vec::new());
        }
        Ok(Output::Table(table))
    }

    fn size_bytes(&self) -> usize {
        self.label_bytes + self.groups.capacity() * GROUP_BYTES + self.counts.size_bytes()
    }
}
