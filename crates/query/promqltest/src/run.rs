//! Runs scripts.

use std::fmt;

use engine::{MatrixSeries, Value};
use model::{ClassicHistogramError, Labels};

use crate::native::native_histograms;
use crate::script::{CommandKind, Evaluation, Expected, Load, Times};
use crate::{Backend, BackendError, QueryOutput, Script, annotations, compare, rewrite};

/// The step of range queries that replace instant ones, in ms.
const STEP: i64 = 60_000;

/// The outcome of a script.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The number of queries with the expected result.
    pub passed: usize,
    /// Unexpected results and other errors.
    pub failures: Vec<Failure>,
}

/// A difference from the script's expectations.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The line of the command.
    pub line: usize,
    /// The query, possibly rewritten; empty for other commands.
    pub query: String,
    /// The expected and the actual result.
    pub message: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}: {}", self.line, self.query, self.message)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed", self.passed, self.failures.len())
    }
}

/// Why a command has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    #[error(transparent)]
    Backend(BackendError),
    #[error("{labels} at {time_ms} ms: {source}")]
    Histogram { labels: Labels, time_ms: i64, source: ClassicHistogramError },
    #[error("failed: {0}")]
    Query(#[source] BackendError),
    #[error("a range query must return series")]
    NoSeries,
    /// The result has this difference from the expected one.
    #[error("{0}")]
    Mismatch(String),
}

/// A [`Failure`] whose line the caller knows.
struct Failed {
    query: String,
    error: Box<CommandError>,
}

impl CommandError {
    fn of(self, query: String) -> Failed {
        Failed { query, error: Box::new(self) }
    }
}

impl Script {
    /// Runs the script. Continues after failures.
    pub async fn run(&self, backend: &mut dyn Backend) -> Report {
        let mut report = Report::default();
        for command in &self.commands {
            let outcome = match &command.kind {
                CommandKind::Clear => {
                    backend.clear().await.map_err(|error| CommandError::Backend(error).of(String::new()))
                }
                CommandKind::Load(load) => run_load(load, backend).await.map_err(|error| error.of(String::new())),
                CommandKind::Evaluate(evaluation) => {
                    let outcome = run_evaluation(evaluation, backend).await;
                    report.passed += usize::from(outcome.is_ok());
                    outcome
                }
            };
            if let Err(Failed { query, error }) = outcome {
                report.failures.push(Failure { line: command.line, query, message: error.to_string() });
            }
        }
        report
    }
}

async fn run_load(load: &Load, backend: &mut dyn Backend) -> Result<(), CommandError> {
    let mut series = load.series.clone();
    if load.with_native {
        series.extend(native_histograms(&load.series)?);
    }
    backend.load(series).await.map_err(CommandError::Backend)
}

async fn run_evaluation(evaluation: &Evaluation, backend: &dyn Backend) -> Result<(), Failed> {
    let query = &evaluation.query;
    match evaluation.times {
        Times::Range { start, end, step } => {
            let answer = backend.range(query, start, end, step).await;
            check_range(evaluation, answer, start, step).map_err(|error| error.of(query.clone()))
        }
        Times::Instant(at) => {
            run_instant(evaluation, query, at, backend).await?;
            let Some(fixed) = rewrite::fixed_to(query, at) else { return Ok(()) };
            let times = if at == 0 { vec![-1000, 0, 1000] } else { vec![-10 * at, 0, at / 5, at, 10 * at] };
            for time in times {
                run_instant(evaluation, &fixed, time, backend).await?;
            }
            Ok(())
        }
    }
}

/// Runs a query at a time, and as a range query around it.
async fn run_instant(evaluation: &Evaluation, query: &str, at: i64, backend: &dyn Backend) -> Result<(), Failed> {
    let expectation = &evaluation.expectation;
    let answer = backend.instant(query, at).await;
    check_instant(evaluation, answer).map_err(|error| error.of(format!("{query} at {at} ms")))?;
    let is_instant_only = rewrite::reads_bounds(query)
        || expectation.range_vector.is_some()
        || matches!(expectation.result, Expected::String(_))
        || expectation.failure.is_some()
        || expectation.is_ordered;
    if is_instant_only {
        return Ok(());
    }
    let answer = backend.range(query, at - STEP, at + STEP, STEP).await;
    check_middle(evaluation, answer, at).map_err(|error| error.of(format!("{query} around {at} ms")))
}

/// Checks an expected failure. Returns the answer if the query should succeed, and `None` if it failed as expected.
fn check_failure(
    evaluation: &Evaluation,
    answer: Result<QueryOutput, BackendError>,
) -> Result<Option<QueryOutput>, CommandError> {
    match (&evaluation.expectation.failure, answer) {
        (None, Ok(answer)) => Ok(Some(answer)),
        (None, Err(error)) => Err(CommandError::Query(error)),
        (Some(_), Ok(answer)) => Err(CommandError::Mismatch(format!("expected a failure, got {:?}", answer.value))),
        (Some(Some(pattern)), Err(error)) if !pattern.matches(&error.to_string()) => Err(CommandError::Mismatch(
            format!("expected the failure {:?}, got {:?}", pattern.as_str(), error.to_string()),
        )),
        (Some(_), Err(_)) => Ok(None),
    }
}

fn check_instant(evaluation: &Evaluation, answer: Result<QueryOutput, BackendError>) -> Result<(), CommandError> {
    let Some(answer) = check_failure(evaluation, answer)? else { return Ok(()) };
    let expectation = &evaluation.expectation;
    let mismatch = match (&expectation.result, expectation.range_vector) {
        (Expected::Series(series), Some((start, step))) => compare::matrix_mismatch(series, &answer.value, start, step),
        (expected, _) => compare::instant_mismatch(expected, &answer.value, expectation.is_ordered),
    };
    refuse(annotations::mismatch(expectation, &answer.annotations).or(mismatch))
}

fn check_range(
    evaluation: &Evaluation,
    answer: Result<QueryOutput, BackendError>,
    start: i64,
    step: i64,
) -> Result<(), CommandError> {
    let Some(answer) = check_failure(evaluation, answer)? else { return Ok(()) };
    let expectation = &evaluation.expectation;
    let Expected::Series(series) = &expectation.result else {
        return Err(CommandError::NoSeries);
    };
    let mismatch = compare::matrix_mismatch(series, &answer.value, start, step);
    refuse(annotations::mismatch(expectation, &answer.annotations).or(mismatch))
}

/// Compares the middle step of a range query with the expected result of an instant query.
fn check_middle(
    evaluation: &Evaluation,
    answer: Result<QueryOutput, BackendError>,
    at: i64,
) -> Result<(), CommandError> {
    let answer = answer.map_err(CommandError::Query)?;
    let Value::Matrix(matrix) = &answer.value else {
        return Err(CommandError::Mismatch(format!("expected a matrix, got {:?}", answer.value)));
    };
    let matrix: Vec<MatrixSeries> = matrix.iter().collect();
    let vector = compare::vector_at(&matrix, at);
    let value = match (&evaluation.expectation.result, vector.as_slice()) {
        (Expected::Scalar(_), [only]) => match only.value {
            model::Value::Float(value) => Value::Scalar(value),
            model::Value::Histogram(_) => Value::Vector(vector),
        },
        _ => Value::Vector(vector),
    };
    let mismatch = compare::instant_mismatch(&evaluation.expectation.result, &value, false);
    refuse(compare::order_mismatch(&matrix).or(mismatch))
}

fn refuse(mismatch: Option<String>) -> Result<(), CommandError> {
    match mismatch {
        None => Ok(()),
        Some(difference) => Err(CommandError::Mismatch(difference)),
    }
}
