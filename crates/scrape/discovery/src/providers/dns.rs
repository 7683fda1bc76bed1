//! Targets in DNS records.

use std::time::Duration;

use futures::future::join_all;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{ResolveHosts, ResolverConfig, ResolverOpts};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use model::Labels;

use super::{Provider, Settings};
use crate::discoverer::{Context, Mechanism};
use crate::error::{BuildError, RefreshError};
use crate::group::TargetGroup;
use crate::metrics::Metrics;
use crate::poller::{Poller, Source};
use crate::text::host_and_port;

/// Settings of DNS discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DnsConfig {
    /// The domain names to look up. Each is a target group.
    names: Vec<String>,
    /// The type of the records.
    record_type: DnsRecordType,
    /// The port of the targets, except for SRV records, which have one.
    port: u16,
    /// The refresh interval.
    refresh_interval: Duration,
}

impl Provider for DnsConfig {
    const NAME: &'static str = "dns";

    fn read(settings: &dyn Settings) -> Self {
        let record_type = match settings.text("type").to_ascii_uppercase().as_str() {
            "A" => DnsRecordType::A,
            "AAAA" => DnsRecordType::Aaaa,
            "MX" => DnsRecordType::Mx,
            "NS" => DnsRecordType::Ns,
            _ => DnsRecordType::Srv,
        };
        Self {
            names: settings.texts("names").to_vec(),
            record_type,
            port: settings.port(),
            refresh_interval: settings.duration("refresh_interval"),
        }
    }

    fn build(&self, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
        Ok(Box::new(Lookups::mechanism(self, context)))
    }
}

/// A type of DNS records that name targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DnsRecordType {
    /// Hosts with ports.
    Srv,
    /// IPv4 addresses.
    A,
    /// IPv6 addresses.
    Aaaa,
    /// Mail servers.
    Mx,
    /// Name servers.
    Ns,
}

/// Looks up names.
struct Lookups {
    config: DnsConfig,
    /// The names, for logs.
    label: String,
    /// The DNS servers; `None` for those of the system.
    servers: Option<ResolverConfig>,
    metrics: Metrics,
}

impl Lookups {
    fn mechanism(config: &DnsConfig, context: &Context) -> Poller<Self> {
        Poller::new(Self::new(config.clone(), None, context.metrics.clone()), config.refresh_interval, context)
    }

    fn new(config: DnsConfig, servers: Option<ResolverConfig>, metrics: Metrics) -> Self {
        let label = config.names.join(", ");
        Self { config, label, servers, metrics }
    }

    /// The system's settings are read for each refresh, because they may change.
    async fn resolver(&self) -> Result<TokioResolver, NetError> {
        let (config, mut options) = match &self.servers {
            Some(servers) => (servers.clone(), ResolverOpts::default()),
            None => {
                tokio::task::spawn_blocking(read_system_conf).await.map_err(|_| "the runtime is shutting down")??
            }
        };
        options.use_hosts_file = ResolveHosts::Never;
        options.cache_size = 0;
        options.edns0 = true;
        let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        *builder.options_mut() = options;
        builder.build()
    }

    /// The target group of a name. A name that does not exist, or has no such records, has no targets.
    async fn look_up(&self, resolver: &TokioResolver, name: &str) -> Result<TargetGroup, NetError> {
        let record_type = match self.config.record_type {
            DnsRecordType::Srv => RecordType::SRV,
            DnsRecordType::A => RecordType::A,
            DnsRecordType::Aaaa => RecordType::AAAA,
            DnsRecordType::Mx => RecordType::MX,
            DnsRecordType::Ns => RecordType::NS,
        };
        let mut targets = match resolver.lookup(name, record_type).await {
            Ok(found) => found.answers().iter().filter_map(|record| self.target(name, &record.data)).collect(),
            Err(error) if error.is_no_records_found() => Vec::new(),
            Err(error) => return Err(error),
        };
        // Servers change the order for each request.
        targets.sort();
        Ok(TargetGroup { source: name.to_owned(), targets, labels: Labels::empty() })
    }

    fn target(&self, name: &str, data: &RData) -> Option<Labels> {
        let host = |name: &Name| name.to_string().trim_end_matches('.').to_owned();
        let mut more = Vec::new();
        let (host, port) = match data {
            RData::A(address) => (address.to_string(), self.config.port),
            RData::AAAA(address) => (address.to_string(), self.config.port),
            RData::SRV(record) => {
                more.push(("__meta_dns_srv_record_target", record.target.to_string()));
                more.push(("__meta_dns_srv_record_port", record.port.to_string()));
                (host(&record.target), record.port)
            }
            RData::MX(record) => {
                more.push(("__meta_dns_mx_record_target", record.exchange.to_string()));
                (host(&record.exchange), self.config.port)
            }
            RData::NS(record) => {
                more.push(("__meta_dns_ns_record_target", record.0.to_string()));
                (host(&record.0), self.config.port)
            }
            // Aliases come with the records that they lead to.
            _ => return None,
        };
        let address = host_and_port(&host, port);
        let pairs = [("__address__", address.as_str()), ("__meta_dns_name", name)];
        Some(Labels::from_pairs(pairs.into_iter().chain(more.iter().map(|(name, value)| (*name, value.as_str())))))
    }
}

impl Source for Lookups {
    const NAME: &'static str = DnsConfig::NAME;

    fn name(&self) -> &str {
        &self.label
    }

    async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
        let resolver = self.resolver().await.map_err(|error| RefreshError::DnsSettings(Box::new(error)))?;
        let names = &self.config.names;
        let answers = join_all(names.iter().map(|name| self.look_up(&resolver, name))).await;
        let mut groups = Vec::new();
        let mut last_error = None;
        for (name, answer) in names.iter().zip(answers) {
            self.metrics.dns_lookups.inc();
            match answer {
                Ok(group) => groups.push(group),
                Err(error) => {
                    self.metrics.dns_lookup_failures.inc();
                    last_error = Some(RefreshError::Lookup(name.clone(), Box::new(error)));
                }
            }
        }
        match last_error {
            // Other names have targets, which must not wait.
            Some(error) if !groups.is_empty() => {
                let error = error.to_string();
                tracing::warn!(error, "cannot look up all names, keeping the last targets of those that failed");
                Ok(groups)
            }
            Some(error) => Err(error),
            None => Ok(groups),
        }
    }
}

#[cfg(test)]
mod tests;
