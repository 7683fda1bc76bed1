//! Summaries, which the client library lacks.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant};

/// The quantiles that Prometheus has in all its summaries.
const QUANTILES: [f64; 3] = [0.5, 0.9, 0.99];
/// How long an observation counts for the quantiles, as in Prometheus.
const MAX_AGE: Duration = Duration::from_secs(600);
/// How many observations of a series count for the quantiles at most. Ten of them are above the highest quantile.
const MAX_OBSERVATIONS: usize = 1000;

/// The sum, the count and the recent quantiles of durations, for each value of at most one label. Clones share them.
///
/// Quantiles of several processes can't be aggregated, so this is only for metrics that are summaries in Prometheus.
#[derive(Clone)]
pub struct Summary(Arc<Inner>);

struct Inner {
    name: String,
    help: &'static str,
    label: Option<&'static str>,
    clock: Clock,
    series: Mutex<BTreeMap<String, Observations>>,
}

#[derive(Default)]
struct Observations {
    sum: f64,
    count: u64,
    /// The last ones with their times, the oldest first.
    recent: VecDeque<(Instant, f64)>,
}

impl Summary {
    pub(crate) fn new(name: String, help: &'static str, label: Option<&'static str>, clock: Clock) -> Self {
        let without_label = label.is_none().then(|| (String::new(), Observations::default()));
        Self(Arc::new(Inner { name, help, label, clock, series: Mutex::new(without_label.into_iter().collect()) }))
    }

    /// Adds a duration to the series with a label value, which is empty if the summary has no label.
    pub fn observe(&self, label_value: &str, duration: Duration) {
        let now = self.0.clock.now();
        let seconds = duration.as_secs_f64();
        let mut all = self.0.series.lock();
        let series = match all.get_mut(label_value) {
            Some(series) => series,
            None => all.entry(label_value.to_owned()).or_default(),
        };
        series.sum += seconds;
        series.count += 1;
        if series.recent.len() == MAX_OBSERVATIONS {
            series.recent.pop_front();
        }
        series.recent.push_back((now, seconds));
    }

    /// Stops exposing the series with a label value.
    pub fn remove(&self, label_value: &str) {
        self.0.series.lock().remove(label_value);
    }

    /// Writes the family in the OpenMetrics text format.
    pub(crate) fn encode(&self, page: &mut String) -> fmt::Result {
        let Inner { name, help, label, clock, series } = &*self.0;
        writeln!(page, "# HELP {name} {help}.\n# TYPE {name} summary")?;
        let now = clock.now();
        for (value, Observations { sum, count, recent }) in series.lock().iter() {
            let value = value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
            let (labels, before_quantile) = match label {
                Some(label) => (format!("{{{label}=\"{value}\"}}"), format!("{label}=\"{value}\",")),
                None => Default::default(),
            };
            let recent = recent.iter().filter(|(time, _)| now.saturating_duration_since(*time) <= MAX_AGE);
            let mut sorted: Vec<f64> = recent.map(|(_, seconds)| *seconds).collect();
            sorted.sort_unstable_by(f64::total_cmp);
            for quantile in QUANTILES {
                let rank = (quantile * sorted.len() as f64).ceil() as usize;
                let seconds = rank.checked_sub(1).map_or(f64::NAN, |at| sorted[at]);
                writeln!(page, "{name}{{{before_quantile}quantile=\"{quantile}\"}} {seconds}")?;
            }
            writeln!(page, "{name}_sum{labels} {sum}\n{name}_count{labels} {count}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Summary({})", self.0.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(summary: &Summary) -> Vec<String> {
        let mut page = String::new();
        summary.encode(&mut page).unwrap();
        page.lines().skip(2).map(str::to_owned).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn quantiles_are_those_of_recent_observations() {
        let clock = Clock::system();
        let summary = Summary::new("s".to_owned(), "Help", Some("job"), clock.clone());
        for seconds in [9; 500].into_iter().chain((1..=1000).rev()) {
            summary.observe("a\"", Duration::from_secs(seconds));
        }
        let expected = [
            r#"s{job="a\"",quantile="0.5"} 500"#,
            r#"s{job="a\"",quantile="0.9"} 900"#,
            r#"s{job="a\"",quantile="0.99"} 990"#,
            r#"s_sum{job="a\""} 505000"#,
            r#"s_count{job="a\""} 1500"#,
        ];
        assert_eq!(samples(&summary), expected);
        clock.sleep(MAX_AGE * 2).await;
        assert_eq!(samples(&summary)[2..], [r#"s{job="a\"",quantile="0.99"} NaN"#, expected[3], expected[4]]);
        summary.remove("a\"");
        assert!(samples(&summary).is_empty());
    }

    #[test]
    fn a_summary_without_a_label_is_exposed_from_the_start() {
        let summary = Summary::new("s".to_owned(), "Help", None, Clock::system());
        assert_eq!(samples(&summary)[2..], [r#"s{quantile="0.99"} NaN"#, "s_sum 0", "s_count 0"]);
    }
}
