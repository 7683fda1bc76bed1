//! The manual, to which alerts and errors link.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{Html, IntoResponse, Response};

use crate::app::App;
use crate::error::not_found;

pub(super) async fn page(State(app): State<Arc<App>>, Path(path): Path<String>) -> Response {
    match app.config.manual.iter().find(|page| page.path == path) {
        Some(page) => Html([include_str!("manual.html"), page.html].concat()).into_response(),
        None => not_found().await,
    }
}
