//! `/status/sums`: what would become of metrics and their rules if an entry summed some labels away.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::{METRIC_NAME, MatchOp, Matcher};
use promql::{Expr, ParseOptions};
use series_filter::{Doubt, Hazard, Operation, Summing, find_hazard};

use crate::answer::success_with;
use crate::app::App;
use crate::backend::{MetadataByMetric, RuleGroup, Scope};
use crate::caller::Caller;
use crate::description::Parameter;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::restriction::metadata::metadata_of;
use crate::restriction::rules::visible_groups;
use crate::route::Route;

/// The most metrics of one request. Each is compared with all rules.
const MAX_METRICS: usize = 100;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/sums", "Tell which rules a sum over some labels would change.")
            .get(sums)
            .parameters([
                Parameter::texts("metric", "The names of at most 100 metrics."),
                Parameter::texts("without", "The labels to sum away."),
            ])
            .returns_json(
                "For each metric, its operation or why an entry has to choose one, and the rules that are not safe.",
            ),
    ]
}

/// `/status/sums`
async fn sums(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let metrics = BTreeSet::from_iter(params.all("metric").map(str::to_owned));
    if metrics.len() > MAX_METRICS {
        return Err(ApiError::bad_data(format!("the parameter metric has more than {MAX_METRICS} values")));
    }
    let labels = BTreeSet::from_iter(params.all("without").map(str::to_owned));
    let metadata = metadata_of(&app, &caller, None).await?;
    let (groups, annotations) = visible_groups(&app, &caller, Scope::Cluster).await?;
    let judged = app.pool.run(move || judge(metrics, &labels, &metadata, &groups)).await;
    Ok(success_with(judged, &annotations))
}

struct JudgedMetric {
    name: String,
    operation: Result<Operation, Doubt>,
    unsafe_rules: Vec<UnsafeRule>,
}

struct UnsafeRule {
    name: String,
    hazard: Hazard,
}

fn judge(
    metrics: BTreeSet<String>,
    labels: &BTreeSet<String>,
    metadata: &MetadataByMetric,
    groups: &[RuleGroup],
) -> Vec<JudgedMetric> {
    // A rule that can't be parsed is not evaluated, so no sum changes it.
    let rules = groups.iter().flat_map(|group| &group.rules);
    let rules: Vec<(&str, Expr)> =
        rules.filter_map(|it| Some((&*it.name, promql::parse(&it.query, &ParseOptions::ALL).ok()?))).collect();
    let judge_metric = |name: String| {
        let types_of = |family: &str| metadata.get(family).into_iter().flatten().map(|it| it.metric_type).collect();
        let operation = Operation::of_all_targets(&name, false, types_of);
        let summing = operation.ok().map(|operation| Summing { labels: labels.clone(), operation });
        let sums_of = |matchers: &[Matcher]| Vec::from_iter(summing.iter().filter(|_| reads(matchers, &name)));
        let check = |(name, expr): &(&str, Expr)| {
            Some(UnsafeRule { hazard: find_hazard(expr, &sums_of)?, name: (*name).to_owned() })
        };
        JudgedMetric { operation, unsafe_rules: rules.iter().filter_map(check).collect(), name: name.clone() }
    };
    metrics.into_iter().map(judge_metric).collect()
}

fn reads(matchers: &[Matcher], metric: &str) -> bool {
    let of_name = || matchers.iter().filter(|it| it.name() == METRIC_NAME);
    of_name().all(|it| it.matches(metric)) && of_name().any(|it| matches!(it.op(), MatchOp::Equal | MatchOp::Regex))
}

impl ToJson for JudgedMetric {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("metric", &self.name);
            json.member("operation", self.operation.ok().map(Operation::as_str));
            json.member("doubt", self.operation.err().map(|doubt| doubt.to_string()));
            json.member("unsafeRules", &self.unsafe_rules);
        });
    }
}

impl ToJson for UnsafeRule {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("name", &self.name);
            json.member("reason", self.hazard.to_string());
        });
    }
}
