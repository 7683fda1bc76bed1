//! The web pages: the application, or a small page for queries in builds without it.

mod assets;
mod small;

use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use http::{HeaderMap, StatusCode, Uri, header};

use crate::app::App;
use crate::route::Route;
pub use assets::Asset;

/// The paths of the application's pages.
pub(crate) const PAGES: [&str; 16] = [
    "query",
    "explore",
    "alerts",
    "silences",
    "rules",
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
pub(crate) fn routes() -> impl Iterator<Item = Route> {
    let pages = PAGES.iter().map(|name| Route::public(&format!("/{name}"), get(page)));
    let others = [
        Route::public("/", get(home)),
        Route::public("/graph", get(graph)),
        Route::public("/assets/{name}", get(assets::asset)),
        Route::public("/favicon.ico", get(icon)),
        Route::public("/favicon.svg", get(icon)),
    ];
    pages.chain(others).chain(small::routes())
}

async fn page(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    // Influx clients send their statements to the path of the query page, which has no parameter `q`.
    if app.config.influx_is_enabled && uri.path().ends_with("/query") {
        let params = crate::params::Params::of_url(uri.query().unwrap_or_default());
        if !params.first("q").is_empty() {
            return crate::influx::answer_to(params.first("q"));
        }
    }
    match app.config.assets.iter().find(|asset| asset.path == "index.html") {
        Some(index) => index.answer(&headers),
        None => small::page(&app, &uri),
    }
}

async fn icon() -> Response {
    ([(header::CONTENT_TYPE, "image/svg+xml")], include_str!("page/icon.svg")).into_response()
}

/// `/`: redirects to the first page, whose links are relative.
pub(crate) async fn home(State(app): State<Arc<App>>) -> Response {
    redirect(&app, "query")
}

/// `/graph`: redirects old links.
async fn graph(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response {
    redirect(&app, &format!("query?{}", query.unwrap_or_default()))
}

fn redirect(app: &App, target: &str) -> Response {
    let prefix = app.config.public_prefix();
    let slash = if prefix.is_empty() { "" } else { "/" };
    let target = format!("{slash}{prefix}/{target}");
    let link = format!("<a href=\"{}\">Found</a>.\n\n", escape_html(&target));
    (StatusCode::FOUND, [(header::LOCATION, target)], Html(link)).into_response()
}

/// Escapes text for an HTML attribute.
fn escape_html(text: &str) -> String {
    let escape = |c| match c {
        '&' => "&amp;".to_owned(),
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        '"' => "&#34;".to_owned(),
        '\'' => "&#39;".to_owned(),
        other => other.to_string(),
    };
    text.chars().map(escape).collect()
}
