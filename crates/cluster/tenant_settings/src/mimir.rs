//! The limits of Mimir that Ringwood lacks. A file may have the harmless ones, which get a warning.
//!
//! A limit that only protects or tunes Mimir is harmless. A limit that changes results, isolates or delivers alerts is harmless only
//! with a value that describes what Ringwood does. All names are spelled out, so that a misspelled name is a mistake.

use std::sync::LazyLock;
use std::time::Duration;

use yaml::{Content, Node, Reader, Value};

/// The keys of the limits that are harmless with any value, as regular expressions. Some are from earlier releases of Mimir.
const HARMLESS: &[&str] = &[
    "active_series_((additional_)?custom_trackers|limit_response_code|results_max_size_bytes)",
    "(additional_)?cost_attribution_trackers",
    "alertmanager_max_(alerts|dispatcher_aggregation_groups|silences|templates)(_count)?",
    "alertmanager_max_(alerts|config|grafana_config|grafana_state|silence|template)_size_bytes",
    "alertmanager_notification_rate_limit(_per_integration)?",
    "alertmanager_notify_hook_(receivers|timeout)",
    "blocked_label_names_for_label_value_bytes",
    "cache_unaligned_requests",
    "cardinality_(analysis_enabled|analysis_max_results|sharding_max_sharded_queries)",
    "compactor_block_upload_(enabled|max_block_size_bytes|validation_enabled|verify_chunks)",
    "compactor_(in_memory_tenant_meta_cache_size|max_lookback|max_per_block_upload_concurrency|partial_block_deletion_delay)",
    "compactor_((ooo_)?split_and_merge_shards|split_groups|tenant_shard_size)",
    "cost_attribution_cooldown",
    "(creation|past)_grace_period",
    "early_head_compaction_(min_estimated_series_reduction_percentage|owned_series_threshold)",
    "enable_delayed_name_removal",
    "enabled_promql_(binop_fill_modifiers|experimental_functions|extended_range_selectors)",
    "enforce_(metadata_metric_name|out_of_order_window_on_distributor)",
    "(float|histogram)_chunk_encoding",
    "ha_max_clusters",
    "ha_tracker_((sample_)?failover_timeout|per_sample_dedupe|update_timeout(_jitter_max)?)",
    "ignore_ooo_exemplars",
    "ingestion_(artificial_delay|burst_factor|(partitions_)?tenant_shard_size|partitions_tenant_write_shard_size)",
    "label_names_and_values_results_max_size_bytes",
    "label_value_(bytes_metric_threshold|length_over_limit_strategy)",
    "label_values_max_cardinality_label_names_per_request",
    "labels_query_optimizer_enabled",
    "limited_queries",
    "max_active_series_(additional_custom_trackers|per_user)",
    "max_blocks_per_store_request",
    "max_cache_freshness",
    "max_cost_attribution_(cardinality(_per_user)?|labels_per_user)",
    "max_estimated_fetched_chunks_per_query_multiplier",
    "max_exemplars_per_series_per_request",
    "max_fetched_chunk(s|_bytes)_per_query",
    "max_global_exemplars_per_user",
    "max_global_metadata_per_(user|metric)",
    "max_(label_names|label_values|search|series_query)_limit",
    "max_label_names_per_info_series",
    "max_(labels|partial)_query_length",
    "max_metadata_length",
    "max_native_histogram_buckets",
    "max_queriers_per_tenant",
    "max_query_(expression_size_bytes|length|parallelism)",
    "merge_duplicate_timeseries",
    "metadata_default_time_range",
    "name_validation_scheme",
    "ooo_native_histograms_ingestion_enabled",
    "out_of_order_(blocks_external_label_enabled|time_window)",
    "prom2_range_compat",
    "query_ingesters_within",
    "query_sharding_(max_regexp_size_bytes|max_sharded_queries|subset_labels_enabled|total_shards)",
    "reduce_native_histogram_over_max_buckets",
    "request_(rate|burst_size)",
    "results_cache_ttl(_for_(cardinality_query|errors|labels_query|out_of_order_time_window))?",
    "ruler_(evaluation_consistency_max_delay|sync_rules_on_changes_enabled|tenant_shard_size)",
    "ruler_max_(independent_rule_evaluation_concurrency_per_tenant|rule_evaluation_results)",
    "ruler_max_(rule_groups_per_tenant|rules_per_rule_group)_by_namespace",
    "separate_metrics_group_label",
    "service_overload_status_code_on_rate_limit_enabled",
    "split_instant_queries_by_interval",
    "store_gateway_tenant_shard_size(_per_zone)?",
    "subquery_spin_off_enabled",
    "usage_tracker_received_series_estimation_enabled",
];

const OTLP: &str = "the section otlp of the receivers' --config.file says how OTLP is translated for all tenants";
const PAIRS: &str = "--receiver.cluster-label and --receiver.replica-label name the labels of HA pairs for all tenants";
const RULES: &str = "all rules of a tenant are evaluated, so delete those that must not run";
const ENCRYPTION: &str = "all tenants share the bucket and its encryption";
const FIREWALL: &str = "notifications are sent by your Alertmanager, so restrict its network";

/// The other limits, each with its harmless value and with what a user can do instead of setting another value.
const RESTRICTED: &[(&str, Harmless, &str)] = &[
    ("accept_ha_samples", Harmless::Flag(true), PAIRS),
    ("alertmanager_notify_hook_url", Harmless::Empty, "notifications are sent by your Alertmanager"),
    ("alertmanager_receivers_firewall_block_cidr_networks", Harmless::Empty, FIREWALL),
    ("alertmanager_receivers_firewall_block_private_addresses", Harmless::Flag(false), FIREWALL),
    ("align_queries_with_step", Harmless::Flag(false), "a query is evaluated at the times that its client asks for"),
    ("blocked_requests", Harmless::Empty, "use blocked_queries, or the rights of --access.file"),
    ("ha_cluster_label", Harmless::Text("cluster"), PAIRS),
    ("ha_replica_label", Harmless::Text("__replica__"), PAIRS),
    (
        "ingest_storage_read_consistency",
        Harmless::Text("eventual"),
        "a client can send the header X-Read-Consistency: strong",
    ),
    (
        "max_query_lookback",
        Harmless::NoTime,
        "queries read all stored samples, so use retention_policy to remove old ones",
    ),
    (
        "native_histograms_ingestion_enabled",
        Harmless::Flag(true),
        "use drop_series for histograms that must not be stored",
    ),
    ("otel_convert_histograms_to_nhcb", Harmless::Flag(false), OTLP),
    (
        "otel_created_timestamp_zero_ingestion_enabled",
        Harmless::Flag(false),
        "give the receivers --enable-feature=created-timestamp-zero-ingestion",
    ),
    ("otel_keep_identifying_resource_attributes", Harmless::Flag(false), OTLP),
    ("otel_label_name_preserve_multiple_underscores", Harmless::Flag(true), OTLP),
    ("otel_label_name_underscore_sanitization", Harmless::Flag(true), OTLP),
    ("otel_metric_suffixes_enabled", Harmless::Flag(true), OTLP),
    (
        "otel_native_delta_ingestion",
        Harmless::Flag(false),
        "give the receivers --enable-feature=otlp-native-delta-ingestion",
    ),
    ("otel_promote_scope_metadata", Harmless::Flag(false), OTLP),
    ("otel_translation_strategy", Harmless::Text("UnderscoreEscapingWithSuffixes"), OTLP),
    ("promote_otel_resource_attributes", Harmless::Empty, OTLP),
    ("ruler_alerting_rules_evaluation_enabled", Harmless::Flag(true), RULES),
    ("ruler_evaluation_delay_duration", Harmless::NoTime, "give the rule groups a query_offset"),
    ("ruler_protected_namespaces", Harmless::Empty, "the rights of --access.file say who may change rules"),
    ("ruler_recording_rules_evaluation_enabled", Harmless::Flag(true), RULES),
    ("s3_sse_kms_encryption_context", Harmless::Empty, ENCRYPTION),
    ("s3_sse_kms_key_id", Harmless::Empty, ENCRYPTION),
    ("s3_sse_type", Harmless::Empty, ENCRYPTION),
];

static KEYS: LazyLock<re2::Regex> =
    LazyLock::new(|| re2::Regex::anchored(&key_pattern()).expect("the patterns are valid"));

/// The value of a limit that describes what Ringwood does by default.
#[derive(Clone, Copy)]
enum Harmless {
    Flag(bool),
    /// This text, or the empty text, which leaves the choice to the server.
    Text(&'static str),
    /// An empty text or list.
    Empty,
    /// A duration of 0.
    NoTime,
}

/// A regular expression for the keys of all these limits. The schema of the chart has the same.
pub(crate) fn key_pattern() -> String {
    Vec::from_iter(HARMLESS.iter().copied().chain(RESTRICTED.iter().map(|(key, ..)| *key))).join("|")
}

pub(crate) fn is_ignored(key: &str) -> bool {
    KEYS.is_match(key)
}

/// Why a setting is refused; `None` unless the setting is one of these limits, and has a value that is not harmless.
pub(crate) fn refusal(key: &str, value: &Node) -> Option<String> {
    let (.., instead) = RESTRICTED.iter().find(|(name, harmless, _)| *name == key && !harmless.describes(value))?;
    Some(format!("Ringwood can't apply this limit of Mimir. Remove the setting: {instead}"))
}

/// A mapping of settings without these limits.
pub(crate) fn without_ignored(node: &Node) -> Node {
    let mut node = node.clone();
    if let Content::Mapping(entries) = &mut node.content {
        entries.retain(|(key, _)| !key.text().is_some_and(is_ignored));
    }
    node
}

impl Harmless {
    fn describes(self, value: &Node) -> bool {
        match self {
            Self::Flag(expected) => read(value) == Some(expected),
            Self::Text(expected) => value.text().is_some_and(|text| text.is_empty() || text == expected),
            Self::Empty => value.text() == Some("") || read::<Vec<String>>(value).is_some_and(|list| list.is_empty()),
            Self::NoTime => read(value) == Some(Duration::ZERO),
        }
    }
}

/// The value of a node; `None` if the node has another type.
fn read<T: Value + Default>(node: &Node) -> Option<T> {
    let mut value = T::default();
    let mut reader = Reader::default();
    reader.read(node, &mut value);
    reader.finish(value).ok()
}
