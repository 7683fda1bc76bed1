//! Redirects of browsers to and from the OIDC provider.

use access::{Denial, Login, Redirect};
use axum::response::{AppendHeaders, IntoResponse, Response};
use http::request::Parts;
use http::{Method, StatusCode, header};

use crate::error::failure;
use crate::serve::query_of;

/// Whether a browser wants to show the response, so that it can follow a redirect to the provider.
pub(super) fn is_navigation(request: &Parts) -> bool {
    let accepted = request.headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    request.method == Method::GET
        && accepted.contains("text/html")
        && !request.headers.contains_key(header::AUTHORIZATION)
}

/// Sends a browser to the provider, from where it returns to the page of its request.
pub(super) async fn to_provider(login: &Login, request: &Parts) -> Response {
    let page = request.uri.path().trim_start_matches('/');
    redirect(match query_of(&request.uri, &request.extensions) {
        "" => login.begin(page).await,
        query => login.begin(&format!("{page}?{query}")).await,
    })
}

pub(crate) fn redirect(next: Result<Redirect, Denial>) -> Response {
    match next {
        Ok(Redirect { location, cookies: values }) => {
            let headers = [(header::LOCATION, location), (header::CACHE_CONTROL, "no-store".to_owned())];
            (StatusCode::FOUND, headers, cookies(values)).into_response()
        }
        Err(Denial::Unavailable(why)) => failure(StatusCode::SERVICE_UNAVAILABLE, &why),
        Err(denial) => failure(StatusCode::FORBIDDEN, &denial.to_string()),
    }
}

pub(crate) fn cookies(values: Vec<String>) -> AppendHeaders<Vec<(header::HeaderName, String)>> {
    AppendHeaders(values.into_iter().map(|value| (header::SET_COOKIE, value)).collect())
}
