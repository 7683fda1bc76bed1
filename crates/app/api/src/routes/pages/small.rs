//! The small page for queries.

use axum::response::{Html, IntoResponse, Response};
use http::{Uri, header};

use super::redirect::redirect;
use crate::app::App;
use crate::route::Route;

/// The parts of the page.
pub(super) fn routes() -> [Route; 3] {
    let summary = "Get a file of the small page, which replaces the web pages in a build without them.";
    [
        Route::public("/page.css", summary).get(async || part("text/css", include_str!("page.css"))),
        Route::public("/page.js", summary).get(async || part("text/javascript", include_str!("page.js"))),
        Route::public("/rules.js", summary).get(async || part("text/javascript", include_str!("rules.js"))),
    ]
}

fn part(kind: &str, text: &'static str) -> Response {
    ([(header::CONTENT_TYPE, format!("{kind}; charset=utf-8"))], text).into_response()
}

/// The page. Links to pages of Prometheus lead to its sections.
pub(super) fn page(app: &App, uri: &Uri) -> Response {
    match uri.path().rsplit('/').next().unwrap_or_default() {
        "query" => Html(include_str!("page.html")).into_response(),
        name @ ("alerts" | "rules" | "targets") => redirect(app, &format!("query#{name}")),
        _ => redirect(app, "query"),
    }
}
