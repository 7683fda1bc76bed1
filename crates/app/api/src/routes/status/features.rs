//! `/features`: the features of the server.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use engine::EngineOptions;
use promql::FUNCTIONS;

use crate::answer::success;
use crate::app::App;
use crate::backend::Features;
use crate::config::ApiConfig;
use crate::description::Origin;
use crate::json::{Json, ToJson};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::public("/api/v1/features", "List the features of the server.")
            .get(list)
            .origin(Origin::Prometheus)
            .returns_json("Whether each feature is enabled, by category."),
    ]
}

/// `/features`
async fn list(State(app): State<Arc<App>>) -> Response {
    let mut features = of_api(&app.config, app.engine.options());
    for (category, more) in app.backend.features() {
        features.entry(category).or_default().extend(more);
    }
    success(Shown(features))
}

/// The operators, aggregations and signs that are always enabled.
const OPERATORS: [&str; 36] = [
    "!=",
    "!~",
    "%",
    "*",
    "+",
    "-",
    "/",
    "<",
    "</",
    "<=",
    "==",
    "=~",
    ">",
    ">/",
    ">=",
    "@",
    "^",
    "and",
    "atan2",
    "avg",
    "bitand",
    "bitor",
    "bitxor",
    "bottomk",
    "count",
    "count_values",
    "group",
    "max",
    "min",
    "or",
    "quantile",
    "stddev",
    "stdvar",
    "sum",
    "topk",
    "unless",
];

fn of_api(config: &ApiConfig, options: &EngineOptions) -> Features {
    let features = options.features;
    let parse = features.parse;
    let operators = OPERATORS.into_iter().map(|operator| (operator, true));
    let experimental = ["limit_ratio", "limitk"].map(|operator| (operator, parse.experimental_functions));
    let functions =
        FUNCTIONS.iter().map(|function| (function.name, !function.is_experimental || parse.experimental_functions));
    let language = [
        ("anchored", true),
        ("at_modifier", true),
        ("bool", true),
        ("by", true),
        ("delayed_name_removal", features.delayed_name_removal),
        ("duration_expr", true),
        ("fill", parse.binop_fill_modifiers),
        ("fill_left", parse.binop_fill_modifiers),
        ("fill_right", parse.binop_fill_modifiers),
        ("group_left", true),
        ("group_right", true),
        ("ignoring", true),
        ("negative_offset", true),
        ("offset", true),
        ("on", true),
        ("per_query_lookback_delta", true),
        ("per_step_stats", config.per_step_stats),
        ("smoothed", true),
        ("subqueries", true),
        ("type_and_unit_labels", features.type_and_unit_labels),
        ("unquoted_utf8_names", true),
        ("without", true),
    ];
    let api = [
        ("admin", config.admin_is_enabled),
        ("exclude_alerts", true),
        ("label_values_match", true),
        ("lifecycle", config.lifecycle_is_enabled),
        ("openapi_3.1", true),
        ("openapi_3.2", true),
        ("otlp_write_receiver", config.otlp_is_enabled),
        ("query_cost", config.query_cost_is_enabled),
        ("query_stats", true),
        ("query_warnings", true),
        ("remote_write_receiver", config.remote_write_is_enabled),
        ("search", config.search_is_enabled),
        ("search_fuzz_alg_jarowinkler", true),
        ("search_fuzz_alg_subsequence", true),
        ("time_range_labels", true),
        ("time_range_series", true),
    ];
    BTreeMap::from([
        category("api", api),
        category("promql", language),
        category("promql_functions", functions),
        category("promql_operators", operators.chain(experimental)),
    ])
}

fn category(name: &str, features: impl IntoIterator<Item = (&'static str, bool)>) -> (String, BTreeMap<String, bool>) {
    (name.to_owned(), features.into_iter().map(|(name, is_on)| (name.to_owned(), is_on)).collect())
}

struct Shown(Features);

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        json.open_object();
        for (category, features) in &self.0 {
            json.key_text(category).open_object();
            for (name, is_on) in features {
                // Operators should be readable, so they are not escaped for HTML.
                is_on.write(json.plain_key(name));
            }
            json.close_object();
        }
        json.close_object();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_are_those_of_prometheus() {
        let Some(golden) = testkit::read_shared("conformance/http_api/features.json") else { return };
        let mut golden: Features = serde_json::from_str(&golden).unwrap();
        // The changes of 3.16 and 3.17.
        for (category, name, is_on) in [
            ("api", "query_cost", false),
            ("promql", "anchored", true),
            ("promql", "smoothed", true),
            ("promql", "unquoted_utf8_names", true),
            ("promql_functions", "integral", false),
            ("promql_operators", "bitand", true),
            ("promql_operators", "bitor", true),
            ("promql_operators", "bitxor", true),
        ] {
            golden.get_mut(category).unwrap().insert(name.to_owned(), is_on);
        }
        let ours = of_api(&ApiConfig::default(), &EngineOptions::default());
        for (category, features) in &ours {
            assert_eq!(features, &golden[category], "{category}");
        }
    }
}
