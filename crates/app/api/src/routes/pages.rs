//! The web pages: the application, or a small page for queries in builds without it.

mod assets;
pub(crate) mod links;
pub(super) mod login;
mod manual;
mod redirect;
pub(super) mod refusals;
mod small;

use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, Uri, header};

use self::redirect::redirect;
use crate::app::App;
use crate::description::Parameter;
use crate::influxql;
use crate::params::Params;
use crate::route::Route;

/// The paths of the application's pages.
const PAGES: [&str; 17] = [
    "query",
    "explore",
    "alerts",
    "silences",
    "rules",
    "sites",
    "targets",
    "service-discovery",
    "cardinality",
    "tsdb-status",
    "queries",
    "cluster",
    "alertmanager-discovery",
    "agent",
    "config",
    "flags",
    "status",
];

/// The routes of the pages and their parts.
pub(crate) fn routes() -> Vec<Route> {
    let pages = PAGES.iter().map(|name| Route::public(&format!("/{name}"), "Show a web page.").get(page));
    let icons = ["/favicon.ico", "/favicon.svg"].map(|path| Route::public(path, "Get the icon.").get(icon));
    let others = [
        Route::public("/", "Redirect to `/query`.").get(home),
        Route::public("/graph", "Redirect to `/query`, with the same parameters.").get(graph),
        Route::public("/docs/{*page}", "Show a page of the manual, such as a runbook.")
            .get(manual::page)
            .parameters([Parameter::in_path("page", "Its path, such as `runbooks/RingwoodDown.md`.")]),
        Route::public("/assets/{name}", "Get a file of the web pages.")
            .get(assets::asset)
            .parameters([Parameter::in_path("name", "The name of the file.")]),
    ];
    pages.chain(others).chain(icons).chain(small::routes()).map(Route::also_unready).collect()
}

async fn page(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    // Influx clients send their statements to the path of the query page, which has no parameter `q`.
    if app.config.influx_is_enabled && uri.path().ends_with("/query") {
        let params = Params::of_url(uri.query().unwrap_or_default());
        if !params.first("q").is_empty() {
            return influxql::answer_to(params.first("q"));
        }
    }
    match app.config.assets.iter().find(|asset| asset.path == "index.html") {
        Some(index) => index.answer(&headers),
        None => small::page(&app, &uri),
    }
}

async fn icon() -> Response {
    ([(header::CONTENT_TYPE, "image/svg+xml")], include_str!("pages/icon.svg")).into_response()
}

/// `/`: redirects to the first page, whose links are relative.
pub(crate) async fn home(State(app): State<Arc<App>>) -> Response {
    redirect(&app, "query")
}

/// `/graph`: redirects old links.
async fn graph(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response {
    redirect(&app, &format!("query?{}", query.unwrap_or_default()))
}
