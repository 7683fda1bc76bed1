//! Formats and parses expressions without evaluating them.

mod syntax_tree;
mod texts;

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use promql::Expr;

use crate::answer::success;
use crate::app::App;
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::params::{FormParams, Params};
use crate::route::Route;
use syntax_tree::Node;

pub(crate) fn routes() -> Vec<Route> {
    let texts = Parameter::boolean("texts", "Whether to add the PromQL text of each node.").extension();
    vec![
        Route::public("/api/v1/format_query", "Format an expression.")
            .get_or_post(format)
            .origin(Origin::Prometheus)
            .parameters([Parameter::QUERY])
            .returns_json("The formatted expression."),
        Route::public("/api/v1/parse_query", "Parse an expression.")
            .get_or_post(parse_tree)
            .origin(Origin::Prometheus)
            .parameters([Parameter::QUERY, texts])
            .note("With `texts=true`, each node has its `text`. Selectors and subqueries also have `offsetText`, and `rangeText` if they have a range. Selectors have `seriesText` (the name and the matchers), `shiftText` (`@` and `offset`) and `position` (their first byte in `query`). The request is refused if the texts exceed 16 MiB.")
            .returns_json("The syntax tree."),
    ]
}

/// `/format_query`
async fn format(State(app): State<Arc<App>>, FormParams(params): FormParams) -> Result<Response, ApiError> {
    Ok(success(promql::prettify(&parse(&app, &params).await?)))
}

/// `/parse_query`
async fn parse_tree(State(app): State<Arc<App>>, FormParams(params): FormParams) -> Result<Response, ApiError> {
    let has_texts = params.is_set("texts")?;
    let expr = parse(&app, &params).await?;
    if has_texts && !texts::fit(&expr) {
        let limit = texts::MAX_BYTES >> 20;
        return Err(ApiError::parameter("texts", format!("the texts of the expression's parts exceed {limit} MiB")));
    }
    Ok(success(Node { expr: &expr, has_texts }))
}

async fn parse(app: &App, params: &Params) -> Result<Expr, ApiError> {
    app.parse_expression(params.first("query")).await.map_err(|error| ApiError::parameter("query", error))
}
