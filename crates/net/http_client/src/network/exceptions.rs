//! Servers that are reached without a proxy: `no_proxy` and `NO_PROXY`, in the forms that Go supports.

use std::net::IpAddr;

use http::Uri;
use ipnet::IpNet;

use super::address::{default_port, ip_address};

const LOCALHOST: &str = "localhost";

/// Servers that are reached without a proxy. Always includes the local machine.
#[derive(Debug, Default)]
pub(super) struct Exceptions(Vec<Exception>);

#[derive(Debug)]
enum Exception {
    /// `*`
    All,
    /// `10.0.0.0/8`
    Network(IpNet),
    /// `10.0.0.1`, `10.0.0.1:9100`, `[::1]:9100`
    Address(IpAddr, Option<u16>),
    /// `example.org`, `.example.org`, `*.example.org`, each with or without a port.
    Domain { name: String, includes_itself: bool, port: Option<u16> },
}

impl Exceptions {
    /// Reads a list that is separated by commas. Entries in none of the forms are ignored, as in Go.
    pub(super) fn new(list: &str) -> Self {
        Self(list.split(',').filter_map(|entry| Exception::new(entry.trim())).collect())
    }

    /// Whether the server of a URL is reached without a proxy.
    pub(super) fn contain(&self, uri: &Uri) -> bool {
        let host = uri.host().unwrap_or_default().to_ascii_lowercase();
        let port = uri.port_u16().unwrap_or_else(|| default_port(uri));
        let address = ip_address(&host);
        host == LOCALHOST
            || address.is_some_and(|address| address.is_loopback())
            || self.0.iter().any(|exception| exception.matches(&host, address, port))
    }
}

impl Exception {
    fn new(entry: &str) -> Option<Self> {
        if entry == "*" {
            return Some(Self::All);
        }
        if let Ok(network) = entry.parse() {
            return Some(Self::Network(network));
        }
        if let Some(address) = ip_address(entry) {
            return Some(Self::Address(address, None));
        }
        let (host, port) = match entry.rsplit_once(':') {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (entry, None),
        };
        if let Some(address) = ip_address(host) {
            return Some(Self::Address(address, port));
        }
        let name = host.strip_prefix('*').filter(|rest| rest.starts_with('.')).unwrap_or(host);
        let includes_itself = !name.starts_with('.');
        let name = name.trim_start_matches('.').to_ascii_lowercase();
        (!name.is_empty()).then_some(Self::Domain { name, includes_itself, port })
    }

    fn matches(&self, host: &str, address: Option<IpAddr>, port: u16) -> bool {
        let is_port = |wanted: &Option<u16>| wanted.is_none_or(|wanted| wanted == port);
        match self {
            Self::All => true,
            Self::Network(network) => address.is_some_and(|address| network.contains(&address)),
            Self::Address(wanted, wanted_port) => address == Some(*wanted) && is_port(wanted_port),
            Self::Domain { name, includes_itself, port } => {
                let before = host.strip_suffix(name.as_str()).filter(|_| address.is_none());
                let is_meant =
                    before.is_some_and(|before| before.ends_with('.') || *includes_itself && before.is_empty());
                is_meant && is_port(port)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(list: &str, direct: &[&str], proxied: &[&str]) {
        let exceptions = Exceptions::new(list);
        let contain = |url: &&&str| exceptions.contain(&url.parse().unwrap());
        assert_eq!(direct.iter().filter(contain).collect::<Vec<_>>(), direct.iter().collect::<Vec<_>>(), "{list}");
        assert!(!proxied.iter().any(|url| contain(&url)), "{list}");
    }

    #[test]
    fn local_machine_is_reached_directly() {
        check(
            "",
            &["http://localhost/", "http://127.0.0.2:1/", "http://[::1]:1/"],
            &["http://a.localhost/", "http://a/"],
        );
    }

    #[test]
    fn domains_may_have_ports_and_stars() {
        check("a.b", &["http://a.b/", "https://A.B:1/", "http://c.a.b/"], &["http://ca.b/", "http://b/"]);
        check("A.b:80", &["http://a.b/", "http://c.a.b:80/"], &["https://a.b/", "http://a.b:81/"]);
        check(".a.b, ,x", &["http://c.a.b/", "http://x/"], &["http://a.b/"]);
        check("*.a.b", &["http://c.a.b/"], &["http://a.b/", "http://ca.b/"]);
        check("*.a.b:443", &["https://c.a.b/"], &["http://c.a.b/"]);
        check("*", &["http://a/", "http://1.2.3.4/"], &[]);
        check("*a,:80,a:b,.", &[], &["http://ba/", "http://a/"]);
    }

    #[test]
    fn addresses_may_have_ports_and_masks() {
        check("1.2.3.4", &["http://1.2.3.4:5/"], &["http://1.2.3.5/", "http://x.1.2.3.4.x/"]);
        check("1.2.3.4:80,[fe80::1]:81", &["http://1.2.3.4/", "http://[fe80::1]:81/"], &["https://1.2.3.4/"]);
        check("fe80::1,[fe80::2]", &["http://[fe80::1]/", "http://[fe80::2]/"], &["http://[fe80::3]/"]);
        check("10.0.0.0/8,fd00::/8", &["http://10.9.8.7/", "http://[fd00::1]/"], &["http://11.0.0.1/", "http://a/"]);
    }
}
