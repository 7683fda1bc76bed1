//! The headers by which a user acts as another user.

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::error::KubeconfigError;
use super::schema::User;

/// The characters that the name of a header cannot have, and the percent sign.
const ESCAPED: &AsciiSet = &{
    let characters = b" \"%(),/:;<=>?@[\\]{}";
    let (mut set, mut at) = (CONTROLS.union(AsciiSet::EMPTY), 0);
    while at < characters.len() {
        set = set.add(characters[at]);
        at += 1;
    }
    set
};

pub(super) fn headers(user: &User) -> Result<HeaderMap, KubeconfigError> {
    let fixed = [("user", user.as_user.as_slice()), ("uid", user.as_uid.as_slice()), ("group", &user.as_groups)];
    let fixed = fixed.map(|(suffix, values)| (suffix.to_owned(), values));
    let extra = user.as_user_extra.iter();
    let extra = extra.map(|(key, values)| (format!("extra-{}", utf8_percent_encode(key, ESCAPED)), &values[..]));
    let mut headers = HeaderMap::new();
    for (suffix, values) in fixed.into_iter().chain(extra) {
        let name = format!("impersonate-{suffix}");
        let invalid = |source: http::Error| KubeconfigError::Header { name: name.clone(), source };
        let name = HeaderName::try_from(&name).map_err(|error| invalid(error.into()))?;
        for value in values {
            headers.append(&name, HeaderValue::try_from(value).map_err(|error| invalid(error.into()))?);
        }
    }
    Ok(headers)
}
