//! Range vector functions.

mod changes;
mod extended;
mod extended_histogram;
mod extrapolation;
mod frame;
mod histogram_over_time;
mod hourly;
mod integral;
pub(crate) mod interpolate;
mod last_two;
mod over_time;
mod rate;
mod rate_histogram;
mod regression;
mod window;

use promql::Span;
use promql::ast::Extension;
use series::{QueryError, Samples};

use crate::annotation::{AnnotationKind, Annotations};
use crate::identity::{Identity, TYPE_LABEL};
use crate::ledger::Record;
use crate::read::{ReadContext, Reference};
use crate::scalar::Scalar;
use crate::table::{NewRow, Row, Table};
pub(crate) use extended::with_edges;
pub(crate) use frame::Frames;
use hourly::HourlyCall;
use window::{Counters, Outcome, Window, for_each_window, over_windows};

/// A call of a range vector function.
#[derive(Clone, Debug)]
pub(crate) struct RangeCall {
    pub(crate) function: RangeFunction,
    pub(crate) reference: Reference,
    /// The length of the range in ms.
    pub(crate) range: i64,
    pub(crate) extension: Option<Extension>,
    /// How far beyond the range `anchored` and `smoothed` read, in ms.
    pub(crate) lookback: i64,
    /// The position that annotations refer to.
    pub(crate) span: Span,
    /// The position of the last argument, if it is not the range.
    pub(crate) scalar_span: Span,
    /// Whether start timestamps are used.
    pub(crate) use_start_times: bool,
    /// Whether the label `__type__` decides what is a counter, instead of the metric name.
    pub(crate) use_types: bool,
}

/// A range vector function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RangeFunction {
    AbsentOverTime,
    AvgOverTime,
    Changes,
    CountOverTime,
    Deriv,
    DoubleExponentialSmoothing,
    FirstOverTime,
    Idelta,
    Integral,
    Irate,
    LastOverTime,
    MadOverTime,
    MaxOverTime,
    MinOverTime,
    PredictLinear,
    PresentOverTime,
    QuantileOverTime,
    Rate(RateKind),
    Resets,
    StddevOverTime,
    StdvarOverTime,
    SumOverTime,
    TsOfFirstOverTime,
    TsOfLastOverTime,
    TsOfMaxOverTime,
    TsOfMinOverTime,
}

impl RangeFunction {
    pub(crate) fn find(name: &str) -> Option<Self> {
        Some(match name {
            "absent_over_time" => Self::AbsentOverTime,
            "avg_over_time" => Self::AvgOverTime,
            "changes" => Self::Changes,
            "count_over_time" => Self::CountOverTime,
            "delta" => Self::Rate(RateKind::Delta),
            "deriv" => Self::Deriv,
            "double_exponential_smoothing" => Self::DoubleExponentialSmoothing,
            "first_over_time" => Self::FirstOverTime,
            "idelta" => Self::Idelta,
            "increase" => Self::Rate(RateKind::Increase),
            "integral" => Self::Integral,
            "irate" => Self::Irate,
            "last_over_time" => Self::LastOverTime,
            "mad_over_time" => Self::MadOverTime,
            "max_over_time" => Self::MaxOverTime,
            "min_over_time" => Self::MinOverTime,
            "predict_linear" => Self::PredictLinear,
            "present_over_time" => Self::PresentOverTime,
            "quantile_over_time" => Self::QuantileOverTime,
            "rate" => Self::Rate(RateKind::PerSecond),
            "resets" => Self::Resets,
            "stddev_over_time" => Self::StddevOverTime,
            "stdvar_over_time" => Self::StdvarOverTime,
            "sum_over_time" => Self::SumOverTime,
            "ts_of_first_over_time" => Self::TsOfFirstOverTime,
            "ts_of_last_over_time" => Self::TsOfLastOverTime,
            "ts_of_max_over_time" => Self::TsOfMaxOverTime,
            "ts_of_min_over_time" => Self::TsOfMinOverTime,
            _ => return None,
        })
    }

    /// Whether the result keeps the metric name.
    pub(crate) fn keeps_name(self) -> bool {
        matches!(self, Self::FirstOverTime | Self::LastOverTime)
    }

    /// Whether the function supports this range modifier.
    pub(crate) fn allows(self, extension: Extension) -> bool {
        match self {
            Self::Rate(_) => true,
            Self::Resets | Self::Changes => extension == Extension::Anchored,
            _ => false,
        }
    }

    /// The kind of rate, for rate functions.
    fn rate_kind(self) -> Option<RateKind> {
        match self {
            Self::Rate(kind) => Some(kind),
            _ => None,
        }
    }

    /// Whether the function uses start timestamps.
    pub(crate) fn uses_start_times(self) -> bool {
        matches!(self, Self::Irate | Self::Resets) || self.rate_kind().is_some_and(RateKind::is_counter)
    }
}

/// The kinds of rates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RateKind {
    /// Of a counter, per second.
    PerSecond,
    /// Of a counter, over the range.
    Increase,
    /// Of a gauge, over the range.
    Delta,
}

impl RateKind {
    fn is_counter(self) -> bool {
        self != Self::Delta
    }
}

/// Collects the annotations of a series.
struct SeriesAnnotations<'a> {
    inner: &'a mut Annotations,
    span: Span,
    metric: &'a str,
}

impl SeriesAnnotations<'_> {
    /// Adds an annotation that names the metric.
    fn add(&mut self, annotation: AnnotationKind) {
        self.inner.add(self.span, annotation, self.metric);
    }

    /// Adds an annotation without a metric name.
    fn add_unnamed(&mut self, annotation: AnnotationKind) {
        self.inner.add(self.span, annotation, "");
    }
}

impl RangeCall {
    /// The lookback delta if the condition holds, otherwise 0.
    pub(crate) fn lookback_if(&self, condition: bool) -> i64 {
        if condition { self.lookback } else { 0 }
    }

    /// The samples of a window, which excludes its start and includes its end.
    fn window(&self, step_time: i64) -> (i64, i64) {
        let end = self.reference.time(step_time);
        let start = end.saturating_sub(self.range);
        let before = self.lookback_if(self.extension.is_some());
        let after = self.lookback_if(self.extension == Some(Extension::Smoothed));
        (start.saturating_sub(before), end.saturating_add(after))
    }

    /// The range in seconds, computed with the same rounding as in Go.
    fn range_seconds(&self) -> f64 {
        (self.range / 1000) as f64 + (self.range % 1000 * 1_000_000) as f64 / 1e9
    }

    /// Applies the function to a series and adds the result to a table. Samples from storage are counted as read.
    ///
    /// # Errors
    /// If an argument is invalid.
    pub(crate) fn read(
        &self,
        mut id: Identity,
        samples: &Samples,
        context: ReadContext<'_>,
        frames: &mut Frames,
        table: &mut Table,
        record: &mut Record,
    ) -> Result<(), QueryError> {
        let grid = context.grid;
        let mut row = table.start_row(grid.len());
        let Record { memory_use, alike, transient, reads, annotations, .. } = record;
        let counters = Counters { memory_use, alike, transient, reads: context.is_storage.then_some(reads) };
        let annotations = SeriesAnnotations { inner: annotations, span: self.span, metric: id.metric() };
        let evaluated = self.evaluate(samples, context, frames, counters, annotations, &mut row);
        if let Err(error) = evaluated {
            row.abandon();
            return Err(error);
        }
        if self.function.rate_kind().is_some_and(RateKind::is_counter) {
            self.annotate_no_counter(row.as_row(&id), &mut record.annotations);
        }
        if !self.function.keeps_name() {
            id.drop_name(context.naming);
        }
        row.finish(id);
        Ok(())
    }

    /// Annotates a rate of a metric that might not be a counter.
    fn annotate_no_counter(&self, row: Row<'_>, annotations: &mut Annotations) {
        const SUFFIXES: [&str; 4] = ["_total", "_sum", "_count", "_bucket"];
        let metric = row.id.metric();
        let annotation = if self.use_types {
            let kind = row.id.value(TYPE_LABEL);
            (!matches!(kind, "counter" | "histogram")).then(|| AnnotationKind::MaybeNoCounterType(kind.to_owned()))
        } else {
            (!SUFFIXES.iter().any(|suffix| metric.ends_with(suffix))).then_some(AnnotationKind::MaybeNoCounter)
        };
        if let Some(annotation) = annotation.filter(|_| !metric.is_empty())
            && row.present_floats().next().is_some()
        {
            annotations.add(self.span, annotation, metric);
        }
    }

    fn evaluate(
        &self,
        samples: &Samples,
        context: ReadContext<'_>,
        frames: &mut Frames,
        counters: Counters<'_>,
        mut annotations: SeriesAnnotations<'_>,
        row: &mut NewRow<'_>,
    ) -> Result<(), QueryError> {
        use RangeFunction as F;
        let args = context.args;
        let arg = |at: usize, window: &Window<'_>| args.get(at).map_or(f64::NAN, |arg: &Scalar| arg.at(window.step));
        // One loop per function, so that the inner loops do not branch on the function.
        macro_rules! each {
            (|$window:ident| $outcome:expr) => {
                for_each_window(self, samples, context.grid, frames, counters, row, |$window| Ok($outcome))
            };
        }
        if let Some(hours) = context.hours {
            let rate = self.function.rate_kind().map(|kind| rate::Rate::new(self, kind, samples));
            let mut hourly = HourlyCall { call: self, hours, rate, is_approximate: context.is_approximate };
            let reading = hourly.reading_call();
            return for_each_window(&reading, samples, context.grid, frames, counters, row, |window| {
                Ok(hourly.of(&window, &mut annotations))
            });
        }
        match self.function {
            F::Rate(kind) if self.extension.is_some() => {
                each!(|window| extended::rate(self, kind, &window, &mut annotations))
            }
            F::Rate(kind) => {
                let mut rate = rate::Rate::new(self, kind, samples);
                if !rate.is_plain(samples) {
                    return each!(|window| rate.of(&window, &mut annotations));
                }
                over_windows(self, samples, context.grid, frames, counters, |windows| {
                    Ok(rate.write_plain(windows.floats, &samples.floats, row.floats()))
                })
            }
            F::Irate => each!(|window| last_two::change(self, true, &window, &mut annotations)),
            F::Idelta => each!(|window| last_two::change(self, false, &window, &mut annotations)),
            F::Integral => {
                let number = |window: &Window<'_>| args.first().map(|arg| arg.at(window.step));
                each!(|window| integral::integral(&window, number(&window), self.scalar_span, &mut annotations))
            }
            F::Resets => each!(|window| changes::resets(self, &window)),
            F::Changes => each!(|window| changes::changes(self, &window)),
            F::Deriv => each!(|window| regression::deriv(&window, &mut annotations)),
            F::PredictLinear => each!(|window| regression::predict_linear(&window, arg(0, &window), &mut annotations)),
            F::DoubleExponentialSmoothing => {
                for_each_window(self, samples, context.grid, frames, counters, row, |window| {
                    regression::smooth(&window, arg(0, &window), arg(1, &window), &mut annotations)
                })
            }
            F::AbsentOverTime | F::PresentOverTime => each!(|_window| Outcome::Float(1.0)),
            F::CountOverTime => {
                each!(|window| Outcome::Float((window.floats.len() + window.histograms.len()) as f64))
            }
            F::FirstOverTime => each!(|window| over_time::first(&window)),
            F::LastOverTime => each!(|window| over_time::last(&window)),
            F::TsOfFirstOverTime => each!(|window| over_time::first_time(&window)),
            F::TsOfLastOverTime => each!(|window| over_time::last_time(&window)),
            F::SumOverTime | F::AvgOverTime if samples.histograms.is_empty() => {
                let is_mean = self.function == F::AvgOverTime;
                over_windows(self, samples, context.grid, frames, counters, |windows| {
                    Ok(over_time::write_sums(windows.floats, &samples.floats, is_mean, row))
                })
            }
            F::SumOverTime => each!(|window| over_time::sum(&window, &mut annotations)),
            F::AvgOverTime => each!(|window| over_time::avg(&window, &mut annotations)),
            F::MaxOverTime => {
                let mut extreme = over_time::Extreme::<true>::default();
                each!(|window| extreme.of(samples, &window, &mut annotations))
            }
            F::MinOverTime => {
                let mut extreme = over_time::Extreme::<false>::default();
                each!(|window| extreme.of(samples, &window, &mut annotations))
            }
            F::TsOfMaxOverTime => each!(|window| over_time::extreme_time(&window, |a, b| a >= b, &mut annotations)),
            F::TsOfMinOverTime => each!(|window| over_time::extreme_time(&window, |a, b| a <= b, &mut annotations)),
            F::StdvarOverTime => each!(|window| over_time::variance(&window, |variance| variance, &mut annotations)),
            F::StddevOverTime => each!(|window| over_time::variance(&window, f64::sqrt, &mut annotations)),
            F::MadOverTime => each!(|window| over_time::mad(&window, &mut annotations)),
            F::QuantileOverTime => {
                each!(|window| over_time::quantile(&window, arg(0, &window), &mut annotations))
            }
        }
    }
}
