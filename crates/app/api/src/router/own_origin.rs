//! Requests that change something.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::uri::Authority;
use http::{HeaderMap, StatusCode, Uri, header};

use crate::error::{failure, without_cors};

/// Rejects changes that a browser requests for a page of another origin, whichever origins may read. Other clients name no origin.
pub(crate) async fn own_origin(request: Request, next: Next) -> Response {
    if !request.method().is_safe() && is_foreign(request.headers(), request.uri()) {
        let refusal = failure(StatusCode::FORBIDDEN, "pages of other origins may not change anything");
        return without_cors(refusal).await.into_response();
    }
    next.run(request).await
}

fn is_foreign(headers: &HeaderMap, uri: &Uri) -> bool {
    // Browsers send it only to servers with HTTPS, and to localhost.
    if let Some(site) = headers.get("sec-fetch-site") {
        return site != "same-origin" && site != "none";
    }
    let Some(origin) = headers.get(header::ORIGIN) else { return false };
    let host = origin.to_str().ok().and_then(|origin| Some(origin.split_once("://")?.1.to_owned()));
    // Proxies may change the host, and name the original one.
    let named = ["host", "x-forwarded-host"].map(|name| headers.get(name).and_then(|value| value.to_str().ok()));
    let own = uri.authority().map(Authority::as_str).into_iter().chain(named.into_iter().flatten());
    !own.into_iter().any(|own| host.as_deref().is_some_and(|host| host.eq_ignore_ascii_case(own)))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn only_pages_of_other_origins_are_foreign() {
        for (headers, expected) in [
            (&[][..], false),
            (&[("origin", "http://a:9090")], false),
            (&[("origin", "http://A:9090")], false),
            (&[("origin", "http://b:9090")], true),
            (&[("origin", "null")], true),
            (&[("origin", "https://proxy"), ("x-forwarded-host", "proxy")], false),
            (&[("origin", "http://a:9090"), ("sec-fetch-site", "cross-site")], true),
            (&[("origin", "https://b"), ("sec-fetch-site", "same-origin")], false),
        ] {
            let mut request = Request::post("/-/reload").header("host", "a:9090");
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            let request = request.body(()).unwrap();
            assert_eq!(is_foreign(request.headers(), request.uri()), expected, "{headers:?}");
        }
    }
}
