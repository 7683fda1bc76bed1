//! Host names, ports and URLs.

use std::net::{Ipv4Addr, Ipv6Addr};

/// The host of `host:port`; another text as it is.
pub(super) fn without_port(address: &str) -> &str {
    split_port(address).map_or(address, |(host, _)| host)
}

/// The first part of a host name, with the port if there is one. IP addresses stay as they are.
pub(super) fn without_domain(address: &str) -> String {
    let (host, port) = split_port(address).unwrap_or((address, ""));
    if is_ip_address(host) {
        return address.to_owned();
    }
    let name = host.split('.').next().unwrap_or_default();
    match port {
        "" => name.to_owned(),
        _ if name.contains(':') => format!("[{name}]:{port}"),
        _ => format!("{name}:{port}"),
    }
}

/// Splits `host:port` or `[host]:port`; `None` if a text has another form.
fn split_port(address: &str) -> Option<(&str, &str)> {
    let (host, port) = address.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(inner) => inner.strip_suffix(']').filter(|inner| !inner.contains(']'))?,
        None if host.contains(':') => return None,
        None => host,
    };
    let has_bracket = host.contains(['[', ']']) || port.contains(['[', ']']);
    (!has_bracket).then_some((host, port))
}

fn is_ip_address(host: &str) -> bool {
    let (address, zone) = host.split_once('%').unwrap_or((host, "zone"));
    let is_v6 = !zone.is_empty() && address.parse::<Ipv6Addr>().is_ok();
    is_v6 || host.parse::<Ipv4Addr>().is_ok()
}

/// The path of a URL, decoded.
pub(super) fn path(url: &str) -> String {
    let after_scheme = url.split_once("://").map_or(url, |(_, rest)| rest);
    let end = after_scheme.find(['?', '#']).unwrap_or(after_scheme.len());
    let path = after_scheme[..end].find('/').map_or("", |start| &after_scheme[start..end]);
    let mut bytes = Vec::with_capacity(path.len());
    let mut rest = path.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let hex = if *first == b'%' { after.get(..2) } else { None };
        let decoded = hex.and_then(|hex| u8::from_str_radix(std::str::from_utf8(hex).ok()?, 16).ok());
        bytes.push(decoded.unwrap_or(*first));
        rest = if decoded.is_some() { &after[2..] } else { after };
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_and_domains_are_removed() {
        for (address, host, name) in [
            ("a.example.com:80", "a.example.com", "a:80"),
            ("a.example.com", "a.example.com", "a"),
            ("a.example.com:", "a.example.com", "a"),
            ("10.0.0.1:80", "10.0.0.1", "10.0.0.1:80"),
            ("010.0.0.1", "010.0.0.1", "010"),
            ("[fe80::1%eth0.5]:80", "fe80::1%eth0.5", "[fe80::1%eth0.5]:80"),
            ("fe80::1", "fe80::1", "fe80::1"),
            ("[::1]", "[::1]", "[::1]"),
            ("a:b:c", "a:b:c", "a:b:c"),
            ("", "", ""),
        ] {
            assert_eq!((without_port(address), without_domain(address).as_str()), (host, name), "{address}");
        }
    }

    #[test]
    fn paths_are_decoded() {
        for (url, expected) in
            [("http://a:9090/path/prefix", "/path/prefix"), ("http://a:9090", ""), ("https://a/b%20c%2?x=/y", "/b c%2")]
        {
            assert_eq!(path(url), expected);
        }
    }
}
