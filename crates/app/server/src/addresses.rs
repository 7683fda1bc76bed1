//! The addresses and the name by which others know this process.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use http_security::WebSecurity;
use stdx::Clock;

use crate::external_url::ExternalUrl;
use crate::flags::ServerFlags;

/// The gRPC address for other processes.
pub(crate) fn grpc_address(flags: &ServerFlags) -> String {
    flags.cluster.advertise_address.clone().unwrap_or_else(|| reachable(flags.cluster.grpc_listen_address))
}

/// The HTTP address for other processes, with the route prefix: a URL if the server speaks TLS.
pub(crate) fn http_address(flags: &ServerFlags) -> String {
    let mut address = host_and_port(flags);
    let prefix = flags.web.route_prefix.trim_matches('/');
    let has_path = address.split_once("://").map_or(address.as_str(), |(_, rest)| rest).contains('/');
    if !prefix.is_empty() && !has_path {
        address = format!("{address}/{prefix}");
    }
    let has_tls = web_security(flags).is_ok_and(|security| security.is_some_and(|security| security.has_tls()));
    if has_tls && !address.contains("://") { format!("https://{address}") } else { address }
}

fn host_and_port(flags: &ServerFlags) -> String {
    flags.web.advertise_address.as_deref().map_or_else(|| reachable(flags.web.listen_address()), without_ipv4_brackets)
}

/// Turns `[10.0.0.1]:9090` into `10.0.0.1:9090`. A template that serves IPv4 and IPv6 always writes the brackets, but a URL may have
/// them only around an IPv6 address.
fn without_ipv4_brackets(address: &str) -> String {
    match address.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, rest)) if host.parse::<Ipv4Addr>().is_ok() => format!("{host}{rest}"),
        _ => address.to_owned(),
    }
}

/// The external URL of this process.
pub(crate) fn external_url(flags: &ServerFlags) -> Result<ExternalUrl> {
    ExternalUrl::new(&external_address(flags), flags.web.listen_address().port()).context("--web.external-url")
}

/// The same as text.
pub(crate) fn external_address(flags: &ServerFlags) -> String {
    let port = flags.web.listen_address().port();
    match flags.web.external_url.as_deref().unwrap_or_default() {
        url if url.contains("://") => url.to_owned(),
        path => format!("http://{}:{port}/{}", hostname(), path.trim_start_matches('/')),
    }
}

/// The name of this process in the rings that it is a member of.
pub(crate) fn member_name(flags: &ServerFlags) -> String {
    flags.scrape.name.clone().unwrap_or_else(|| host_and_port(flags))
}

/// The address for other processes: an unspecified IP address is replaced by the host name.
fn reachable(listen: std::net::SocketAddr) -> String {
    if !listen.ip().is_unspecified() {
        return listen.to_string();
    }
    format!("{}:{}", hostname(), listen.port())
}

fn hostname() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    if name.trim().is_empty() { "localhost".to_owned() } else { name.trim().to_owned() }
}

/// The settings of `--web.config.file`.
pub(crate) fn web_security(flags: &ServerFlags) -> Result<Option<WebSecurity>> {
    let load = |file: &PathBuf| WebSecurity::load(file, Clock::system()).context("--web.config.file");
    flags.web.config_file.as_ref().map(load).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_of_ipv6_keeps_its_brackets() {
        let addresses = ["[10.0.0.1]:9090/prefix", "[fd00::1]:9090", "host:9090"];
        assert_eq!(addresses.map(without_ipv4_brackets), ["10.0.0.1:9090/prefix", "[fd00::1]:9090", "host:9090"]);
    }
}
