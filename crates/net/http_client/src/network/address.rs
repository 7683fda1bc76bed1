//! Hosts and ports of URLs.

use std::net::IpAddr;

use http::Uri;
use http::uri::{PathAndQuery, Scheme};

use crate::error::HttpError;

/// How the percent sign before an IPv6 zone is written in a URL (RFC 6874).
pub(super) const ZONE: &str = "%25";

/// The default port of a URL's scheme.
pub(super) fn default_port(uri: &Uri) -> u16 {
    if uri.scheme() == Some(&Scheme::HTTPS) { 443 } else { 80 }
}

/// A URL with its port written out.
pub(super) fn with_port(uri: &Uri, port: u16) -> Result<Uri, HttpError> {
    if uri.port().is_some() {
        return Ok(uri.clone());
    }
    let fail = |problem: String| HttpError::Url { url: address(uri), problem };
    let mut parts = uri.clone().into_parts();
    let authority = format!("{}:{port}", uri.host().unwrap_or_default());
    parts.authority = Some(authority.parse().map_err(|error: http::uri::InvalidUri| fail(error.to_string()))?);
    parts.path_and_query.get_or_insert_with(|| PathAndQuery::from_static("/"));
    Uri::from_parts(parts).map_err(|error| fail(error.to_string()))
}

/// Host and port of a URL, without a password.
pub(super) fn address(uri: &Uri) -> String {
    let host = uri.host().unwrap_or_default();
    uri.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

/// The IP address of a host that is not a name. It may be in brackets; a zone is ignored.
pub(super) fn ip_address(host: &str) -> Option<IpAddr> {
    without_brackets(without_zone(host).as_deref().unwrap_or(host)).parse().ok()
}

/// A host without the brackets of IPv6 addresses.
pub(super) fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host)
}

/// An IPv6 address in brackets without its zone, if it has one: zones are local to this machine.
pub(super) fn without_zone(host: &str) -> Option<String> {
    let (address, _) = host.strip_prefix('[')?.split_once(ZONE)?;
    Some(format!("[{address}]"))
}
