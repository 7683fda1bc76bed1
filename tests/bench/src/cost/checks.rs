//! Checks that all systems have done the same work.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context;
use stdx::Clock;

use super::corpus::Rules;
use super::report::Report;
use super::systems::Systems;
use super::usage::Period;
use crate::harness::{Layout, System, escaped};

/// Systems scrape and evaluate at different moments of an interval, so their counts may differ by this share, or by one.
const TOLERANCE: f64 = 0.02;
/// The same for the results of rules in VictoriaMetrics, which computes `rate` and `increase` differently and drops NaN.
const METRICSQL_TOLERANCE: f64 = 0.2;
/// The time until the last samples of a period are readable. Remote write holds them back for up to five seconds.
const DELIVERY: Duration = Duration::from_secs(10);
/// vmalert evaluates rules this far in the past, and up to an interval more.
const VMALERT_DELAY_SECONDS: u64 = 30;

/// The outcome of all checks. A difference does not end the run, whose figures may explain it.
#[derive(Default)]
pub(super) struct Checks {
    pub(super) differences: Vec<String>,
}

impl Checks {
    /// Counts the successful scrapes of a period, and relates the traffic to their samples.
    pub(super) async fn scrapes(
        &mut self,
        period: &Period,
        systems: &Systems<'_>,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let Period { name, seconds, end_ms, .. } = *period;
        Clock::system().sleep(DELIVERY).await;
        let mut scrapes = Vec::new();
        let mut traffic = Vec::new();
        for (system, sent_bytes) in systems.all.iter().zip(&period.sent_bytes) {
            let sum = async |metric: &str| {
                system.client().number_at(&format!("sum(sum_over_time({metric}[{seconds}s]))"), end_ms).await
            };
            scrapes.push(sum("up").await?);
            let samples = sum("scrape_samples_post_metric_relabeling").await?;
            traffic.push(sent_bytes.map(|bytes| format!("{:.2}", bytes as f64 / samples)).unwrap_or_default());
        }
        if systems.flags.sent_bytes {
            report.plain(&format!("{name}, bytes sent per sample"), traffic);
        }
        self.compare(&format!("{name}, scrapes"), &scrapes, TOLERANCE, systems, report);
        Ok(())
    }

    /// Counts the alerts and the recorded series at the end of a period, and prints the rules for which they differ.
    pub(super) async fn rules(
        &mut self,
        rules: &Rules,
        period: &Period,
        systems: &Systems<'_>,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        for (name, label, selector) in
            [("alerts", "alertname", "ALERTS"), ("recorded series", "__name__", r#"{__name__=~".+:.+"}"#)]
        {
            let mut all = Vec::new();
            for system in &systems.all {
                let mut time = period.end_ms as u64 / 1000;
                if system.layout == Layout::Victoria {
                    time -= VMALERT_DELAY_SECONDS + systems.flags.workload.interval;
                }
                let mut counts = count_by(system, label, selector, time).await?;
                // Only some systems have evaluated these yet.
                for (rule, _) in rules.own_intervals.iter().filter(|(_, seconds)| *seconds > period.seconds) {
                    counts.remove(rule);
                }
                all.push(counts);
            }
            for rule in all.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
                let counts: Vec<_> = all.iter().map(|counts| counts.get(rule).copied().unwrap_or(0.0)).collect();
                if counts.iter().any(|count| *count != counts[0]) {
                    println!("{name} of {rule}: {counts:?}");
                }
            }
            let totals: Vec<f64> = all.iter().map(|counts| counts.values().sum()).collect();
            self.compare(name, &totals, METRICSQL_TOLERANCE, systems, report);
        }
        Ok(())
    }

    fn compare(
        &mut self,
        name: &str,
        counts: &[f64],
        victoria_tolerance: f64,
        systems: &Systems<'_>,
        report: &mut Report,
    ) {
        report.plain(name, counts);
        let others = counts.iter().zip(&systems.all).filter(|(_, system)| system.layout != Layout::Victoria);
        let others: Vec<f64> = others.map(|(count, _)| *count).collect();
        if !agree(&others, TOLERANCE) || !agree(counts, victoria_tolerance) {
            self.differences.push(format!("{name}: {counts:?}"));
        }
    }
}

fn agree(counts: &[f64], tolerance: f64) -> bool {
    let most = counts.iter().copied().fold(0.0, f64::max);
    counts.iter().all(|count| *count > 0.0 && most - count <= (tolerance * most).max(1.0))
}

/// The numbers of series by the values of a label, at a time in seconds.
async fn count_by(
    system: &System<'_>,
    label: &str,
    selector: &str,
    time: u64,
) -> anyhow::Result<BTreeMap<String, f64>> {
    let query = escaped(&format!("count by ({label}) ({selector})"));
    let data = system.client().data(&format!("/api/v1/query?query={query}&time={time}&nocache=1")).await?;
    let mut counts = BTreeMap::new();
    for series in data["result"].as_array().context("the result is no list")? {
        let fields = series["metric"][label].as_str().zip(series["value"][1].as_str());
        let (name, count) = fields.with_context(|| format!("read {series}"))?;
        counts.insert(name.to_owned(), count.parse()?);
    }
    Ok(counts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_must_be_close_and_above_zero() {
        assert!(agree(&[1000.0, 990.0], TOLERANCE));
        assert!(!agree(&[1000.0, 1000.0, 970.0], TOLERANCE));
        assert!(!agree(&[0.0, 0.0], TOLERANCE));
    }
}
