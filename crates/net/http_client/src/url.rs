//! URLs as users write them.

use http::Uri;
use http::uri::InvalidUri;
use url::Url;

/// Parses a URL. An internationalized host name is converted to its ASCII form.
///
/// # Errors
/// If it is not a valid URL.
pub fn parse_url(text: &str) -> Result<Uri, InvalidUri> {
    text.parse().or_else(|error| Url::parse(text).ok().and_then(|url| url.as_str().parse().ok()).ok_or(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internationalized_hosts_are_converted() {
        let parsed = |text: &str| parse_url(text).unwrap().to_string();
        assert_eq!(parsed("http://b%C3%BCcher.example:1/m?a=b"), "http://xn--bcher-kva.example:1/m?a=b");
        assert_eq!(parsed("http://[fe80::1%25eth0]:9100/m"), "http://[fe80::1%25eth0]:9100/m");
        assert!(parse_url("http://[").is_err());
    }
}
