//! The external URL of this process.

use anyhow::{Context, Result, anyhow};
use http::Uri;
use http::uri::{Authority, Scheme};

/// The URL by which clients reach this process, and the port on which it listens.
#[derive(Clone, Debug)]
pub(crate) struct ExternalUrl {
    scheme: Scheme,
    authority: Authority,
    own_port: u16,
    pub(crate) path: String,
}

impl ExternalUrl {
    /// Reads an absolute URL.
    pub(crate) fn new(url: &str, own_port: u16) -> Result<Self> {
        let parts = url.parse::<Uri>().with_context(|| format!("{url:?} is not a valid URL"))?.into_parts();
        let path = parts.path_and_query.map(|both| both.path().to_owned()).unwrap_or_default();
        match (parts.scheme, parts.authority) {
            (Some(scheme), Some(authority)) => Ok(Self { scheme, authority, own_port, path }),
            _ => Err(anyhow!("{url:?} has no scheme or no host, as in http://metrics.example.com/")),
        }
    }

    /// The `globalUrl` of a target, as in Prometheus: a target on localhost gets this machine's host name, and if it is this
    /// process, also the scheme and port of the external URL.
    pub(crate) fn global_url(&self, target: &str) -> String {
        self.rewritten(target).unwrap_or_else(|| target.to_owned())
    }

    fn rewritten(&self, target: &str) -> Option<String> {
        let uri: Uri = target.parse().ok()?;
        let port = uri.port_u16()?;
        if !matches!(uri.host()?, "127.0.0.1" | "localhost" | "[::1]") {
            return None;
        }
        let mut parts = uri.into_parts();
        if port == self.own_port {
            parts.scheme = Some(self.scheme.clone());
            parts.authority = Some(self.authority.clone());
        } else {
            parts.authority = Some(format!("{}:{port}", self.authority.host()).parse().ok()?);
        }
        Some(Uri::from_parts(parts).ok()?.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_on_this_machine_get_its_name() {
        let external = ExternalUrl::new("https://metrics.example.com/ringwood", 9090).unwrap();
        let seen = |target| external.global_url(target);
        assert_eq!(seen("http://localhost:9090/metrics"), "https://metrics.example.com/metrics");
        assert_eq!(seen("http://127.0.0.1:9100/metrics?a=b"), "http://metrics.example.com:9100/metrics?a=b");
        assert_eq!(seen("http://[::1]:9100/"), "http://metrics.example.com:9100/");
        assert_eq!(seen("http://db-1:9100/metrics"), "http://db-1:9100/metrics");
        assert_eq!(seen("http://localhost/metrics"), "http://localhost/metrics");
        assert!(ExternalUrl::new("metrics", 9090).is_err());
        assert!(ExternalUrl::new("http://[", 9090).is_err());
    }
}
