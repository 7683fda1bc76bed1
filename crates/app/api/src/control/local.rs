//! Tells whether a request was made on the machine of the server.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use http::request::Parts;
use http::{HeaderName, header};

/// The beginnings of the names of headers that proxies add. Grafana is a proxy for the users of its data sources.
const PROXY_HEADERS: [&str; 16] = [
    "cdn-loop",
    "cf-connecting-",
    "client-ip",
    "fastly-client-ip",
    "forwarded",
    "l5d-",
    "tailscale-",
    "true-client-ip",
    "via",
    "x-client-ip",
    "x-cluster-client-ip",
    "x-envoy-",
    "x-forwarded",
    "x-grafana-",
    "x-original-",
    "x-real-ip",
];

/// Whether a request comes from loopback, names a loopback host, and has no header of a proxy.
///
/// The address alone proves nothing. A proxy on this machine connects from loopback for all its clients, and so does a browser for
/// a foreign page whose host name was pointed at 127.0.0.1.
pub(super) fn is_local(request: &Parts) -> bool {
    let is_from_loopback = request.extensions.get::<IpAddr>().is_some_and(|client| is_loopback(*client));
    is_from_loopback && names_loopback(request) && !request.headers.keys().any(is_of_proxy)
}

/// Whether a request names a host, and only loopback hosts. HTTP/2 and absolute targets have the host in the URI.
fn names_loopback(request: &Parts) -> bool {
    let in_uri = request.uri.authority().map(|authority| Some(authority.as_str()));
    let in_headers = request.headers.get_all(header::HOST).iter().map(|host| host.to_str().ok());
    let mut hosts = in_uri.into_iter().chain(in_headers).peekable();
    hosts.peek().is_some() && hosts.all(|host| host.is_some_and(is_loopback_host))
}

/// Whether a host with an optional port is `localhost` or a loopback address. Other names are not resolved, because their owners
/// decide what they resolve to.
fn is_loopback_host(authority: &str) -> bool {
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    };
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok_and(|address| is_loopback(address.into()));
    }
    host.strip_suffix('.').unwrap_or(host).eq_ignore_ascii_case("localhost")
        || host.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback())
}

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

fn is_of_proxy(name: &HeaderName) -> bool {
    PROXY_HEADERS.iter().any(|beginning| name.as_str().starts_with(beginning))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    fn check(client: &str, uri: &str, headers: &[(&str, &str)]) -> bool {
        let request = Request::post(uri).extension(client.parse::<IpAddr>().unwrap());
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        is_local(&request.body(()).unwrap().into_parts().0)
    }

    #[test]
    fn a_local_request_comes_from_loopback() {
        for client in ["127.0.0.1", "127.8.0.1", "::1", "::ffff:127.0.0.1"] {
            assert!(check(client, "/", &[("host", "localhost")]), "{client}");
        }
        for client in ["192.0.2.1", "::ffff:192.0.2.1", "::127.0.0.1", "0.0.0.0"] {
            assert!(!check(client, "/", &[("host", "localhost")]), "{client}");
        }
        let without_connection = Request::post("http://localhost/").body(()).unwrap();
        assert!(!is_local(&without_connection.into_parts().0));
    }

    #[test]
    fn a_local_request_names_only_loopback_hosts() {
        for host in ["localhost", "LocalHost.:9090", "127.0.0.2:80", "[::1]", "[::1]:9090", "[::ffff:127.0.0.1]:1"] {
            assert!(check("::1", "/", &[("host", host)]), "{host}");
        }
        let others =
            ["", "a:9090", "localhost.example", "127.0.0.1.example", "a@localhost", "localhost:1@a", "0.0.0.0"];
        for host in others.into_iter().chain(["localhost..", "[::]", "localhost:1.example", "localhost, a"]) {
            assert!(!check("::1", "/", &[("host", host)]), "{host}");
        }
        assert!(check("::1", "http://localhost:9090/", &[]));
        assert!(!check("::1", "/", &[]));
        assert!(!check("::1", "http://a/", &[("host", "localhost")]));
        assert!(!check("::1", "http://localhost/", &[("host", "a")]));
        assert!(!check("::1", "/", &[("host", "localhost"), ("host", "a")]));
    }

    #[test]
    fn a_local_request_has_no_header_of_a_proxy() {
        for name in ["Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-IP", "Via", "X-Envoy-Internal"] {
            for value in ["127.0.0.1", ""] {
                assert!(!check("::1", "/", &[("host", "localhost"), (name, value)]), "{name}");
            }
        }
        assert!(check("::1", "/", &[("host", "localhost"), ("origin", "http://localhost"), ("x-scope-orgid", "a")]));
    }
}
