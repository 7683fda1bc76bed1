//! Redirects: the request that follows, and the headers that it may contain.

use http::header::{
    AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, LOCATION, PROXY_AUTHENTICATE,
    PROXY_AUTHORIZATION, WWW_AUTHENTICATE,
};
use http::{HeaderMap, HeaderName, Method, Response, StatusCode, Uri};
use percent_encoding::{CONTROLS, percent_encode};
use url::Url;

use crate::error::HttpError;
use crate::request::Request;

/// The maximum number of requests in a chain of redirects, as in Go.
pub(crate) const MAX_REQUESTS: usize = 10;

/// Replaces the authority while a relative URL is resolved.
const STAND_IN: &str = "base.invalid";

/// Headers that contain credentials or request them: they are not sent to another host.
const CREDENTIALS: [HeaderName; 6] = [
    AUTHORIZATION,
    WWW_AUTHENTICATE,
    COOKIE,
    HeaderName::from_static("cookie2"),
    PROXY_AUTHORIZATION,
    PROXY_AUTHENTICATE,
];

/// The `Location` that a response redirects to, if it does.
pub(crate) fn location<B>(response: &Response<B>) -> Option<String> {
    let is_redirect = matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308);
    let location = response.headers().get(LOCATION).filter(|location| is_redirect && !location.is_empty())?;
    // Some servers write paths in UTF-8 or with blanks, which a URL cannot hold.
    Some(percent_encode(location.as_bytes(), CONTROLS).to_string())
}

/// Turns a request into the one that follows a redirect of this status to `location`, as Go does it: methods other than GET and
/// HEAD are kept only for some statuses.
pub(crate) fn follow(request: &mut Request, status: StatusCode, location: &str) -> Result<(), HttpError> {
    request.uri = resolve(&request.uri, location)?;
    let keeps_method = matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    if !keeps_method && request.method != Method::HEAD && request.method != Method::GET {
        request.method = Method::GET;
        request.body.clear();
        for name in [CONTENT_TYPE, CONTENT_ENCODING, CONTENT_LENGTH] {
            request.headers.remove(name);
        }
    }
    Ok(())
}

/// Whether credentials for the host of one URL may be sent to that of another: the same host or a subdomain, with any scheme and
/// port.
pub(crate) fn may_share_credentials(asked: &Uri, other: &Uri) -> bool {
    let (Some(asked), Some(other)) = (asked.host(), other.host()) else { return false };
    let asked = asked.to_ascii_lowercase();
    let other = other.to_ascii_lowercase();
    // The zone of an IPv6 address could end like a domain.
    let is_name = !other.starts_with('[');
    other.strip_suffix(&asked).is_some_and(|before| before.is_empty() || is_name && before.ends_with('.'))
}

/// Whether a header contains credentials or requests them.
pub(crate) fn is_credential(name: &HeaderName) -> bool {
    CREDENTIALS.contains(name)
}

pub(crate) fn remove_credentials(headers: &mut HeaderMap) {
    for name in CREDENTIALS {
        headers.remove(name);
    }
}

/// The URL of a `Location`, which may be relative to `base`.
fn resolve(base: &Uri, location: &str) -> Result<Uri, HttpError> {
    let fail = |problem: String| HttpError::Url { url: location.to_owned(), problem };
    // An absolute URL stays as it is: the `url` crate does not accept IPv6 addresses with zones.
    if let Ok(uri) = location.parse::<Uri>()
        && uri.scheme().is_some()
    {
        return Ok(uri);
    }
    let path = base.path_and_query().map_or("/", |path| path.as_str());
    let scheme = base.scheme_str().unwrap_or("http");
    let standing_in = Url::parse(&format!("{scheme}://{STAND_IN}{path}")).map_err(|error| fail(error.to_string()))?;
    let mut url = standing_in.join(location).map_err(|error| fail(error.to_string()))?;
    url.set_fragment(None);
    let joined: Uri = url.as_str().parse().map_err(|error: http::uri::InvalidUri| fail(error.to_string()))?;
    if url.host_str() != Some(STAND_IN) {
        return Ok(joined);
    }
    let mut parts = joined.into_parts();
    parts.authority = base.authority().cloned();
    Uri::from_parts(parts).map_err(|error| fail(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations_are_relative_to_the_request() {
        for (base, location, expected) in [
            ("http://a/b/c?d", "e", "http://a/b/e"),
            ("http://a/b", "/e?f#g", "http://a/e?f"),
            ("http://a/b", "//c/d", "http://c/d"),
            ("http://a/b", "https://c:1", "https://c:1/"),
            ("http://u:p@[fe80::1%25eth0]:1/b/c", "d?e", "http://u:p@[fe80::1%25eth0]:1/b/d?e"),
            ("http://a/b", "http://[::1%25lo]/c#d", "http://[::1%25lo]/c"),
            ("http://a/b", "//b%C3%BCcher/c", "http://xn--bcher-kva/c"),
        ] {
            assert_eq!(resolve(&base.parse().unwrap(), location).unwrap().to_string(), expected, "{location}");
        }
        assert!(resolve(&"http://a".parse().unwrap(), "http://[").is_err());
    }

    #[test]
    fn credentials_may_be_sent_to_subdomains() {
        let may = |asked: &str, other: &str| {
            may_share_credentials(
                &format!("http://{asked}").parse().unwrap(),
                &format!("https://{other}").parse().unwrap(),
            )
        };
        for other in ["a.b", "A.b:1", "c.a.b", "d.c.a.b"] {
            assert!(may("a.b", other), "{other}");
        }
        for other in ["b", "ca.b", "a.b.c", "[::1%25.a.b]"] {
            assert!(!may("a.b", other), "{other}");
        }
        assert!(may("[::1]", "[::1]"));
    }
}
