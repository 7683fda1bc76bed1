//! The Prometheus resource, as far as it has meaning for scraping, and for the namespaces of rules.

use std::collections::BTreeMap;

use crate::credentials::{BasicAuth, FileAuthorization};
use crate::json::object;
use crate::limits::Limits;
use crate::metadata::Metadata;
use crate::proxy::Proxy;
use crate::references::KeyRef;
use crate::relabelings::Relabeling;
use crate::selector::LabelSelector;
use crate::tls::FileTls;
use crate::values::{ByteSize, Duration};

object! {
    /// A Prometheus resource: which objects it selects, and what holds for all of them.
    pub struct Prometheus {
        kind: String = "kind",
        /// The identity.
        pub metadata: Metadata = "metadata",
        pub(crate) spec: PrometheusSpec = "spec",
    }
}

impl Prometheus {
    /// Whether this is a PrometheusAgent, which has no rules.
    pub(crate) fn is_agent(&self) -> bool {
        self.kind == "PrometheusAgent"
    }
}

object! {
    pub(crate) struct PrometheusSpec {
        pub(crate) version: String = "version",
        /// `DaemonSet` for an agent on each node; only in a PrometheusAgent.
        pub(crate) mode: String = "mode",
        pub(crate) shards: Option<i64> = "shards",
        pub(crate) sharding_strategy: ShardingStrategy = "shardingStrategy",

        pub(crate) service_monitor_selector: Option<LabelSelector> = "serviceMonitorSelector",
        pub(crate) service_monitor_namespace_selector: Option<LabelSelector> = "serviceMonitorNamespaceSelector",
        pub(crate) pod_monitor_selector: Option<LabelSelector> = "podMonitorSelector",
        pub(crate) pod_monitor_namespace_selector: Option<LabelSelector> = "podMonitorNamespaceSelector",
        pub(crate) probe_selector: Option<LabelSelector> = "probeSelector",
        pub(crate) probe_namespace_selector: Option<LabelSelector> = "probeNamespaceSelector",
        pub(crate) scrape_config_selector: Option<LabelSelector> = "scrapeConfigSelector",
        pub(crate) scrape_config_namespace_selector: Option<LabelSelector> = "scrapeConfigNamespaceSelector",
        pub(crate) ignore_namespace_selectors: bool = "ignoreNamespaceSelectors",

        pub(crate) scrape_interval: Duration = "scrapeInterval",
        pub(crate) scrape_timeout: Duration = "scrapeTimeout",
        pub(crate) evaluation_interval: Duration = "evaluationInterval",
        pub(crate) rule_query_offset: Option<Duration> = "ruleQueryOffset",
        pub(crate) query_log_file: String = "queryLogFile",
        pub(crate) scrape_failure_log_file: Option<String> = "scrapeFailureLogFile",
        pub(crate) scrape_protocols: Vec<String> = "scrapeProtocols",
        pub(crate) external_labels: BTreeMap<String, String> = "externalLabels",
        pub(crate) prometheus_external_label_name: Option<String> = "prometheusExternalLabelName",
        pub(crate) replica_external_label_name: Option<String> = "replicaExternalLabelName",
        pub(crate) name_validation_scheme: Option<String> = "nameValidationScheme",
        pub(crate) name_escaping_scheme: Option<String> = "nameEscapingScheme",
        pub(crate) convert_classic_histograms: Option<bool> = "convertClassicHistogramsToNHCB",
        pub(crate) scrape_classic_histograms: Option<bool> = "scrapeClassicHistograms",
        pub(crate) scrape_native_histograms: Option<bool> = "scrapeNativeHistograms",

        pub(crate) limits: Limits = inline,
        pub(crate) body_size_limit: Option<ByteSize> = "bodySizeLimit",
        pub(crate) enforced: EnforcedLimits = inline,
        pub(crate) enforced_body_size_limit: ByteSize = "enforcedBodySizeLimit",
        pub(crate) enforced_namespace_label: String = "enforcedNamespaceLabel",
        pub(crate) excluded_from_enforcement: Vec<ObjectReference> = "excludedFromEnforcement",
        /// The older form of these exclusions, which kube-prometheus-stack still writes for its default rules.
        pub(crate) excluded_rules: Vec<RuleReference> = "prometheusRulesExcludedFromEnforce",
        pub(crate) override_honor_labels: bool = "overrideHonorLabels",
        pub(crate) override_honor_timestamps: bool = "overrideHonorTimestamps",
        pub(crate) arbitrary_fs_access: FileAccess = "arbitraryFSAccessThroughSMs",

        pub(crate) pod_target_labels: Vec<String> = "podTargetLabels",
        pub(crate) scrape_classes: Vec<ScrapeClass> = "scrapeClasses",
        pub(crate) service_discovery_role: Option<String> = "serviceDiscoveryRole",
        pub(crate) api_server: Option<ApiServer> = "apiserverConfig",
        pub(crate) additional_scrape_configs: Option<OptionalKeyRef> = "additionalScrapeConfigs",
    }
}

object! {
    /// Limits that objects can't raise.
    pub(crate) struct EnforcedLimits {
        pub(crate) samples: Option<i64> = "enforcedSampleLimit",
        pub(crate) targets: Option<i64> = "enforcedTargetLimit",
        pub(crate) labels: Option<i64> = "enforcedLabelLimit",
        pub(crate) label_name_length: Option<i64> = "enforcedLabelNameLengthLimit",
        pub(crate) label_value_length: Option<i64> = "enforcedLabelValueLengthLimit",
        pub(crate) dropped_targets: Option<i64> = "enforcedKeepDroppedTargets",
    }
}

object! {
    pub(crate) struct ShardingStrategy {
        /// `Topology` for shards that belong to zones.
        pub(crate) mode: String = "mode",
        pub(crate) topology: Option<Topology> = "topology",
    }
}

object! {
    pub(crate) struct Topology {
        pub(crate) external_label_name: Option<String> = "externalLabelName",
        pub(crate) zones: Vec<String> = "values",
    }
}

object! {
    /// An object, or all of a kind in a namespace if there is no name.
    pub(crate) struct ObjectReference {
        pub(crate) group: String = "group",
        pub(crate) resource: String = "resource",
        pub(crate) namespace: String = "namespace",
        pub(crate) name: String = "name",
    }
}

object! {
    /// A PrometheusRule.
    pub(crate) struct RuleReference {
        pub(crate) namespace: String = "ruleNamespace",
        pub(crate) name: String = "ruleName",
    }
}

object! {
    pub(crate) struct FileAccess {
        pub(crate) deny: bool = "deny",
    }
}

object! {
    /// Settings for the objects that name this class, or for all that name none.
    pub(crate) struct ScrapeClass {
        pub(crate) name: String = "name",
        pub(crate) default: bool = "default",
        pub(crate) fallback_scrape_protocol: Option<String> = "fallbackScrapeProtocol",
        pub(crate) tls: Option<FileTls> = "tlsConfig",
        pub(crate) authorization: Option<FileAuthorization> = "authorization",
        pub(crate) relabelings: Vec<Relabeling> = "relabelings",
        pub(crate) metric_relabelings: Vec<Relabeling> = "metricRelabelings",
        pub(crate) attach_metadata: Option<AttachMetadata> = "attachMetadata",
    }
}

object! {
    /// Metadata of related objects for each target.
    pub(crate) struct AttachMetadata {
        pub(crate) node: Option<bool> = "node",
    }
}

object! {
    /// How service discovery reaches the API server.
    pub(crate) struct ApiServer {
        pub(crate) host: String = "host",
        pub(crate) basic_auth: Option<BasicAuth> = "basicAuth",
        pub(crate) bearer_token: Hidden = "bearerToken",
        pub(crate) bearer_token_file: String = "bearerTokenFile",
        pub(crate) authorization: Option<FileAuthorization> = "authorization",
        pub(crate) tls: Option<FileTls> = "tlsConfig",
        pub(crate) proxy: Proxy = inline,
    }
}

object! {
    /// A key of a Secret that may be missing.
    pub(crate) struct OptionalKeyRef {
        pub(crate) key: KeyRef = inline,
        pub(crate) is_optional: bool = "optional",
    }
}

/// A secret that is part of the resource.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Hidden(pub(crate) String);

impl std::fmt::Debug for Hidden {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("<secret>")
    }
}

impl crate::json::Json for Hidden {
    fn read(value: &serde_json::Value) -> Result<Self, crate::Invalid> {
        String::read(value).map(Self)
    }
}
