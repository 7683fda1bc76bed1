//! Measures what hourly aggregates cost at rest, and what approximate queries save and lose.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::data::{DAY_MS, DataSet};
use super::figures::{ALONE, Figures};
use super::requests::Span;
use crate::harness::{NO_RESULTS_CACHE, percentile};

impl Figures<'_> {
    /// Lets the cluster compute aggregates, measures, and removes them again.
    pub(super) async fn downsampled(&self, span: Span) -> anyhow::Result<()> {
        let run_bytes = |status: &Value| status["compaction"]["runBytes"].as_f64().unwrap_or_default();
        let status = || self.cluster.ingesters.client().cluster_status();
        let raw_bytes = run_bytes(&status().await?);
        let cpu_ms = self.cluster.ingesters.cpu_ms()?;
        self.cluster.store.set_delay(0);
        self.cluster.ctl(&["retention", "set", "1h: forever"]).await?;
        let is_idle = |status: &Value| ["queuedJobs", "runningJobs"].iter().all(|name| status["compaction"][name] == 0);
        self.cluster.wait_until("all days have aggregates", |it| run_bytes(it) > raw_bytes && is_idle(it)).await?;
        println!(
            "\nhourly aggregates add {:.1} % to the raw samples, and take {:.3} CPU s per million of these",
            100.0 * (run_bytes(&status().await?) / raw_bytes - 1.0),
            1000.0 * (self.cluster.ingesters.cpu_ms()? - cpu_ms) / self.loaded.past_samples as f64
        );
        if self.set == DataSet::Year {
            self.cluster.store.set_delay(self.bench.flags.delay_ms);
            self.approximate(span).await?;
        }
        self.cluster.ctl(&["retention", "unset"]).await
    }

    async fn approximate(&self, span: Span) -> anyhow::Result<()> {
        let title = "CPU ms, and errors in % of the exact graph's largest value";
        let table = self.table_with_peers(title, &["resolution=auto", "raw", "ratio", "median error", "largest error"]);
        let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE]).await?;
        // The first and the last step have a part of a window.
        let inner_ms = (self.loaded.start_ms + DAY_MS)..(self.loaded.end_ms - DAY_MS);
        for (name, path) in span.approximated() {
            let mut cpu_ms = Vec::new();
            let mut graphs = Vec::new();
            for path in ["raw", "auto"].map(|resolution| format!("{path}&resolution={resolution}")) {
                cpu_ms.push(self.cluster_cpu_ms(&querier, &path).await?);
                graphs.push(points(&querier.client.data(&path).await?).context("an answer is no matrix")?);
            }
            graphs[0].retain(|(_, time_ms), _| inner_ms.contains(time_ms));
            let largest = graphs[0].values().fold(0.0, |largest, value| value.abs().max(largest));
            let error = |(key, exact): (_, &f64)| (exact - graphs[1].get(key).unwrap_or(&0.0)).abs() / largest * 100.0;
            let mut errors: Vec<f64> = graphs[0].iter().map(error).collect();
            ensure!(!errors.is_empty(), "a graph is empty");
            let [median, largest] = [50, 100].map(|percent| percentile(&mut errors, percent));
            let own = [cpu_ms[1], cpu_ms[0], cpu_ms[1] / cpu_ms[0], median, largest].map(|value| format!("{value:.2}"));
            table.row(name, own.into_iter().chain(self.peer_cells(&path, cpu_ms[1]).await));
        }
        Ok(())
    }
}

/// The values of a graph, by their series and their times in ms.
fn points(answer: &Value) -> Option<BTreeMap<(String, i64), f64>> {
    let mut points = BTreeMap::new();
    for series in answer["result"].as_array()? {
        for point in series["values"].as_array()? {
            let time_ms = (point[0].as_f64()? * 1000.0) as i64;
            points.insert((series["metric"].to_string(), time_ms), point[1].as_str()?.parse().ok()?);
        }
    }
    Some(points)
}
