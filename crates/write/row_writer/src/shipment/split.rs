//! Splitting of rows that were sent in fewer parts than their target has.

use std::sync::Arc;

use bytes::Bytes;
use model::{Histogram, Labels, Metadata};
use proto::entry::{self, Scrape};

use crate::definition::{Definition, LayoutState};
use crate::row::{Extras, PartRow, RowStarts};

/// One series of a row, with all its data.
struct Sample {
    labels: Labels,
    value: f64,
    offset: Option<i64>,
    histogram: Option<Arc<Histogram>>,
    start: Option<i64>,
    is_increase: bool,
    exemplars: Vec<entry::Exemplar>,
}

/// Splits the row of a record for a target with `parts` parts, and returns the rows with their part numbers. Every series of
/// the record's part belongs to one of these; series without a value are left out.
pub(super) fn split(scrape: &Scrape, row: &PartRow, parts: u32) -> Vec<(u32, PartRow)> {
    let families = row.definition.families();
    let mut samples: Vec<Vec<Sample>> = Vec::new();
    samples.resize_with((parts / scrape.parts) as usize, Vec::new);
    for sample in samples_of(scrape, row) {
        samples[(ring::part_of(&sample.labels, parts) / scrape.parts) as usize].push(sample);
    }
    let numbered = (scrape.part..).step_by(scrape.parts as usize).zip(samples);
    numbered.map(|(part, samples)| (part, row_of(samples, &families, scrape))).collect()
}

fn samples_of(scrape: &Scrape, row: &PartRow) -> Vec<Sample> {
    let labels = row.definition.series();
    let mut values = vec![0.0; labels.len()];
    let leaning = row.reference.as_ref().map(|reference| &*reference.values);
    let decoded = chunk::row::decode(&scrape.row, leaning, &mut values);
    let (present, _) = decoded.expect("it was encoded by this process, with this reference");
    let mut histograms = Vec::new();
    let column = chunk::histograms::decode(&scrape.histograms, scrape.histogram_slots.len(), &mut histograms);
    column.expect("they were encoded by this process");

    let new = |(labels, value)| Sample {
        labels,
        value,
        offset: None,
        histogram: None,
        start: None,
        is_increase: false,
        exemplars: Vec::new(),
    };
    let mut samples: Vec<Sample> = labels.into_iter().zip(values).map(new).collect();
    let offsets = record::decode_times(scrape, record::TIME_GROUPS).expect("they were encoded by this process");
    offsets.iter().for_each(|(slot, offset)| samples[*slot as usize].offset = Some(*offset));
    let histograms = scrape.histogram_slots.iter().zip(histograms);
    histograms.for_each(|(slot, histogram)| samples[*slot as usize].histogram = Some(Arc::new(histogram)));
    row.starts.all.iter().for_each(|(slot, start)| samples[*slot as usize].start = Some(*start));
    scrape.increase_slots.iter().for_each(|slot| samples[*slot as usize].is_increase = true);
    for exemplar in &scrape.exemplars {
        samples[exemplar.series as usize].exemplars.push(exemplar.clone());
    }
    let is_present = |slot: usize| present.as_ref().is_none_or(|words| words[slot / 64] >> (slot % 64) & 1 == 1);
    samples.into_iter().enumerate().filter(|(slot, _)| is_present(*slot)).map(|(_, sample)| sample).collect()
}

fn row_of(samples: Vec<Sample>, families: &[(Box<str>, Metadata)], whole: &Scrape) -> PartRow {
    let labels: Vec<&Labels> = samples.iter().map(|sample| &sample.labels).collect();
    let definition = Arc::new(Definition::new(&labels, families));
    // The float value of a histogram is ignored; zero is the cheapest to encode.
    let value = |sample: &Sample| if sample.histogram.is_some() { 0.0 } else { sample.value };
    let values: Vec<f64> = samples.iter().map(value).collect();
    let mut row = Vec::new();
    chunk::row::encode(&values, None, None, &mut row);

    let mut extras = Extras {
        track_timestamps_staleness: whole.track_timestamps_staleness,
        out_of_order_ms: whole.out_of_order_window_ms,
        start_use: whole.start_use(),
        increases: record::Increases { slots: Vec::new(), since_tick_ms: whole.increases_since_ms },
        // The sender has just learned of these parts, so it does not know whether they have begun.
        awaits_other_parts: true,
        ..Extras::default()
    };
    let mut starts = Vec::new();
    for (slot, sample) in (0..).zip(samples) {
        if let Some(offset) = sample.offset {
            extras.timed_slots.push(slot);
            extras.timed_offsets.push(offset);
        }
        if let Some(histogram) = sample.histogram {
            extras.histogram_slots.push(slot);
            extras.histograms.push(histogram);
        }
        if sample.is_increase {
            extras.increases.slots.push(slot);
        }
        starts.extend(sample.start.map(|start| (slot, start)));
        let exemplars = sample.exemplars.into_iter();
        extras.exemplars.extend(exemplars.map(|exemplar| entry::Exemplar { series: slot, ..exemplar }));
    }
    PartRow {
        layout: definition.name(),
        state: LayoutState::Undefined,
        row: Bytes::from(row),
        reference: None,
        becomes: None,
        samples: values.len() as u32,
        starts: RowStarts { all: starts.into(), are_sent: true, starts_sequence: 0 },
        extras,
        definition,
    }
}
