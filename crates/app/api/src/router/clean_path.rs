//! Redirects to clean paths.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode, header};

use crate::serve::query_of;

/// Redirects to the canonical path, like Go's servers: without empty or dotted segments, which joined URLs often have,
/// and with a trailing slash after the API's root.
pub(crate) async fn clean_path(State(api_root): State<Arc<str>>, request: Request, next: Next) -> Response {
    let path = request.uri().path();
    let clean = if path == &*api_root { Some(format!("{path}/")) } else { cleaned(path) };
    let Some(clean) = clean else { return next.run(request).await };
    let query = query_of(request.uri(), request.extensions());
    let query = if query.is_empty() { String::new() } else { format!("?{query}") };
    // The characters of a URI are valid in a header, and include no quotes or brackets that need escaping in HTML.
    let location = [(header::LOCATION, clean.clone() + &query)];
    let status = StatusCode::TEMPORARY_REDIRECT;
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return (status, location).into_response();
    }
    let target = (clean + &query).replace('&', "&amp;").replace('\'', "&#39;");
    let page = format!("<a href=\"{target}\">Temporary Redirect</a>.\n\n");
    (status, location, [(header::CONTENT_TYPE, "text/html; charset=utf-8")], page).into_response()
}

/// The path without empty and dotted segments; `None` if it has none. A trailing slash is kept.
fn cleaned(path: &str) -> Option<String> {
    let is_odd = |part: &str| matches!(part, "" | "." | "..");
    let parts = path.strip_prefix('/')?;
    let (last, inner) = match parts.rsplit_once('/') {
        Some((inner, last)) => (last, Some(inner)),
        None => (parts, None),
    };
    let is_clean = !inner.is_some_and(|inner| inner.split('/').any(is_odd)) && !matches!(last, "." | "..");
    if is_clean {
        return None;
    }
    let mut clean: Vec<&str> = Vec::new();
    for part in parts.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                clean.pop();
            }
            part => clean.push(part),
        }
    }
    let end = if path.ends_with('/') && !clean.is_empty() { "/" } else { "" };
    Some(format!("/{}{end}", clean.join("/")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_and_dotted_segments_are_removed() {
        for path in ["/", "/a", "/a/", "/a/b", "/a/.b", "*", "/%2e%2e/"] {
            assert_eq!(cleaned(path), None, "{path}");
        }
        for (path, expected) in [
            ("//", "/"),
            ("//a", "/a"),
            ("/a//b", "/a/b"),
            ("/a//", "/a/"),
            ("/a/./b/", "/a/b/"),
            ("/a/../b", "/b"),
            ("/../..", "/"),
            ("/a/.", "/a"),
        ] {
            assert_eq!(cleaned(path).as_deref(), Some(expected), "{path}");
        }
    }
}
