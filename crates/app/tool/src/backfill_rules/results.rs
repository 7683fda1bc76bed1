//! The results of expressions over the past, from the HTTP API.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, bail};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, Value};
use rules::{Queries, QueryFailure};
use serde_json::Value as Json;
use template::Sample;

use crate::client::Client;

/// The results of one expression, by time in ms.
#[derive(Debug, Default)]
pub(super) struct Results(BTreeMap<i64, Vec<Sample>>);

impl Results {
    /// Asks for the results from `start_ms` to `end_ms`.
    pub(super) async fn load(
        client: &Client,
        expression: &str,
        start_ms: i64,
        end_ms: i64,
        step_ms: i64,
    ) -> Result<Self> {
        let [start, end, step] = [start_ms, end_ms, step_ms].map(seconds);
        let form = [("query", expression), ("start", &start), ("end", &end), ("step", &step)];
        let data = ask(client, "/api/v1/query_range", &form).await?;
        let mut results = Self::default();
        for series in data["result"].as_array().into_iter().flatten() {
            if series.get("histograms").is_some() {
                bail!("the result has native histograms, which can't be backfilled");
            }
            let labels = labels_of(&series["metric"])?;
            for sample in series["values"].as_array().into_iter().flatten() {
                let (time_ms, value) = sample_of(sample)?;
                let sample = Sample { labels: labels.clone(), value: Value::Float(value) };
                results.0.entry(time_ms).or_default().push(sample);
            }
        }
        Ok(results)
    }
}

impl Queries for Results {
    fn query<'a>(&'a self, _: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>> {
        let samples = self.0.get(&time_ms).cloned().unwrap_or_default();
        async { Ok(samples) }.boxed()
    }
}

/// The series that an expression returns at a time in ms.
pub(super) async fn instant(client: &Client, expression: &str, time_ms: i64) -> Result<Vec<Json>> {
    let mut data = ask(client, "/api/v1/query", &[("query", expression), ("time", &seconds(time_ms))]).await?;
    match data["result"].take() {
        Json::Array(series) => Ok(series),
        _ => Err(anyhow!("the server returned no list of series")),
    }
}

async fn ask(client: &Client, path: &str, form: &[(&str, &str)]) -> Result<Json> {
    let mut answer = client.post(path, form).await?;
    if answer["status"] == "success" {
        return Ok(answer["data"].take());
    }
    Err(anyhow!("{}", answer["error"].as_str().unwrap_or("the server gave no reason")))
}

fn seconds(ms: i64) -> String {
    format!("{}.{:03}", ms.div_euclid(1000), ms.rem_euclid(1000))
}

fn labels_of(metric: &Json) -> Result<Labels> {
    let pairs = metric.as_object().context("a series has no labels")?;
    let pairs = pairs.iter().map(|(name, value)| Some((name.as_str(), value.as_str()?)));
    let pairs: Option<Vec<(&str, &str)>> = pairs.collect();
    Ok(Labels::from_pairs(pairs.context("a label has no text")?))
}

fn sample_of(sample: &Json) -> Result<(i64, f64)> {
    let malformed = || format!("{sample} is no sample");
    let time = sample[0].as_f64().with_context(malformed)?;
    let value = sample[1].as_str().and_then(|text| text.parse().ok()).with_context(malformed)?;
    Ok(((time * 1000.0).round() as i64, value))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn samples_have_times_in_ms_and_special_values() {
        assert_eq!(sample_of(&json!([1_700_000_000.123, "1.5e3"])).unwrap(), (1_700_000_000_123, 1500.0));
        assert_eq!(sample_of(&json!([1, "+Inf"])).unwrap(), (1000, f64::INFINITY));
        assert!(sample_of(&json!([1, "NaN"])).unwrap().1.is_nan());
        assert_eq!(sample_of(&json!([1])).unwrap_err().to_string(), "[1] is no sample");
        assert_eq!([0, 1_700_000_000_005].map(seconds), ["0.000", "1700000000.005"]);
    }
}
