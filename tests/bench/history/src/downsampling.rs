//! Measures what hourly aggregates cost at rest, and what approximate queries save and lose.

use std::collections::BTreeMap;

use anyhow::Context;
use serde_json::Value;

use crate::data::{DAY_MS, DataSet};
use crate::figures::{ALONE, Figures, NO_RESULTS_CACHE};
use crate::requests::Span;

impl Figures<'_> {
    /// Lets the cluster compute aggregates, measures, and removes them again.
    pub(crate) async fn downsampled(&self, span: Span) -> anyhow::Result<()> {
        let run_bytes = |status: &Value| status["compaction"]["runBytes"].as_f64().unwrap_or_default();
        let status = async || self.bench.get_json(&self.cluster.ingesters[0], "/api/v1/status/cluster").await;
        let raw_bytes = run_bytes(&status().await?["data"]);
        let cpu_ms = self.cluster.cpu_ms()?;
        self.cluster.store.set_delay(0);
        self.cluster.ctl(&["retention", "set", "1h: forever"]).await?;
        let is_idle = |status: &Value| ["queuedJobs", "runningJobs"].iter().all(|name| status["compaction"][name] == 0);
        self.cluster.wait_until("all days have aggregates", |it| run_bytes(it) > raw_bytes && is_idle(it)).await?;
        println!(
            "hourly aggregates add {:.1} % to the raw samples, and take {:.3} CPU s per million of these",
            100.0 * (run_bytes(&status().await?["data"]) / raw_bytes - 1.0),
            1000.0 * (self.cluster.cpu_ms()? - cpu_ms) / self.loaded.past_samples as f64
        );
        if self.set == DataSet::Year {
            self.cluster.store.set_delay(self.bench.flags.delay_ms);
            self.approximate(span).await?;
        }
        self.cluster.ctl(&["retention", "unset"]).await
    }

    async fn approximate(&self, span: Span) -> anyhow::Result<()> {
        println!(
            "CPU ms of all processes with resolution=auto, and its error as a share of the exact graph's largest value:"
        );
        let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE]).await?;
        // The first and the last step have a part of a window.
        let inner_ms = (self.loaded.start_ms + DAY_MS)..(self.loaded.end_ms - DAY_MS);
        for (name, path) in span.approximated() {
            let mut cpu_ms = Vec::new();
            let mut graphs = Vec::new();
            for path in ["raw", "auto"].map(|resolution| format!("{path}&resolution={resolution}")) {
                cpu_ms.push(self.repeated(&self.with_ingesters([&querier]), &path).await?.iter().sum::<f64>());
                graphs.push(points(&self.bench.get_json(&querier, &path).await?).context("an answer is no matrix")?);
            }
            graphs[0].retain(|(_, time_ms), _| inner_ms.contains(time_ms));
            let largest = graphs[0].values().fold(0.0, |largest, value| value.abs().max(largest));
            let error = |(key, exact): (_, &f64)| (exact - graphs[1].get(key).unwrap_or(&0.0)).abs() / largest * 100.0;
            let mut errors: Vec<f64> = graphs[0].iter().map(error).collect();
            errors.sort_by(f64::total_cmp);
            let median = errors.get(errors.len() / 2).context("a graph is empty")?;
            let most = errors[errors.len() - 1];
            print!("  {name}: {:.1}; raw {:.1}, ratio {:.2}", cpu_ms[1], cpu_ms[0], cpu_ms[1] / cpu_ms[0]);
            for peer in self.peers {
                match self.repeated(&[&peer.system], &path).await {
                    Ok(other) => print!("; {:?} {:.1}, ratio {:.2}", peer.kind, other[0], cpu_ms[1] / other[0]),
                    Err(error) => print!("; {:?} fails: {error}", peer.kind),
                }
            }
            println!("; median error {median:.2} %, largest {most:.2} %");
        }
        Ok(())
    }
}

/// The values of a graph, by their series and their times in ms.
fn points(answer: &Value) -> Option<BTreeMap<(String, i64), f64>> {
    let mut points = BTreeMap::new();
    for series in answer["data"]["result"].as_array()? {
        for point in series["values"].as_array()? {
            let time_ms = (point[0].as_f64()? * 1000.0) as i64;
            points.insert((series["metric"].to_string(), time_ms), point[1].as_str()?.parse().ok()?);
        }
    }
    Some(points)
}
