//! Where the id of an explosion is, and what makes its series large.

use model::METRIC_NAME;
use serde::{Deserialize, Serialize};

use super::{FIRST_AFTER_ROLLBACK, Source};

/// With a large shape, one in this many series is large. A run would take too long if all were.
const LARGE_EVERY: u32 = 16;
/// The number of metrics of a job whose targets explode.
const METRICS_OF_JOB: u32 = 20;

/// The form of the exploding series. All forms also have the number of the series as the value of a label.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Shape {
    /// The id is only in the value of a label.
    #[default]
    IdInValue,
    /// The id is in the name of a label.
    IdInLabelName,
    /// The id is in the name of the metric.
    IdInMetricName,
    /// Some series have a label of a kilobyte.
    LongValues,
    /// Some series have twenty labels with new values.
    ManyLabels,
    /// The id is in `job`, and these jobs have many metrics.
    IdInJob,
    /// The id is in `instance`, and the job has many metrics.
    IdInInstance,
    /// Native histograms explode beside the floats.
    Histograms,
}

impl Shape {
    /// The shapes that a source can send. A simulated scraper has too few targets for an id in `job` or `instance`.
    pub(super) fn all_of(source: Source) -> &'static [Self] {
        use Shape::{
            Histograms, IdInInstance, IdInJob, IdInLabelName, IdInMetricName, IdInValue, LongValues, ManyLabels,
        };
        match source {
            Source::Rules => &[IdInValue],
            Source::Scrapes => &[IdInValue, IdInLabelName, IdInMetricName, LongValues, ManyLabels],
            Source::Pushes => {
                &[IdInValue, IdInLabelName, IdInMetricName, LongValues, ManyLabels, IdInJob, IdInInstance, Histograms]
            }
        }
    }

    /// The name of a series, and the labels that this shape adds or replaces. The series after a rollback are ordinary ones.
    pub(super) fn labels(self, metric: &str, job: &str, number: u32) -> Vec<(String, String)> {
        let named = |name: String| (METRIC_NAME.to_owned(), name);
        let one_of_many = || named(format!("{metric}_{}", number % METRICS_OF_JOB));
        let target = number / METRICS_OF_JOB;
        let is_large = number.is_multiple_of(LARGE_EVERY);
        let own = match self {
            _ if number >= FIRST_AFTER_ROLLBACK => Vec::new(),
            Self::IdInMetricName => return vec![named(format!("{metric}_{number}"))],
            Self::IdInJob => return vec![one_of_many(), ("job".to_owned(), format!("{job}-{target}"))],
            Self::IdInInstance => return vec![one_of_many(), ("instance".to_owned(), format!("run-{target}"))],
            Self::IdInLabelName => vec![(format!("user_{number}"), "1".to_owned())],
            Self::LongValues if is_large => vec![("query".to_owned(), format!("{number:01000}"))],
            Self::ManyLabels if is_large => (0..20).map(|at| (format!("tag_{at}"), number.to_string())).collect(),
            Self::IdInValue | Self::LongValues | Self::ManyLabels | Self::Histograms => Vec::new(),
        };
        [named(metric.to_owned())].into_iter().chain(own).collect()
    }

    /// Whether the series with a number comes with a native histogram.
    pub(super) fn has_histogram(self, number: u32) -> bool {
        self == Self::Histograms && number < FIRST_AFTER_ROLLBACK && number.is_multiple_of(2 * LARGE_EVERY)
    }
}
