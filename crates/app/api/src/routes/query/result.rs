//! Query results as JSON.

use engine::{MatrixSeries, QueryResult, QueryTimes, Value, VectorSample};
use go_compat::format_float;
use model::Timestamp;
use series::Trace;

use super::cost::Comparison;
use crate::answer::Pieces;
use crate::evaluation::statistics::{Shown, write_reads, write_statistics};
use crate::json::{Json, ToJson};

/// The number of values written at a time.
const PIECE_VALUES: usize = 256;

/// A query result that is partly written.
pub(crate) struct QueryData {
    result: QueryResult,
    times: QueryTimes,
    shown: Shown,
    comparison: Option<Comparison>,
    trace: Trace,
    /// Whether the client takes columns.
    has_columns: bool,
    is_open: bool,
    /// The number of series written.
    series: usize,
    /// The next series of a matrix, and the number of its values written so far.
    current: Option<MatrixSeries>,
    values: usize,
    steps: StepTexts,
}

/// The timestamps of a range query's steps as JSON, which are formatted once for all series.
struct StepTexts {
    start_ms: i64,
    /// 0 if there is a single step.
    step_ms: i64,
    /// The number of steps of a range query.
    count: Option<usize>,
    texts: Vec<Option<Box<str>>>,
}

impl QueryData {
    pub(crate) fn new(
        result: QueryResult,
        times: QueryTimes,
        shown: Shown,
        comparison: Option<Comparison>,
        trace: Trace,
        has_columns: bool,
    ) -> Self {
        let steps = StepTexts::new(times);
        Self {
            result,
            times,
            shown,
            comparison,
            trace,
            has_columns,
            is_open: false,
            series: 0,
            current: None,
            values: 0,
            steps,
        }
    }

    /// Writes some values; returns whether there are more.
    fn write_values(&mut self, json: &mut Json) -> bool {
        let (at, _) = self.times.bounds();
        let at = Timestamp(at);
        match &self.result.value {
            Value::Scalar(value) => write_text_at(json, at, &format_float(*value)),
            Value::String(text) => write_text_at(json, at, text),
            Value::Vector(samples) => {
                let part = samples.iter().skip(self.series).take(PIECE_VALUES);
                let text = text_of(at.as_ms());
                self.series += part.map(|sample| write_sample(json, &text, sample)).count();
                return self.series < samples.len();
            }
            Value::Matrix(all) => {
                let Some(series) = self.current.take().or_else(|| all.get(self.series)) else { return false };
                self.values = match self.steps.count {
                    // Mostly empty columns would be larger than the pairs.
                    Some(steps)
                        if self.has_columns && series.histograms.is_empty() && series.floats.len() * 4 >= steps =>
                    {
                        write_column(json, &series, steps, &self.steps)
                    }
                    _ => write_series_part(json, &series, self.values, &mut self.steps),
                };
                if self.values == value_count(&series) {
                    json.close_object();
                    self.series += 1;
                    self.values = 0;
                } else {
                    self.current = Some(series);
                }
                return self.series < all.len();
            }
        }
        false
    }

    fn open(&self, json: &mut Json) {
        let (result_type, is_list) = match &self.result.value {
            Value::Scalar(_) => ("scalar", false),
            Value::String(_) => ("string", false),
            Value::Vector(_) => ("vector", true),
            Value::Matrix(_) => ("matrix", true),
        };
        json.open_object();
        json.member("resultType", result_type);
        json.key("result");
        if is_list {
            json.open_array();
        }
    }

    fn close(&self, json: &mut Json) {
        if matches!(self.result.value, Value::Vector(_) | Value::Matrix(_)) {
            json.close_array();
        }
        write_statistics(json, &self.result.statistics, self.trace.work(), self.shown);
        write_reads(json, &self.trace);
        if let Some(comparison) = &self.comparison {
            json.member("cost", comparison);
        }
        json.close_object();
    }
}

impl StepTexts {
    fn new(times: QueryTimes) -> Self {
        let (start_ms, end_ms) = times.bounds();
        let step_ms = times.step_ms();
        let count = end_ms.abs_diff(start_ms).checked_div(step_ms.unsigned_abs()).map(|last| last as usize + 1);
        Self { start_ms, step_ms, count, texts: Vec::new() }
    }

    fn write_sample(&mut self, json: &mut Json, time_ms: i64, value: f64) {
        let Some(step) = self.step_at(time_ms) else { return json.sample(&text_of(time_ms), value) };
        if step >= self.texts.len() {
            self.texts.resize(step + 1, None);
        }
        json.sample(self.texts[step].get_or_insert_with(|| text_of(time_ms)), value);
    }

    /// The step with this timestamp, if there is one. Raw samples have other timestamps.
    fn step_at(&self, time_ms: i64) -> Option<usize> {
        let since = time_ms.checked_sub(self.start_ms)?;
        let is_step = self.step_ms > 0 && since >= 0 && since % self.step_ms == 0;
        if is_step { usize::try_from(since / self.step_ms).ok() } else { None }
    }
}

/// A time in seconds as JSON: an integer, or with three decimals.
fn text_of(time_ms: i64) -> Box<str> {
    let mut json = Json::new();
    json.time(Timestamp(time_ms));
    String::from_utf8(json.into_bytes()).expect("digits are UTF-8").into()
}

impl Pieces for QueryData {
    fn write_next(&mut self, json: &mut Json) -> bool {
        if !std::mem::replace(&mut self.is_open, true) {
            self.open(json);
        }
        let is_left = self.write_values(json);
        if !is_left {
            self.close(json);
        }
        is_left
    }
}

fn write_text_at(json: &mut Json, at: Timestamp, text: &str) {
    json.open_array();
    json.short_time(at);
    json.text(text);
    json.close_array();
}

/// Writes a sample of a vector; its timestamp is already JSON.
fn write_sample(json: &mut Json, time: &str, sample: &VectorSample) {
    json.open_object();
    json.member("metric", &sample.labels);
    match &sample.value {
        model::Value::Float(value) => json.key("value").sample(time, *value),
        model::Value::Histogram(histogram) => write_histogram(json.key("histogram"), time, histogram.as_ref()),
    }
    json.close_object();
}

fn value_count(series: &MatrixSeries) -> usize {
    series.floats.len() + series.histograms.len()
}

/// Writes the next values of a series, of which `written` are already written, and returns the new number. The object
/// is left open.
fn write_series_part(json: &mut Json, series: &MatrixSeries, written: usize, steps: &mut StepTexts) -> usize {
    if written == 0 {
        json.open_object();
        json.member("metric", &series.labels);
    }
    let floats = series.floats.len();
    let count = value_count(series);
    let end = count.min(written + PIECE_VALUES);
    for at in written..end {
        if at == 0 && floats > 0 {
            json.key("values").open_array();
        }
        if at == floats {
            json.key("histograms").open_array();
        }
        match at.checked_sub(floats) {
            None => steps.write_sample(json, series.floats[at].0, series.floats[at].1),
            Some(at) => {
                let (time_ms, histogram) = &series.histograms[at];
                write_histogram(json, &text_of(*time_ms), histogram.as_ref());
            }
        }
        if at + 1 == floats || at + 1 == count {
            json.close_array();
        }
    }
    end
}

/// Writes all floats of a series as a number or `null` for each step, which browsers parse several times faster than pairs of time
/// and text. Returns the number of floats. The object is left open.
fn write_column(json: &mut Json, series: &MatrixSeries, count: usize, steps: &StepTexts) -> usize {
    json.open_object();
    json.member("metric", &series.labels);
    json.key("column").open_array();
    let mut floats = series.floats.iter().peekable();
    for step in 0..count {
        floats.next_if(|(time_ms, _)| steps.step_at(*time_ms) == Some(step)).map(|(_, value)| *value).write(json);
    }
    json.close_array();
    series.floats.len()
}

fn write_histogram(json: &mut Json, time: &str, histogram: &impl ToJson) {
    json.open_array();
    json.raw(time);
    histogram.write(json);
    json.close_array();
}
