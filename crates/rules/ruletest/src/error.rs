//! Why a test can't be run.

use go_compat::quote;
use model::Labels;

use crate::input::MAX_POINTS;
use crate::storage::AppendError;
use crate::suite::MAX_EVALUATIONS;

/// Why a test or one of its checks can't be run to its end.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TestError {
    #[error("{0} evaluations are too many, at most {MAX_EVALUATIONS} are possible")]
    TooManyEvaluations(u128),
    #[error("an item under alert_rule_test misses required attribute alertname at eval_time {time}")]
    NoAlertName { time: String },
    #[error("input_series {number}, {series}: {source}")]
    Input { number: usize, series: String, source: Box<SeriesError> },
    #[error("labels {}: {source}", quote(.labels))]
    Expected { labels: String, source: Box<SeriesError> },
    #[error("{labels}: {source}")]
    InputRefused { labels: Labels, source: AppendError },
    #[error("{source}: another rule or an input series has samples of {labels} too")]
    ResultRefused { labels: Labels, source: AppendError },
    #[error("rule result is not a vector or scalar")]
    ResultType,
    #[error(transparent)]
    Rule(#[from] rules::RuleError),
}

/// Why an input series or an expected sample is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SeriesError {
    #[error(transparent)]
    Syntax(#[from] promql::ParseError),
    #[error("the series has more than {MAX_POINTS} points")]
    TooManyPoints,
    #[error("the histograms are incompatible")]
    IncompatibleHistograms,
    #[error("the labels are followed by a value")]
    ValueInLabels,
    #[error("a sample has either a value or a histogram")]
    ValueAndHistogram,
    #[error("expected a histogram, got {0}")]
    NoHistogram(String),
}
