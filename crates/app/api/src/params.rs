//! Request parameters from URLs and forms.

mod duration;
mod error;
mod multipart;

use std::str::FromStr;

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use http::{Method, header};
use http_body_util::{BodyExt, Limited};
use model::{Matcher, TimeRange, Timestamp};

pub(crate) use duration::parse_duration;
pub(crate) use error::{InvalidEncoding, InvalidSelector, InvalidValue};

use crate::app::App;
use crate::backend::Scope;
use crate::error::ApiError;
use crate::serve::query_of;
use crate::time::parse_time;

/// The maximum size of a form. Dashboards send regular expressions of many kilobytes.
pub(crate) const MAX_FORM_BYTES: usize = 10 << 20;
/// The most parameters of a form. Each takes many times its size in memory.
const MAX_PAIRS: usize = 50_000;

/// The parameters of a request: those of a form in its body, then those in its URL.
///
/// As in Go, pairs that can't be decoded are skipped, and only some endpoints report them.
#[derive(Debug, Default)]
pub(crate) struct Params {
    pairs: Vec<(String, String)>,
    fault: Option<InvalidEncoding>,
}

impl Params {
    /// The parameters in the query part of a URL.
    pub(crate) fn of_url(query: &str) -> Self {
        let mut params = Self::default();
        params.extend(query);
        params
    }

    /// The first value with this name; empty if there is none, which all endpoints treat alike.
    pub(crate) fn first(&self, name: &str) -> &str {
        let named = self.pairs.iter().find(|(key, _)| key == name);
        named.map_or("", |(_, value)| value)
    }

    /// A boolean that is false if it is missing.
    pub(crate) fn is_set(&self, name: &'static str) -> Result<bool, ApiError> {
        match self.first(name) {
            "" => Ok(false),
            text => parse_bool(text).map_err(|fault| ApiError::parameter(name, fault)),
        }
    }

    /// All values with this name.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.pairs.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// # Errors
    /// If a pair could not be decoded.
    pub(crate) fn check(&self) -> Result<(), ApiError> {
        match &self.fault {
            Some(fault) => Err(ApiError::bad_data(format!("error parsing form values: {fault}"))),
            None => Ok(()),
        }
    }

    /// The maximum number of results; 0 means no limit.
    pub(crate) fn limit(&self) -> Result<usize, ApiError> {
        let text = self.first("limit");
        if text.is_empty() {
            return Ok(0);
        }
        let limit = parse_integer::<i64>("Atoi", text).map_err(|fault| ApiError::parameter("limit", fault))?;
        usize::try_from(limit).map_err(|_| ApiError::parameter("limit", "limit must be non-negative"))
    }

    /// An optional number, with its own error message.
    pub(crate) fn number(&self, name: &'static str) -> Result<Option<i64>, ApiError> {
        let text = self.first(name);
        if text.is_empty() {
            return Ok(None);
        }
        parse_integer("Atoi", text).map(Some).map_err(|_| ApiError::bad_data(format!("{name} must be a number")))
    }

    /// A required time.
    pub(crate) fn time(&self, name: &'static str) -> Result<Timestamp, ApiError> {
        parse_time(self.first(name)).map_err(|fault| ApiError::parameter(name, fault))
    }

    /// An optional time.
    pub(crate) fn optional_time(&self, name: &'static str) -> Result<Option<Timestamp>, ApiError> {
        let text = self.first(name);
        if text.is_empty() {
            return Ok(None);
        }
        let invalid = |fault| ApiError::parameter(name, format!("invalid time value for '{name}': {fault}"));
        parse_time(text).map(Some).map_err(invalid)
    }

    /// An optional time, with an error message that does not call it a parameter.
    pub(crate) fn time_or(&self, name: &'static str, default: Timestamp) -> Result<Timestamp, ApiError> {
        let text = self.first(name);
        if text.is_empty() {
            return Ok(default);
        }
        parse_time(text).map_err(|fault| ApiError::bad_data(format!("invalid time value for '{name}': {fault}")))
    }

    /// The range from `start` to `end`, which are inclusive and optional.
    pub(crate) fn range(&self) -> Result<TimeRange, ApiError> {
        let start = self.optional_time("start")?.unwrap_or(Timestamp::MIN);
        let end = self.optional_time("end")?.unwrap_or(Timestamp::MAX);
        Ok(TimeRange::inclusive(start, end))
    }

    /// The selectors in `match[]`, with the server's name syntax. Selectors that match everything are rejected.
    ///
    /// # Errors
    /// The first error.
    pub(crate) async fn selectors(&self, app: &App) -> Result<Vec<Vec<Matcher>>, InvalidSelector> {
        let selectors = app.parse_selectors(self.all("match[]").map(str::to_owned).collect()).await?;
        if selectors.iter().any(|matchers| matchers.iter().all(Matcher::matches_empty)) {
            return Err(InvalidSelector::MatchesEverything);
        }
        Ok(selectors)
    }

    /// The processes whose targets or rules are requested: an extension that processes of a cluster use among each other.
    pub(crate) fn scope(&self) -> Scope {
        if self.first("scope") == "process" { Scope::Process } else { Scope::Cluster }
    }

    /// Adds the pairs of `a=1&b=2`.
    fn extend(&mut self, text: &str) {
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            match decode_pair(pair) {
                Ok(pair) => self.pairs.push(pair),
                Err(fault) => self.fault = self.fault.take().or(Some(fault)),
            }
        }
    }
}

impl<S: Sync> FromRequest<S> for Params {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Self, ApiError> {
        let mut params = Self::default();
        let (parts, body) = request.into_parts();
        let may_have_form = matches!(parts.method, Method::POST | Method::PUT | Method::PATCH);
        let content_type = parts.headers.get(header::CONTENT_TYPE).map_or(b"".as_slice(), |value| value.as_bytes());
        if may_have_form && is_form(content_type) {
            params.extend(&read_form(body).await?);
        }
        params.extend(query_of(&parts.uri, &parts.extensions));
        Ok(params)
    }
}

/// The parameters of endpoints that read them with Go's `FormValue`: those in the URL, then those of a `multipart/form-data` body.
/// Any other request has the same parameters as for [`Params`].
#[derive(Debug, Default)]
pub(crate) struct FormParams(pub(crate) Params);

impl<S: Sync> FromRequest<S> for FormParams {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let content_type = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let Some(boundary) = content_type.and_then(|value| multer::parse_boundary(value).ok()) else {
            return Params::from_request(request, state).await.map(Self);
        };
        let (parts, body) = request.into_parts();
        let form = read_body(body).await?;
        let mut params = Params::from_request(Request::from_parts(parts, Body::empty()), state).await?;
        // As in Go, a body that can't be parsed has no values.
        params.pairs.extend(multipart::values(form, boundary).await.unwrap_or_default());
        Ok(Self(params))
    }
}

fn is_form(content_type: &[u8]) -> bool {
    let media_type = content_type.split(|byte| *byte == b';').next().unwrap_or_default();
    media_type.trim_ascii().eq_ignore_ascii_case(b"application/x-www-form-urlencoded")
}

async fn read_form(body: Body) -> Result<String, ApiError> {
    let form = read_body(body).await?;
    if form.split(|byte| *byte == b'&').count() > MAX_PAIRS {
        return Err(ApiError::bad_data(format!("error parsing form values: a form may have {MAX_PAIRS} parameters")));
    }
    Ok(String::from_utf8_lossy(&form).into_owned())
}

async fn read_body(body: Body) -> Result<Bytes, ApiError> {
    let limited = Limited::new(body, MAX_FORM_BYTES).collect().await;
    let form = limited.map_err(|error| ApiError::bad_data(format!("error parsing form values: {error}")))?;
    Ok(form.to_bytes())
}

fn decode_pair(pair: &str) -> Result<(String, String), InvalidEncoding> {
    if pair.contains(';') {
        return Err(InvalidEncoding::Semicolon);
    }
    let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
    Ok((decode(key)?, decode(value)?))
}

/// Decodes `%2B` and `+`. Invalid UTF-8 is replaced with U+FFFD.
fn decode(text: &str) -> Result<String, InvalidEncoding> {
    let bytes = decode_bytes(text)?;
    Ok(String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}

/// Decodes `%2B` and `+`.
pub(crate) fn decode_bytes(text: &str) -> Result<Vec<u8>, InvalidEncoding> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, tail @ ..] = rest {
        let hex = |at: usize| tail.get(at).and_then(|byte| (*byte as char).to_digit(16));
        rest = tail;
        match (first, hex(0), hex(1)) {
            (b'%', Some(high), Some(low)) => {
                bytes.push((high << 4 | low) as u8);
                rest = &tail[2..];
            }
            (b'%', ..) => {
                let escape = &tail[..tail.len().min(2)];
                return Err(InvalidEncoding::Escape(format!("%{}", String::from_utf8_lossy(escape))));
            }
            (b'+', ..) => bytes.push(b' '),
            (other, ..) => bytes.push(*other),
        }
    }
    Ok(bytes)
}

/// Parses a boolean in one of Go's forms, with Go's error message.
pub(crate) fn parse_bool(text: &str) -> Result<bool, InvalidValue> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err(InvalidValue::Syntax { function: "ParseBool", text: text.to_owned() }),
    }
}

/// Parses an integer as Go does, with Go's error message.
pub(crate) fn parse_integer<T: FromStr>(function: &'static str, text: &str) -> Result<T, InvalidValue> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(InvalidValue::Syntax { function, text: text.to_owned() });
    }
    text.parse().map_err(|_| InvalidValue::OutOfRange { function, text: text.to_owned() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(text: &str) -> Params {
        let mut params = Params::default();
        params.extend(text);
        params
    }

    #[test]
    fn invalid_pairs_are_skipped() {
        let params = parse("a=1+2%2B3&b=%zz&a=&c&d=x;y&%C3%A9=%ff");
        assert_eq!(params.all("a").collect::<Vec<_>>(), ["1 2+3", ""]);
        assert_eq!((params.first("b"), params.first("c"), params.first("d")), ("", "", ""));
        assert_eq!(params.first("é"), "\u{fffd}");
        let error = params.check().unwrap_err();
        assert_eq!(error.message, "error parsing form values: invalid URL escape \"%zz\"");
    }

    #[test]
    fn invalid_limits_have_the_errors_of_go() {
        for (text, expected) in [
            ("", Ok(0)),
            ("10", Ok(10)),
            ("+7", Ok(7)),
            ("-1", Err("limit must be non-negative")),
            ("1.5", Err("strconv.Atoi: parsing \"1.5\": invalid syntax")),
            ("99999999999999999999", Err("strconv.Atoi: parsing \"99999999999999999999\": value out of range")),
        ] {
            let params = Params { pairs: vec![("limit".to_owned(), text.to_owned())], fault: None };
            let limit = params.limit().map_err(|error| error.message);
            assert_eq!(limit, expected.map_err(|fault| format!("invalid parameter \"limit\": {fault}")), "{text}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(text in "[a-z=&%+;0-9é]{0,40}") {
            let params = parse(&text);
            let _ = (params.first("a"), params.check().is_ok());
        }
    }
}
