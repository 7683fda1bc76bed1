//! `/targets/relabel_steps`: applies the relabelling rules of a scrape pool to a label set, step by step.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use go_compat::quote;
use model::Labels;
use relabel::{Keep, RuleConfig, Step, steps};

use crate::answer::success;
use crate::app::App;
use crate::backend::{PoolSource, ScrapePool};
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;

/// `/targets/relabel_steps`
pub(super) async fn relabel_steps(
    State(app): State<Arc<App>>,
    caller: Caller,
    params: Params,
) -> Result<Response, ApiError> {
    let pool = params.first("scrapePool");
    let labels = params.first("labels");
    if pool.is_empty() {
        return Err(ApiError::bad_data("no scrapePool parameter provided"));
    }
    if labels.is_empty() {
        return Err(ApiError::bad_data("no labels parameter provided"));
    }
    let labels = read_labels(labels).map_err(|error| ApiError::bad_data(format!("error parsing labels: {error}")))?;
    let rules = find_pool(&app, &caller, &params, pool).await?.relabel_rules;
    Ok(success(Shown(steps(&rules, &labels))))
}

/// Reads a JSON object of strings. As in Go, `null` is an empty object, or an empty string.
fn read_labels(json: &str) -> Result<Labels, serde_json::Error> {
    let object: Option<BTreeMap<String, Option<String>>> = serde_json::from_str(json)?;
    let pairs = object.iter().flatten().map(|(name, value)| (name.as_str(), value.as_deref().unwrap_or_default()));
    Ok(Labels::from_pairs(pairs))
}

struct Shown<'a>(Vec<Step<'a>>);

impl ToJson for Shown<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("steps", &self.0));
    }
}

impl ToJson for Step<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("rule", self.rule.config());
            json.member("output", &self.labels);
            json.member("keep", self.keep == Keep::Yes);
        });
    }
}

impl ToJson for RuleConfig {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            if let Some(sources) = self.source_labels.as_ref().filter(|sources| !sources.is_empty()) {
                json.member("source_labels", sources);
            }
            json.member("separator", &self.separator);
            json.member("regex", self.regex.as_deref().unwrap_or(Self::DEFAULT_REGEX));
            if self.modulus != 0 {
                json.member("modulus", self.modulus);
            }
            if !self.target_label.is_empty() {
                json.member("target_label", &self.target_label);
            }
            json.member("replacement", &self.replacement);
            if let Some(action) = self.action {
                json.member("action", action.as_str());
            }
        });
    }
}

/// The configuration of a scrape pool, in the ring that the request names.
pub(super) async fn find_pool(app: &App, caller: &Caller, params: &Params, pool: &str) -> Result<ScrapePool, ApiError> {
    let source = params.all("ring").next().map_or(PoolSource::Any, PoolSource::Ring);
    let found = app.backend.scrape_pool(caller.limited_to(), pool, source).await?;
    found.ok_or_else(|| {
        ApiError::bad_data(format!("error retrieving scrape config: scrape pool {} not found", quote(pool)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_an_object_of_strings_or_null() {
        assert_eq!(read_labels("null").unwrap(), Labels::empty());
        let labels = read_labels(r#"{"a": "first", "b": null, "a": "last"}"#).unwrap();
        assert_eq!(labels, Labels::from_pairs([("a", "last"), ("b", "")]));
        for json in ["{", "[]", r#"{"a": 1}"#, "{} {}"] {
            assert!(read_labels(json).is_err(), "{json}");
        }
    }
}
