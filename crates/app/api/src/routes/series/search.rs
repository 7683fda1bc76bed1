//! `/search/*`: searches names and values for autocompletion. Requires the feature flag `search-api`.

mod filter;
mod hits;
mod jaro_winkler;
mod lines;
mod metadata;
mod request;
mod subsequence;

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::future::BoxFuture;
use model::METRIC_NAME;
use series::{LabelQuery, QueryError, Queryable, Texts};

use super::labels::find_texts;
use crate::app::App;
use crate::app::gate::Turn;
use crate::backend::MetadataByMetric;
use crate::caller::Caller;
use crate::description::{Origin, Parameter};
use crate::error::{ApiError, ErrorKind};
use crate::params::Params;
use crate::restriction::metadata::metadata_of;
use crate::route::Route;
use hits::{Hits, find_hits};
use lines::respond;
use request::SearchRequest;

pub(crate) fn routes() -> Vec<Route> {
    let metadata = Parameter::boolean("include_metadata", "Whether to include the type and help of the metrics.");
    let label = Parameter::text("label", "The label.").required();
    let shared = [
        Parameter::MATCH,
        Parameter::texts("search[]", "Search terms, at least one of which must match."),
        Parameter::integer("fuzz_threshold", "The minimum similarity, from 0 to 100."),
        Parameter::text("fuzz_alg", "The similarity algorithm: subsequence or jarowinkler."),
        Parameter::boolean("case_sensitive", "Whether the search is case sensitive."),
        Parameter::text("sort_by", "The sort key: alpha or score."),
        Parameter::text("sort_dir", "The sort direction: asc or dsc."),
        Parameter::boolean("include_score", "Whether to include the scores."),
        Parameter::START,
        Parameter::END,
        Parameter::LIMIT,
        Parameter::integer("batch_size", "The number of results per line, at most 1000."),
    ];
    let lines = "Lines with batches of results, followed by a line with the status of the search.";
    let search = |path, summary| {
        Route::of_tenant(path, summary)
            .applying_matchers()
            .origin(Origin::Prometheus)
            .refused_without("--enable-feature=search-api")
            .returns("application/x-ndjson", lines)
    };
    vec![
        search("/api/v1/search/metric_names", "Search metric names, if the server has this enabled.")
            .get_or_post(metric_names)
            .parameters([metadata])
            .parameters(shared),
        search("/api/v1/search/label_names", "Search label names, if the server has this enabled.")
            .get_or_post(label_names)
            .parameters(shared),
        search("/api/v1/search/label_values", "Search label values, if the server has this enabled.")
            .get_or_post(label_values)
            .parameters([label])
            .parameters(shared),
    ]
}

/// `/search/metric_names`
async fn metric_names(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let (request, turn) = begin(&app, &caller, &params, "metric_names").await?;
    let has_metadata = request::flag(&params, "include_metadata", false)?;
    let hits = search(&app, &caller, &request, turn, |storage, query| storage.label_values(METRIC_NAME, query)).await?;
    let metadata = if has_metadata && !hits.is_empty() {
        metadata_of(&app, &caller, None).await?
    } else {
        MetadataByMetric::new()
    };
    Ok(respond("name", hits, &request, metadata))
}

/// `/search/label_names`
async fn label_names(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let (request, turn) = begin(&app, &caller, &params, "label_names").await?;
    let hits = search(&app, &caller, &request, turn, |storage, query| storage.label_names(query)).await?;
    Ok(respond("name", hits, &request, MetadataByMetric::new()))
}

/// `/search/label_values`
async fn label_values(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let (request, turn) = begin(&app, &caller, &params, "label_values").await?;
    let label = params.first("label");
    if label.is_empty() {
        return Err(ApiError::bad_data("missing required parameter \"label\""));
    }
    let hits = search(&app, &caller, &request, turn, |storage, query| storage.label_values(label, query)).await?;
    Ok(respond("value", hits, &request, MetadataByMetric::new()))
}

/// Waits in the queue and parses the request, if searching is enabled.
async fn begin(app: &App, caller: &Caller, params: &Params, endpoint: &str) -> Result<(SearchRequest, Turn), ApiError> {
    if !app.config.search_is_enabled {
        return Err(ApiError::new(ErrorKind::Unavailable, "search API disabled"));
    }
    params.check()?;
    let turn = caller.turn(app).await?;
    Ok((SearchRequest::read(app, params, endpoint).await?, turn))
}

async fn search<F>(app: &App, caller: &Caller, request: &SearchRequest, turn: Turn, ask: F) -> Result<Hits, QueryError>
where
    F: for<'a> Fn(&'a dyn Queryable, LabelQuery) -> BoxFuture<'a, Result<Texts, QueryError>>,
{
    let storage = caller.storage(app);
    // Sorting requires all hits, unless there is no search term.
    let limit =
        if request.filter.is_none() && !request.order.is_backwards() { request.limit.saturating_add(1) } else { 0 };
    let budget = caller.budget_with_warnings(app, &turn);
    app.in_time(async {
        let (found, _charge) =
            find_texts(&*storage, request.selectors.clone(), request.range, limit, &budget, ask).await?;
        Ok(Hits {
            warnings: app.backend.storage_warnings(budget.trace()),
            ..find_hits(&app.pool, &found, request).await
        })
    })
    .await
}
