//! The credentials of a request.

use std::sync::Arc;

use http::{HeaderMap, header};

use crate::Denial;

/// The header in which Grafana forwards the ID token of its user. The access token beside it need not be a JWT.
const ID_TOKEN: &str = "x-id-token";

/// An extension of a request: the user of the web configuration whose password it has.
#[derive(Clone, Debug)]
pub struct PasswordUser(pub String);

/// An extension of a request: the names in the client certificate of its connection, which an authority has signed.
#[derive(Clone, Debug)]
pub struct CertificateNames(pub Arc<[String]>);

/// The header `Authorization`.
pub(crate) enum Authorization<'a> {
    Basic,
    Bearer(&'a str),
}

/// # Errors
/// If the header is there, and has neither a password nor a token.
pub(crate) fn authorization(headers: &HeaderMap) -> Result<Option<Authorization<'_>>, Denial> {
    let Some(value) = headers.get(header::AUTHORIZATION) else { return Ok(None) };
    let (scheme, rest) = value.to_str().unwrap_or_default().split_once(' ').unwrap_or_default();
    let is = |name: &str| scheme.eq_ignore_ascii_case(name);
    // Clients of InfluxDB call it `Token`.
    if (is("bearer") || is("token")) && !rest.trim().is_empty() {
        Ok(Some(Authorization::Bearer(rest.trim())))
    } else if is("basic") {
        Ok(Some(Authorization::Basic))
    } else {
        Err(Denial::unauthenticated("the header Authorization is neither Basic nor Bearer with credentials"))
    }
}

pub(crate) fn forwarded_id_token(headers: &HeaderMap) -> Option<&str> {
    headers.get(ID_TOKEN)?.to_str().ok().filter(|token| !token.is_empty())
}

pub(crate) fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let all = headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    // The cookies of other applications may have any bytes.
    let mut values =
        all.filter_map(|pair| std::str::from_utf8(pair).ok()?.trim().strip_prefix(name)?.strip_prefix('='));
    values.find(|value| !value.is_empty())
}
