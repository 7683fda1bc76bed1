//! A range query has the sums of the samples that were acknowledged before it began. It may include those that were sent since.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::bail;
use engine::Value;

use crate::Oracle;
use crate::oracle::Moment;

/// A query that adds up the samples of a metric in a window. The oracle's values are positive integers, so its sums are exact.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sums {
    /// The number of the metric.
    pub(crate) series: u32,
    pub(crate) window_ms: i64,
    pub(crate) offset_ms: i64,
    /// Whether it adds up all targets, too.
    pub(crate) is_total: bool,
}

/// Values by the label `instance` and the time of the step.
type Points = BTreeMap<(String, i64), f64>;

impl Sums {
    /// Compares the answer to a query that began at `moment` with the oracle.
    ///
    /// # Errors
    /// The violation.
    pub(crate) fn check(
        self,
        oracle: &Oracle,
        moment: Moment,
        steps: impl Iterator<Item = i64> + Clone,
        answer: &Value,
    ) -> anyhow::Result<()> {
        let Value::Matrix(matrix) = answer else { bail!("{self} returns {answer:?}") };
        let mut found = Points::new();
        for series in matrix.iter() {
            for (time, value) in series.floats {
                if found.insert((series.labels.value("instance").to_owned(), time), value).is_some() {
                    bail!("{self} has two values for {} at {time}", series.labels);
                }
            }
        }
        let [least, most] = [oracle.acknowledged_at(moment), oracle.sent()].map(|it| self.evaluate(&it, steps.clone()));
        for point @ (instance, time) in least.keys().chain(found.keys()) {
            let [least, found, most] = [&least, &found, &most].map(|points| points.get(point));
            if !(least <= found && found <= most) {
                bail!(
                    "{self} is {found:?} for instance {instance:?} at {time}; acknowledged were {least:?}, sent {most:?}"
                );
            }
        }
        Ok(())
    }

    /// The result over the samples of these targets and ticks.
    fn evaluate(self, samples: &BTreeSet<(u32, i64)>, steps: impl Iterator<Item = i64>) -> Points {
        let mut points = Points::new();
        for time in steps {
            let end = time - self.offset_ms;
            for (target, tick) in samples.iter().filter(|(_, tick)| end - self.window_ms < *tick && *tick <= end) {
                let instance = if self.is_total { String::new() } else { target.to_string() };
                *points.entry((instance, time)).or_default() += Oracle::value((*target, self.series, *tick));
            }
        }
        points
    }
}

/// The query in PromQL.
impl fmt::Display for Sums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { series, window_ms, offset_ms, is_total } = *self;
        let offset = if offset_ms == 0 { String::new() } else { format!(" offset {offset_ms}ms") };
        let sums = format!("sum_over_time(m{series}[{window_ms}ms]{offset})");
        if is_total { write!(f, "sum({sums})") } else { f.write_str(&sums) }
    }
}
