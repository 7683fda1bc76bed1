//! Series on their way to an endpoint, and their division into requests.

use std::collections::HashSet;

use model::{Exemplar, Labels, LabelsBuilder, Sample, Value};
use relabel::Keep;

use crate::classic::to_classic;
use crate::endpoint::Endpoint;

/// A series with the samples to send.
#[derive(Clone, Debug)]
pub(crate) struct Outgoing {
    pub(crate) labels: Labels,
    /// The labels in storage, by which metadata are found.
    pub(crate) stored: Labels,
    /// In time order, each with its start timestamp in ms.
    pub(crate) samples: Vec<(Sample, i64)>,
    pub(crate) exemplars: Vec<Exemplar>,
    /// The value before the samples, if it is known.
    pub(crate) previous: Option<Value>,
}

/// The series of one request. Each has samples, and these are of one type.
pub(crate) type Batch = Vec<Outgoing>;

/// How much there is of each kind of data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) samples: u64,
    pub(crate) histograms: u64,
    pub(crate) exemplars: u64,
    pub(crate) metadata: u64,
}

impl Counts {
    pub(crate) fn of<'a>(series: impl IntoIterator<Item = &'a Outgoing>) -> Self {
        let mut counts = Self::default();
        for series in series {
            let floats = series.samples.iter().filter(|(sample, _)| is_float(sample)).count();
            counts.samples += floats as u64;
            counts.histograms += (series.samples.len() - floats) as u64;
            counts.exemplars += series.exemplars.len() as u64;
        }
        counts
    }

    pub(crate) fn without(self, other: Self) -> Self {
        Self {
            samples: self.samples.saturating_sub(other.samples),
            histograms: self.histograms.saturating_sub(other.histograms),
            exemplars: self.exemplars.saturating_sub(other.exemplars),
            metadata: self.metadata.saturating_sub(other.metadata),
        }
    }
}

impl Outgoing {
    pub(crate) fn new(labels: Labels, samples: Vec<(Sample, i64)>) -> Self {
        Self { stored: labels.clone(), labels, samples, exemplars: Vec::new(), previous: None }
    }

    /// The same series with other samples, and without exemplars.
    pub(crate) fn with(&self, samples: Vec<(Sample, i64)>) -> Self {
        Self { stored: self.stored.clone(), ..Self::new(self.labels.clone(), samples) }
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let histograms = self.samples.iter().map(|(sample, _)| match &sample.value {
            Value::Float(_) => 0,
            Value::Histogram(histogram) => histogram.size_bytes(),
        });
        size_of::<Self>() + self.labels.size_bytes() + size_of_val(&self.samples[..]) + histograms.sum::<usize>()
    }
}

fn is_float(sample: &Sample) -> bool {
    matches!(sample.value, Value::Float(_))
}

/// Removes samples, and the series that have none left. Returns how much that was.
pub(crate) fn retain(series: &mut Vec<Outgoing>, keep: impl Fn(&Sample) -> bool) -> Counts {
    let before = Counts::of(&*series);
    series.retain_mut(|series| {
        series.samples.retain(|(sample, _)| keep(sample));
        !series.samples.is_empty()
    });
    before.without(Counts::of(&*series))
}

/// Applies the settings of an endpoint to stored series.
pub(crate) fn convert(endpoint: &Endpoint, mut all: Vec<Outgoing>) -> Vec<Outgoing> {
    let remote = endpoint.remote();
    let metrics = &endpoint.metrics;
    if !endpoint.settings.external_labels.is_empty() || !endpoint.relabel.is_empty() {
        let dropped: Vec<Outgoing> = all.extract_if(.., |series| !relabel(endpoint, series)).collect();
        metrics.dropped_series.add(Counts::of(&dropped));
    }
    if remote.convert_nhcb_to_classic {
        all = all.into_iter().flat_map(to_classic).collect();
    }
    if !remote.is_version_2() {
        if remote.send_native_histograms {
            let keep =
                |sample: &Sample| !matches!(&sample.value, Value::Histogram(value) if value.has_custom_buckets());
            metrics.custom_buckets.add(retain(&mut all, keep));
        } else {
            metrics.histograms_disabled.add(retain(&mut all, is_float));
        }
    }
    all
}

/// Returns whether the series is kept.
fn relabel(endpoint: &Endpoint, series: &mut Outgoing) -> bool {
    let mut labels = LabelsBuilder::from(&series.stored);
    for (name, value) in endpoint.settings.external_labels.iter() {
        if series.stored.get(name).is_none() {
            labels.set(name, value);
        }
    }
    if relabel::apply(&endpoint.relabel, &mut labels) == Keep::No || labels.is_empty() {
        return false;
    }
    series.labels = labels.build();
    true
}

/// Divides series into requests of at most `max_samples`. Those of one list must be sent in order; lists share no series.
pub(crate) fn divide(all: Vec<Outgoing>, max_samples: usize) -> Vec<Vec<Batch>> {
    let mut lists: Vec<Vec<Batch>> = Vec::new();
    let mut room = 0;
    for series in all.into_iter().filter(|series| !series.samples.is_empty()) {
        if series.samples.len() > room {
            lists.push(vec![Batch::new()]);
            room = max_samples;
        }
        let list = lists.last_mut().expect("the first series begins a list");
        for piece in pieces(series, max_samples) {
            if piece.samples.len() > room {
                list.push(Batch::new());
                room = max_samples;
            }
            room -= piece.samples.len();
            list.last_mut().expect("a list has a batch").push(piece);
        }
    }
    lists
}

/// Splits a series into runs of at most `max_samples` of one type.
fn pieces(series: Outgoing, max_samples: usize) -> Vec<Outgoing> {
    let runs = series.samples.chunk_by(|(a, _), (b, _)| is_float(a) == is_float(b));
    let mut pieces: Vec<Outgoing> =
        runs.flat_map(|run| run.chunks(max_samples)).map(|samples| series.with(samples.to_vec())).collect();
    if let Some(last) = pieces.last_mut() {
        last.exemplars = series.exemplars;
    }
    pieces
}

/// Divides a request by time into requests with at most one sample of each series.
///
/// A receiver accepts the newest sample of a series again. So if it has all samples up to some time, it rejects only requests that have
/// nothing new.
pub(crate) fn divide_by_time(batch: Batch) -> Vec<Batch> {
    let mut singles: Vec<Outgoing> = batch.into_iter().flat_map(|series| pieces(series, 1)).collect();
    singles.sort_by_key(|single| single.samples[0].0.timestamp);
    let mut batches = Vec::new();
    let mut current = Batch::new();
    let mut seen = HashSet::new();
    for single in singles {
        if seen.contains(&single.labels) {
            batches.push(std::mem::take(&mut current));
            seen.clear();
        }
        seen.insert(single.labels.clone());
        current.push(single);
    }
    batches.push(current);
    batches
}
