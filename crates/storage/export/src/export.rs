//! What is exported, and the loop that passes it to a format.

use std::sync::Arc;

use futures::TryStreamExt;
use futures::future::try_join_all;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange};
use series::{Budget, Hints, Queryable, Samples, Select, merge};
use stdx::CpuPool;

use crate::ExportError;

/// The samples to export.
#[derive(Clone)]
pub struct Export {
    /// Where they are read.
    pub storage: Arc<dyn Queryable>,
    /// A series must pass all matchers of one of these lists. Without any, all series are exported.
    pub selectors: Vec<Vec<Matcher>>,
    /// The time ranges that have the samples, ascending and each within one UTC day. There are no samples between them.
    pub days: Vec<TimeRange>,
    /// Limits the memory for reading.
    pub budget: Budget,
    /// Decodes, encodes and writes.
    pub cpu: CpuPool,
    /// Is called after each day, or each metric.
    pub on_progress: Arc<dyn Fn(Progress) + Send + Sync>,
}

/// How far an export is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of finished steps.
    pub done: usize,
    /// The number of all steps.
    pub total: usize,
    /// What the steps are: `days` or `metrics`.
    pub unit: &'static str,
    /// The number of samples written so far.
    pub samples: u64,
}

/// What an export has written, and what its format can't express.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of samples written.
    pub samples: u64,
    /// The number of blocks, if that is the format.
    pub blocks: u64,
    /// The number of days whose blocks an earlier run has written.
    pub kept_days: u64,
    /// The number of staleness markers that were left out.
    pub omitted_markers: u64,
    /// The number of native histograms that were left out.
    pub omitted_histograms: u64,
    /// The number of floats that exist only within hourly aggregates. The first and the last one of each hour are written.
    pub aggregated_floats: u64,
}

impl Summary {
    /// A warning for a person, if the export lacks samples that only aggregates have.
    pub fn warning(&self) -> Option<String> {
        let count = self.aggregated_floats;
        (count > 0).then(|| {
            format!(
                "some days have only hourly aggregates, of which the first and the last sample of each hour are exported: \
                 {count} samples between these are left out"
            )
        })
    }
}

/// Writes a format.
pub(crate) trait Sink: Send + 'static {
    /// Adds a series that has samples.
    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError>;

    /// What it has written so far.
    fn summary(&mut self) -> &mut Summary;

    /// Passes on what is complete. Is called after each batch of series.
    fn flush(&mut self) -> impl Future<Output = Result<(), ExportError>> + Send {
        std::future::ready(Ok(()))
    }
}

impl Export {
    /// The selectors in the form that storage accepts: each has a matcher that does not match the empty string.
    pub(crate) fn matchers(&self) -> Vec<Arc<[Matcher]>> {
        let complete = |matchers: &Vec<Matcher>| {
            let named = || Matcher::new(MatchOp::NotEqual, METRIC_NAME, "").expect("an inequality always compiles");
            matchers.iter().cloned().chain(matchers.iter().all(Matcher::matches_empty).then(named)).collect()
        };
        if self.selectors.is_empty() {
            vec![complete(&Vec::new())]
        } else {
            self.selectors.iter().map(complete).collect()
        }
    }

    /// Passes the series of some selectors to a sink, sorted by labels and each once.
    pub(crate) async fn feed<S: Sink>(
        &self,
        mut sink: S,
        selectors: Vec<Arc<[Matcher]>>,
        range: TimeRange,
    ) -> Result<S, ExportError> {
        let hints = Hints { allows_aggregates: true, ..Hints::default() };
        let select = |matchers| self.storage.select(Select { matchers, range, hints: hints.clone() }, &self.budget);
        let selecting: Vec<_> = selectors.into_iter().map(select).collect();
        let mut batches = merge(try_join_all(selecting).await?);
        while let Some(batch) = batches.try_next().await? {
            let writing = self.cpu.run(move || {
                let mut samples = Samples::new();
                for series in batch {
                    sink.summary().aggregated_floats += series.read_with_edges(range, &mut samples)?;
                    if !samples.is_empty() {
                        sink.add(&series.labels, &samples)?;
                    }
                }
                Ok::<_, ExportError>(sink)
            });
            sink = writing.await?;
            sink.flush().await?;
        }
        Ok(sink)
    }

    pub(crate) fn report_day(&self, at: usize, summary: Summary) {
        (self.on_progress)(Progress { done: at + 1, total: self.days.len(), unit: "days", samples: summary.samples });
    }
}
