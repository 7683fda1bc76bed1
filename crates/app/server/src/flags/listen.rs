//! Addresses to listen on, as Go programs take them.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

use anyhow::{Context, Result, anyhow};

/// Reads `host:port`. The host is an IP address or a name; without one, the address is that of all interfaces, for IPv4 and IPv6.
pub(crate) fn listen_address(text: &str) -> Result<SocketAddr> {
    let invalid = || anyhow!("an address has the form host:port, such as :9090, localhost:9090 or [::1]:9090");
    let (host, port) = text.rsplit_once(':').ok_or_else(invalid)?;
    let port: u16 = port.parse().map_err(|_| invalid())?;
    if host.is_empty() {
        let has_ipv6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
        return Ok(if has_ipv6 { (Ipv6Addr::UNSPECIFIED, port).into() } else { (Ipv4Addr::UNSPECIFIED, port).into() });
    }
    // Clap does not print the sources of an error.
    let found = text.to_socket_addrs().map_err(|error| anyhow!("look up {host}: {error}"))?;
    // Like Go, this prefers IPv4 for a name that has both kinds of addresses.
    found.min_by_key(SocketAddr::is_ipv6).with_context(|| format!("{host} has no address"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_may_be_missing_or_a_name() {
        assert!(listen_address(":9090").unwrap().ip().is_unspecified());
        for (text, address) in
            [("0.0.0.0:9090", "0.0.0.0:9090"), ("localhost:1", "127.0.0.1:1"), ("[::1]:2", "[::1]:2")]
        {
            assert_eq!(listen_address(text).unwrap().to_string(), address);
        }
        for text in ["9090", "localhost", "localhost:", ":70000"] {
            assert!(listen_address(text).unwrap_err().to_string().contains("host:port"), "{text}");
        }
    }
}
