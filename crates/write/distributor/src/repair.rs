//! Keeps records in order whose shard lacks what they refer to.
//!
//! If the producer sent such a record again with its layout, it would be behind later ones. The shard derives no staleness markers
//! from a late row, and refuses its samples that have their own timestamps. So the record is repaired in its place in the queue.

use std::collections::HashMap;
use std::fmt::Debug;

use bytes::Bytes;
use proto::entry::{Outcome, Scrape};

/// Adds to a scrape what its shard lacks.
pub trait Repair: Debug + Send + Sync {
    /// Changes the scrape after this outcome. Returns whether it has to be sent again.
    fn repair(&self, outcome: Outcome, scrape: &mut Scrape) -> bool;
}

/// What a row needs of its shard. A shard that refuses a row also refuses later ones with the same needs.
#[derive(Debug, PartialEq, Eq)]
struct Needs {
    layout: Bytes,
    has_definition: bool,
    has_delta: bool,
    reference: u64,
}

impl Needs {
    fn of(scrape: &Scrape) -> Self {
        Self {
            layout: scrape.layout.clone(),
            has_definition: scrape.definition.is_some(),
            has_delta: scrape.delta.is_some(),
            reference: scrape.reference,
        }
    }
}

/// The rows of a batch that may need a repair, by target and part.
#[derive(Debug, Default)]
pub(crate) struct Repairable(HashMap<(Bytes, u32), Needs>);

impl Repairable {
    /// Adds a row that must stay before later ones.
    pub(crate) fn add(&mut self, scrape: &Scrape) {
        if scrape.definition.is_none() || scrape.reference != 0 {
            self.0.insert((scrape.target_id.clone(), scrape.part), Needs::of(scrape));
        }
    }

    /// Whether the shard could store this row and refuse an earlier one of its target. Then it has to wait for the next batch.
    pub(crate) fn could_be_overtaken_by(&self, scrape: &Scrape) -> bool {
        !self.0.is_empty()
            && self.0.get(&(scrape.target_id.clone(), scrape.part)).is_some_and(|needs| *needs != Needs::of(scrape))
    }
}
