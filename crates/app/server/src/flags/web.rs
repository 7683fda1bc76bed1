//! The flags for the HTTP server.

use std::net::SocketAddr;
use std::path::PathBuf;

use api::endpoint::Control;
use clap::Args;

use super::listen::listen_address;

/// The flags for the HTTP server.
#[derive(Clone, Debug, Args)]
pub(crate) struct WebFlags {
    /// Address to listen on for the HTTP API, the web page and metrics. Can be specified multiple times; other processes use
    /// the first one.
    #[arg(
        long = "web.listen-address",
        env = "RINGWOOD_WEB_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9090",
        value_parser = listen_address
    )]
    pub(crate) listen_addresses: Vec<SocketAddr>,
    /// Web configuration file, as in Prometheus: TLS, client certificates, users, headers. It is read again when it changes.
    #[arg(
        id = "web_config_file",
        value_name = "CONFIG_FILE",
        long = "web.config.file",
        env = "RINGWOOD_WEB_CONFIG_FILE"
    )]
    pub(crate) config_file: Option<PathBuf>,
    /// File with the users of the HTTP API, and their tenants, rights and matchers. It is read again on reload. Without it, every
    /// client may read all tenants, and the flags `--web.enable-*` decide about changes.
    #[arg(long = "access.file", env = "RINGWOOD_ACCESS_FILE")]
    pub(crate) access_file: Option<PathBuf>,
    /// URL under which this process is reachable from outside, for links; or only its path. Default: `http://`, the host name and the port.
    #[arg(long = "web.external-url", env = "RINGWOOD_WEB_EXTERNAL_URL")]
    pub(crate) external_url: Option<String>,
    /// Prefix of all HTTP paths.
    #[arg(long = "web.route-prefix", env = "RINGWOOD_WEB_ROUTE_PREFIX", default_value = "")]
    pub(crate) route_prefix: String,
    /// Regular expression for the origins that cross-origin requests may come from.
    #[arg(long = "web.cors.origin", env = "RINGWOOD_WEB_CORS_ORIGIN", default_value = ".*")]
    pub(crate) cors_origin: String,
    /// Let every client reload the configuration with `/-/reload`. By default, only local requests may, or the admins of an access
    /// file. With `false`, nobody may. SIGHUP always reloads.
    #[arg(
        long = "web.enable-lifecycle",
        env = "RINGWOOD_WEB_ENABLE_LIFECYCLE",
        num_args = 0..=1,
        default_missing_value = "true",
        action = clap::ArgAction::Set
    )]
    pub(crate) enable_lifecycle: Option<bool>,
    /// Let every client create and end silences and their schedules, with the credentials that this process has for Alertmanager.
    /// By default, only local requests may. With an access file, rights decide instead.
    #[arg(long = "web.enable-silences", env = "RINGWOOD_WEB_ENABLE_SILENCES")]
    pub(crate) enable_silences: bool,
    /// Let every client change the log level with `/-/log-level`. By default, only local requests may. With an access file, rights
    /// decide instead.
    #[arg(long = "web.enable-log-levels", env = "RINGWOOD_WEB_ENABLE_LOG_LEVELS")]
    pub(crate) enable_log_levels: bool,
    /// Let every client end the running queries of other clients. By default, only local requests may. With an access file, rights
    /// decide instead.
    #[arg(long = "web.enable-ending-queries", env = "RINGWOOD_WEB_ENABLE_ENDING_QUERIES")]
    pub(crate) enable_ending_queries: bool,
    /// Enable the routes that delete series and write snapshots. Each client of a querier can then delete the samples of its tenant.
    #[arg(long = "web.enable-admin-api", env = "RINGWOOD_WEB_ENABLE_ADMIN_API")]
    pub(crate) enable_admin_api: bool,
    /// Maximum number of connections. At the limit, idle ones are closed for new ones. Default: four for each MiB of memory, from 1,024
    /// to 32,768, and at most half of the limit for open files.
    #[arg(long = "web.max-connections", env = "RINGWOOD_WEB_MAX_CONNECTIONS")]
    pub(crate) max_connections: Option<usize>,
    /// Maximum `limit` of a search (`--enable-feature=search-api`). 0: no limit.
    #[arg(long = "web.search.max-limit", env = "RINGWOOD_WEB_SEARCH_MAX_LIMIT", default_value_t = 10_000)]
    pub(crate) search_max_limit: usize,
    /// HTTP address that other processes connect to, if it is not that of `--web.listen-address`.
    #[arg(
        id = "web_advertise_address",
        value_name = "ADVERTISE_ADDRESS",
        long = "web.advertise-address",
        env = "RINGWOOD_WEB_ADVERTISE_ADDRESS"
    )]
    pub(crate) advertise_address: Option<String>,
    /// HTTP client configuration file for requests to the HTTP servers of other processes, as `promtool` takes it: credentials and
    /// TLS settings, if these have a web configuration file or an access file, and no cluster certificate.
    #[arg(long = "http.config.file", env = "RINGWOOD_HTTP_CONFIG_FILE")]
    pub(crate) http_config_file: Option<PathBuf>,
}

impl WebFlags {
    /// The first address of the HTTP server.
    pub(crate) fn listen_address(&self) -> SocketAddr {
        self.listen_addresses[0]
    }

    /// The changes that the flags allow to requests that are not local.
    pub(crate) fn open_controls(&self) -> Vec<Control> {
        let is_open = |control: &Control| match control {
            Control::Silences => self.enable_silences,
            Control::Reloads => self.enable_lifecycle == Some(true),
            Control::LogLevels => self.enable_log_levels,
            Control::EndingQueries => self.enable_ending_queries,
        };
        Control::ALL.into_iter().filter(is_open).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::flags::ServerFlags;
    use crate::flags::shown::read_command_line;

    fn read(flag: Option<&str>) -> WebFlags {
        let arguments = ["ringwood"].into_iter().chain(flag).map(OsString::from);
        read_command_line::<ServerFlags>(arguments, |flags| flags).unwrap().web
    }

    #[test]
    fn each_control_is_opened_only_by_the_flag_that_its_refusal_names() {
        for control in Control::ALL {
            assert_eq!(read(Some(control.flag())).open_controls(), [control]);
        }
        for flag in [None, Some("--web.enable-lifecycle=false"), Some("--no-web.enable-lifecycle")] {
            assert_eq!(read(flag).open_controls(), []);
            assert_eq!(read(flag).enable_lifecycle, flag.map(|_| false));
        }
    }
}
