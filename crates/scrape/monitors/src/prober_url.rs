//! The address of a prober.

use std::net::IpAddr;

use crate::invalid::{Invalid, ensure};

/// The maximum lengths of a host's name and of a part of it.
const MAX_NAME_LENGTH: usize = 255;
const MAX_PART_LENGTH: usize = 63;

/// Checks that an address, which is called a URL, is a host with or without a port: `blackbox:9115`, `[::1]:9115`, `::1`.
pub(crate) fn check_prober_url(url: &str) -> Result<(), Invalid> {
    let with_port = match url.strip_prefix('[') {
        Some(rest) => rest.split_once("]:"),
        None => url.split_once(':').filter(|(_, port)| !port.contains(':')),
    };
    let is_valid = match with_port {
        Some((host, port)) => is_host(host) && port.parse::<u16>().is_ok_and(|port| port > 0),
        None => is_host(url),
    };
    ensure(is_valid, &format!("{url:?} is neither a host nor a host with a port"))
}

fn is_host(host: &str) -> bool {
    let is_part = |part: &str| {
        !part.is_empty()
            && part.len() <= MAX_PART_LENGTH
            && !part.starts_with('-')
            && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-')
    };
    let name = host.strip_suffix('.').unwrap_or(host);
    host.parse::<IpAddr>().is_ok() || (name.len() <= MAX_NAME_LENGTH && name.split('.').all(is_part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_accepted_with_and_without_ports() {
        for url in ["blackbox", "a.b.:9115", "10.0.0.1:80", "[::1]:9115", "::1", "my_host-1"] {
            assert_eq!(check_prober_url(url), Ok(()), "{url}");
        }
        for url in ["", "http://a", "a/b", "a:", "a:0", "a:65536", "a:b", "[::1]", "a..b", "-a", "a b"] {
            assert!(check_prober_url(url).is_err(), "{url}");
        }
    }
}
