//! The report series of a scrape, such as `up`.

use model::{Labels, LabelsBuilder, METRIC_NAME};
use record::REPORT_SERIES;
use series_filter::Verdict;

use super::Counts;
use super::attach::with_external;
use crate::filters::TargetFilter;
use crate::job::Job;
use crate::status::Health;
use crate::target::Target;

/// How many report series a job without `extra_scrape_metrics` has.
const BASIC_SERIES: usize = 5;

/// The values of the report series.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Report {
    pub(crate) health: Health,
    pub(crate) duration_seconds: f64,
    pub(crate) counts: Counts,
    pub(crate) timeout_seconds: f64,
    pub(crate) sample_limit: u64,
    /// Uncompressed; −1 if it was too large, 0 if the scrape failed otherwise.
    pub(crate) body_size: i64,
}

impl Report {
    /// The values of all report series that a job may have.
    pub(super) fn values(&self) -> [f64; REPORT_SERIES.len()] {
        [
            f64::from(u8::from(self.health == Health::Up)),
            self.duration_seconds,
            self.counts.scraped.into(),
            self.counts.post_relabel.into(),
            self.counts.added.into(),
            self.timeout_seconds,
            self.sample_limit as f64,
            self.body_size as f64,
        ]
    }
}

/// The labels of a target's report series. The tenant's relabelling changes them like the other series of the target, so that joins
/// with `up` go on matching. But that relabelling can neither drop nor rename them.
pub(super) fn report_series(job: &Job, target: &Target, filter: Option<&TargetFilter>) -> Vec<Labels> {
    let names = if job.extra_scrape_metrics { &REPORT_SERIES[..] } else { &REPORT_SERIES[..BASIC_SERIES] };
    let labels = |name| LabelsBuilder::from(&target.labels).set(METRIC_NAME, name).build();
    let relabelled =
        |labels: Labels| match filter.map(|it| it.filter.relabel(labels.borrowed(), &it.context(&target.tenant))) {
            Some(Verdict::Relabel(changed)) if changed.metric() == labels.metric() => changed,
            _ => labels,
        };
    names.iter().map(|name| relabelled(with_external(labels(*name), job, target))).collect()
}
