//! Redirects between the web pages.

use axum::response::{Html, IntoResponse, Response};
use http::{StatusCode, header};

use crate::app::App;

pub(super) fn redirect(app: &App, target: &str) -> Response {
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
