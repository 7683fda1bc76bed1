//! The URL of a proxy, divided as by Go's `url.Parse`.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderValue, Uri};
use percent_encoding::percent_decode_str;

use crate::credentials::secret_value;
use crate::error::HttpError;

/// A proxy, and the credentials for it.
#[derive(Clone)]
pub(super) struct ProxyUrl {
    /// Only scheme, host and port.
    uri: Uri,
    login: Option<Login>,
}

#[derive(Clone)]
enum Login {
    Basic(HeaderValue),
    Socks { user: String, password: String },
}

impl ProxyUrl {
    /// Without a scheme, the proxy uses HTTP. Errors name the `setting` and not the URL, which may have a password.
    pub(super) fn parse(setting: &str, url: &str) -> Result<Self, HttpError> {
        let invalid = |why: &dyn fmt::Display| HttpError::Proxy(format!("parse {setting}: {why}"));
        let (scheme, rest) = url.split_once("://").filter(|(scheme, _)| !scheme.contains(':')).unwrap_or(("http", url));
        let scheme = scheme.to_ascii_lowercase();
        let is_socks = match scheme.as_str() {
            "http" | "https" => false,
            "socks5" | "socks5h" => true,
            _ => return Err(HttpError::Proxy(format!("unsupported scheme {scheme:?} in {setting}"))),
        };
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        // A user and a password may contain this character, too.
        let (login, address) = authority.rsplit_once('@').unzip();
        let address = address.unwrap_or(authority);
        let address = address.strip_suffix(':').unwrap_or(address);
        if address.is_empty() {
            return Err(HttpError::Proxy(format!("no host in {setting}")));
        }
        let uri = format!("{scheme}://{address}/").parse::<Uri>().map_err(|error| invalid(&error))?;
        if uri.port().is_none() && uri.host() != Some(address) {
            return Err(invalid(&"invalid port after host"));
        }
        Ok(Self { uri, login: login.map(|login| Login::parse(login, is_socks)).transpose()? })
    }

    pub(super) fn uri(&self) -> &Uri {
        &self.uri
    }

    /// The value of `Proxy-Authorization`, for a proxy that speaks HTTP.
    pub(super) fn basic_auth(&self) -> Option<&HeaderValue> {
        match self.login.as_ref()? {
            Login::Basic(value) => Some(value),
            Login::Socks { .. } => None,
        }
    }

    /// The user and the password, for a proxy that speaks SOCKS.
    pub(super) fn socks_auth(&self) -> Option<(&str, &str)> {
        match self.login.as_ref()? {
            Login::Basic(_) => None,
            Login::Socks { user, password } => Some((user, password)),
        }
    }
}

impl Login {
    /// Unlike Go, it accepts characters that should have been escaped.
    fn parse(text: &str, is_socks: bool) -> Result<Self, HttpError> {
        let (user, password) = text.split_once(':').unwrap_or((text, ""));
        let [user, password] = [user, password].map(percent_decode_str);
        if is_socks {
            let [user, password] = [user, password].map(|part| part.decode_utf8_lossy().into_owned());
            return Ok(Self::Socks { user, password });
        }
        let pair: Vec<u8> = user.chain(*b":").chain(password).collect();
        secret_value("Proxy-Authorization", &format!("Basic {}", STANDARD.encode(pair))).map(Self::Basic)
    }
}

impl fmt::Debug for ProxyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProxyUrl").field("uri", &self.uri).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_divided_as_in_go() {
        for (url, uri, login) in [
            ("http://ann@corp:p@ss:word@proxy:3128", "http://proxy:3128/", &b"ann@corp:p@ss:word"[..]),
            ("HTTPS://token@proxy:/path?a@b", "https://proxy/", b"token:"),
            ("corp%5Cann:%E4+@[fd00::1]:8080/", "http://[fd00::1]:8080/", b"corp\\ann:\xe4+"),
            ("proxy:3128/", "http://proxy:3128/", b""),
        ] {
            let proxy = ProxyUrl::parse("proxy_url", url).unwrap();
            let sent = proxy.basic_auth().map(|it| STANDARD.decode(&it.as_bytes()["Basic ".len()..]).unwrap());
            assert_eq!((proxy.uri().to_string(), sent.unwrap_or_default()), (uri.to_owned(), login.to_vec()));
        }
        let socks = ProxyUrl::parse("proxy_url", "SOCKS5://a:b@c@proxy").unwrap();
        assert_eq!(socks.socks_auth(), Some(("a", "b@c")));
        for url in ["http://proxy:31x8", "http://proxy:99999", "http://ann:hush#1@proxy", "http://ann:hush@"] {
            assert!(!ProxyUrl::parse("proxy_url", url).unwrap_err().to_string().contains("hush"));
        }
    }
}
