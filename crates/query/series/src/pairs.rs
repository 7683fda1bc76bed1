//! Counts series by each of their label pairs, for the statistics of cardinality.

use std::collections::HashMap;

use model::Labels;

use crate::{Budget, Charge, QueryError};

/// The approximate overhead of a map entry in bytes.
const ENTRY_BYTES: usize = 64;

/// A label pair, and the number of series that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairCount {
    /// The name of the label.
    pub name: String,
    /// Its value.
    pub value: String,
    /// The number of series.
    pub series: u64,
}

/// The counts of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PairsPart {
    /// The label pairs, in any order.
    pub pairs: Vec<PairCount>,
    /// A hash of the labels of each series, ascending, by which series in several shards are found.
    pub series: Vec<u64>,
}

/// The number of series by label name and value, charged to a budget.
#[derive(Debug)]
pub struct PairCounts {
    /// The number of all series.
    pub series: u64,
    by_name: HashMap<Box<str>, HashMap<Box<str>, u64>>,
    charge: Charge,
}

impl PairCount {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.name.len() + self.value.len()
    }
}

impl PairsPart {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        self.pairs.iter().map(PairCount::size_bytes).sum::<usize>() + size_of_val(self.series.as_slice())
    }
}

impl PairCounts {
    /// No series.
    ///
    /// # Errors
    /// If the budget is exceeded already.
    pub fn new(budget: &Budget) -> Result<Self, QueryError> {
        Ok(Self { series: 0, by_name: HashMap::new(), charge: budget.charge(0, String::new)? })
    }

    /// Counts one more series.
    ///
    /// # Errors
    /// If a new pair exceeds the budget.
    pub fn add_series(&mut self, labels: &Labels) -> Result<(), QueryError> {
        self.series += 1;
        labels.iter().try_for_each(|(name, value)| self.add(name, value, 1))
    }

    /// Adds to the count of a pair.
    ///
    /// # Errors
    /// If the pair is new, and exceeds the budget.
    pub fn add(&mut self, name: &str, value: &str, series: u64) -> Result<(), QueryError> {
        let values = match self.by_name.get_mut(name) {
            Some(values) => values,
            None => self.by_name.entry(name.into()).or_default(),
        };
        if let Some(count) = values.get_mut(value) {
            *count += series;
            return Ok(());
        }
        values.insert(value.into(), series);
        self.charge.grow((value.len() + ENTRY_BYTES) as u64, || "the values of the labels".to_owned())
    }

    /// Subtracts series that were counted twice from the count of a pair. `None` unless the pair has more series than that.
    pub fn subtract(&mut self, name: &str, value: &str, series: u64) -> Option<()> {
        let count = self.by_name.get_mut(name)?.get_mut(value).filter(|count| **count > series)?;
        *count -= series;
        Some(())
    }

    /// The counts by label name and value.
    pub fn by_name(&self) -> &HashMap<Box<str>, HashMap<Box<str>, u64>> {
        &self.by_name
    }
}
