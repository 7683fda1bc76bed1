//! Targets in lists, and those that registries and orchestrators know.

use std::collections::BTreeMap;

use super::client::{Client, check_server};
use super::entries::{Filters, Lower, Mechanism, Required};
use crate::context::Scope;
use crate::invalid::{At, Invalid, ensure};
use crate::json::Json;
use crate::output::Section;
use crate::proxy::parse_url;
use crate::references::KeyRef;
use crate::setting::{Setting, settings};
use crate::static_targets::check_labels;
use crate::values::Duration;

settings! {
    /// Fixed targets.
    pub(super) struct StaticConfig {
        targets: Required = "targets",
        labels: StaticLabels = "labels",
    }
}

/// The labels of fixed targets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StaticLabels(BTreeMap<String, String>);

impl Json for StaticLabels {
    fn read(value: &serde_json::Value) -> Result<Self, Invalid> {
        BTreeMap::read(value).map(Self)
    }
}

impl Setting for StaticLabels {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        check_labels(&self.0, scope.context)
    }

    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        section.put(key, &self.0);
    }
}

settings! {
    pub(super) struct FileSd {
        files: Required = "files",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct HttpSd {
        client: Client = inline,
        url: String = "url",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct ConsulSd {
        client: Client = inline,
        server: String = "server",
        path_prefix: Option<String> = "pathPrefix",
        token: Option<KeyRef> = "tokenRef",
        datacenter: Option<String> = "datacenter",
        namespace: Option<String> = "namespace",
        partition: Option<String> = "partition",
        scheme: Option<Lower> = "scheme",
        services: Vec<String> = "services",
        tags: Vec<String> = "tags",
        tag_separator: Option<String> = "tagSeparator",
        node_meta: BTreeMap<String, String> = "nodeMeta",
        filter: Option<String> = "filter",
        health_filter: Option<String> = "healthFilter",
        allow_stale: Option<bool> = "allowStale",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct DnsSd {
        names: Required = "names",
        refresh_interval: Option<Duration> = "refreshInterval",
        r#type: Option<RecordType> = "type",
        port: Option<i64> = "port",
    }
}

/// A type of DNS records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RecordType(String);

settings! {
    pub(super) struct KumaSd {
        client: Client = inline,
        server: String = "server",
        refresh_interval: Option<Duration> = "refreshInterval",
        fetch_timeout: Option<Duration> = "fetchTimeout",
        client_id: Option<String> = "clientID",
    }
}

settings! {
    pub(super) struct EurekaSd {
        client: Client = inline,
        refresh_interval: Option<Duration> = "refreshInterval",
        server: String = "server",
    }
}

settings! {
    pub(super) struct DockerSd {
        client: Client = inline,
        filters: Filters = "filters",
        host: String = "host",
        port: Option<i64> = "port",
        host_networking_host: Option<String> = "hostNetworkingHost",
        match_first_network: Option<bool> = "matchFirstNetwork",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct DockerSwarmSd {
        client: Client = inline,
        filters: Filters = "filters",
        host: String = "host",
        role: Lower = "role",
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct NomadSd {
        client: Client = inline,
        server: String = "server",
        allow_stale: Option<bool> = "allowStale",
        namespace: Option<String> = "namespace",
        refresh_interval: Option<Duration> = "refreshInterval",
        region: Option<String> = "region",
        tag_separator: Option<String> = "tagSeparator",
    }
}

settings! {
    pub(super) struct PuppetDbSd {
        client: Client = inline,
        url: String = "url",
        query: String = "query",
        include_parameters: Option<bool> = "includeParameters",
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

impl Json for RecordType {
    fn read(value: &serde_json::Value) -> Result<Self, Invalid> {
        String::read(value).map(Self)
    }
}

impl Setting for RecordType {
    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let since = match self.0.as_str() {
            "NS" => [2, 49, 0],
            "MX" => [2, 38, 0],
            _ => [0, 0, 0],
        };
        section.put_if(scope.context.since(since), key, Some(&self.0));
    }
}

impl Mechanism for StaticConfig {}
impl Mechanism for EurekaSd {}

impl Mechanism for FileSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let mut files = self.files.0.iter().enumerate();
        files.try_for_each(|(index, file)| scope.context.check_file(file).at_item(index)).at("files")
    }
}

impl Mechanism for HttpSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        parse_url(&self.url).map(|_| ()).at("url")
    }
}

/// Checks that a setting is absent, or known to this version of Prometheus.
pub(super) fn check_since<T>(
    setting: Option<&T>,
    release: [u64; 3],
    field: &str,
    scope: Scope<'_>,
) -> Result<(), Invalid> {
    let [major, minor, patch] = release;
    let reason = format!("needs Prometheus {major}.{minor}.{patch}");
    ensure(setting.is_none() || scope.context.since(release), &reason).at(field)
}

impl Mechanism for ConsulSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        check_since(self.path_prefix.as_ref(), [2, 45, 0], "pathPrefix", scope)?;
        ensure(self.filter.is_none() || scope.context.version.major() >= 3, "needs Prometheus 3").at("filter")?;
        check_since(self.health_filter.as_ref(), [3, 11, 2], "healthFilter", scope)
    }
}

impl Mechanism for DnsSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        let has_port = self.port.is_some() || self.r#type.as_ref().is_none_or(|kind| kind.0 == "SRV");
        ensure(has_port, "is needed for this type of records").at("port")
    }
}

impl Mechanism for KumaSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        check_since(self.client_id.as_ref(), [2, 50, 0], "clientID", scope)?;
        check_server(&self.server, "server")
    }
}

impl Mechanism for DockerSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        check_since(self.match_first_network.as_ref(), [2, 54, 1], "matchFirstNetwork", scope)?;
        parse_url(&self.host).map(|_| ()).at("host")
    }
}

impl Mechanism for DockerSwarmSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        parse_url(&self.host).map(|_| ()).at("host")
    }
}

impl Mechanism for NomadSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        check_server(&self.server, "server")
    }
}

impl Mechanism for PuppetDbSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        check_server(&self.url, "url")?;
        let is_http = parse_url(&self.url).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        ensure(is_http, "must begin with http or https").at("url")
    }
}
