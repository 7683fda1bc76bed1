//! The limits of Mimir that have no effect here. They get a warning, so that a file of Mimir can be used as it is.

use std::sync::LazyLock;

use yaml::{Content, Node};

/// Their keys, as regular expressions. The schema of the chart has the same.
pub(crate) const PATTERNS: &[&str] = &[
    "accept_ha_samples",
    "active_series_(additional_)?custom_trackers",
    "active_series_results_max_size_bytes",
    "alertmanager_.*",
    "align_queries_with_step",
    "blocked_requests",
    "cache_unaligned_requests",
    "cardinality_.*",
    "compactor_(block_upload|max|partial|split|tenant)_.*",
    "cost_attribution_cooldown",
    "creation_grace_period",
    "enabled_promql_.*",
    "enforce_metadata_metric_name",
    "ha_.*",
    "ignore_ooo_exemplars",
    "ingest_storage_.*",
    "ingestion_burst_factor",
    "ingestion_(partitions_)?tenant_shard_size",
    "label_(names_and_)?values_.*",
    "limited_queries",
    "max_cache_freshness",
    "max_cost_attribution_.*",
    "max_estimated_fetched_chunks_per_query_multiplier",
    "max_exemplars_per_series_per_request",
    "max_fetched_chunk(s|_bytes)_per_query",
    "max_global_exemplars_per_user",
    "max_global_metadata_per_(user|metric)",
    "max_label_names_per_info_series",
    "max_(labels|partial)_query_length",
    "max_metadata_length",
    "max_native_histogram_buckets",
    "max_queriers_per_tenant",
    "max_query_(expression_size_bytes|length|lookback|parallelism)",
    "max_series_query_limit",
    "(ooo_)?native_histograms_ingestion_enabled",
    "otel_.*",
    "out_of_order_.*",
    "past_grace_period",
    "promote_otel_resource_attributes",
    "query_ingesters_within",
    "query_sharding_.*",
    "reduce_native_histogram_over_max_buckets",
    "request_(rate|burst_size)",
    "results_cache_.*",
    "ruler_.*_(enabled|by_namespace)",
    "ruler_(evaluation_delay_duration|max_independent_rule_evaluation_concurrency_per_tenant|protected_namespaces|tenant_shard_size)",
    "s3_sse_.*",
    "separate_metrics_group_label",
    "split_instant_queries_by_interval",
    "store_gateway_tenant_shard_size",
];

static IGNORED: LazyLock<re2::Regex> =
    LazyLock::new(|| re2::Regex::anchored(&PATTERNS.join("|")).expect("the patterns are valid"));

pub(crate) fn is_ignored(key: &str) -> bool {
    IGNORED.is_match(key)
}

/// A mapping of settings without these limits, also in the mappings that are merged into it.
pub(crate) fn without_ignored(node: &Node) -> Node {
    let mut node = node.clone();
    if let Content::Mapping(entries) = &mut node.content {
        entries.retain(|(key, _)| !key.text().is_some_and(is_ignored));
    }
    node
}
