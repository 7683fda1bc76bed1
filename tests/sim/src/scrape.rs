//! Targets that are scraped without a network.

use bytes::Bytes;
use model::{Labels, TargetId};
use proto::entry;
use record::LayoutDefinition;

/// A target with several series.
pub struct FakeTarget {
    id: TargetId,
    part: u32,
    parts: u32,
    definition: LayoutDefinition,
}

impl FakeTarget {
    /// Target `number`, with `series` series named `m0`, `m1`, … .
    pub fn new(number: u32, series: u32) -> Self {
        Self::alike(number, series, number)
    }

    /// Target `number`, whose series have the labels of target `like`.
    pub fn alike(number: u32, series: u32, like: u32) -> Self {
        let instance = like.to_string();
        let name = |at| Labels::from_pairs([("__name__", format!("m{at}").as_str())]);
        let definition = LayoutDefinition {
            common: Labels::from_pairs([("instance", instance.as_str()), ("job", "fake")]),
            series: (0..series).map(name).collect(),
            families: Vec::new(),
        };
        Self { id: TargetId(u128::from(number) + 1), part: 0, parts: 1, definition }
    }

    /// The same target with another label `job`.
    pub fn in_job(mut self, job: &str) -> Self {
        let pairs = self.definition.common.iter().map(|(name, value)| (name, if name == "job" { job } else { value }));
        self.definition.common = Labels::from_pairs(pairs);
        self
    }

    /// One part of the target after a split into `parts` parts.
    pub fn part(&self, part: u32, parts: u32) -> Self {
        let mut definition = self.definition.clone();
        definition.series.retain(|own| {
            ring::part_of(&Labels::from_pairs(self.definition.common.iter().chain(own.iter())), parts) == part
        });
        Self { id: self.id, part, parts, definition }
    }

    /// The number of series in this part of the target.
    pub fn series_count(&self) -> usize {
        self.definition.series.len()
    }

    /// The slot of this part of the target.
    pub fn slot(&self) -> model::Slot {
        ring::slot_of_target(self.id, self.part)
    }

    /// Whether this is the id of the target, as records have it.
    pub(crate) fn has_id(&self, target_id: &[u8]) -> bool {
        target_id == self.id.0.to_be_bytes()
    }

    /// The record of a scrape with these values.
    pub fn scrape(&self, tick_ms: i64, values: &[f64]) -> entry::Record {
        let mut row = Vec::new();
        chunk::row::encode(values, None, None, &mut row);
        let scrape = entry::Scrape {
            target_id: Bytes::copy_from_slice(&self.id.0.to_be_bytes()),
            part: self.part,
            parts: self.parts,
            owner_epoch: 1,
            tick_ms,
            timestamp_ms: tick_ms,
            interval_ms: 1000,
            layout: Bytes::copy_from_slice(&self.definition.hash().0.to_be_bytes()),
            definition: Some(record::encode_definition(&self.definition)),
            row: row.into(),
            ..Default::default()
        };
        let record = Some(entry::record::Record::Scrape(scrape));
        entry::Record {
            tenant: model::TenantId::DEFAULT.to_owned(),
            record,
            ring: String::new(),
            slots: None,
            verdict: None,
            placement: None,
            site: String::new(),
            feature_level: 0,
        }
    }
}
