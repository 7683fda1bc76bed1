//! The features of a process, apart from the API and PromQL, in the categories of `/api/v1/features`.

use std::collections::BTreeMap;

use api::Features;

use crate::flags::ServerFlags;

/// Whether each feature that Prometheus lists is supported.
pub(crate) fn features(flags: &ServerFlags) -> Features {
    let exemplars = flags.enables("exemplar-storage");
    let starts = flags.enables("st-storage");
    let types = flags.enables("type-and-unit-labels");
    let sums = flags.enables("otlp-deltatocumulative");
    let deltas = flags.enables("otlp-native-delta-ingestion");
    [
        category("otlp_receiver", [("delta_conversion", sums), ("native_delta_ingestion", deltas)]),
        category(
            "prometheus",
            // `stringlabels` is a memory layout of the Go implementation.
            [
                ("agent_mode", false),
                ("auto_reload_config", flags.reloads_automatically()),
                ("server_mode", true),
                ("stringlabels", false),
            ],
        ),
        category("rules", [("concurrent_rule_eval", true), ("keep_firing_for", true), ("query_offset", true)]),
        category(
            "scrape",
            [
                ("extra_scrape_metrics", true),
                ("openmetrics2", flags.enables("openmetrics2")),
                ("st-synthesis", flags.enables("st-synthesis")),
                ("start_timestamp_zero_ingestion", flags.enables("created-timestamp-zero-ingestion")),
                ("type_and_unit_labels", types),
            ],
        ),
        category("service_discovery_providers", config::discovery::mechanism_support()),
        category("templating_functions", TEMPLATE_FUNCTIONS.map(|name| (name, true))),
        category(
            "tsdb",
            [
                ("delayed_compaction", false),
                ("exemplar_storage", exemplars),
                ("histograms_st_encoding", starts),
                // A query reads one view of each shard, which never changes.
                ("isolation", true),
                ("native_histograms", true),
                ("st_storage", starts),
                ("use_uncached_io", false),
                ("xor2_encoding", false),
            ],
        ),
        category("ui", [("ui_v2", false), ("ui_v3", false)]),
    ]
    .into()
}

fn category(name: &str, features: impl IntoIterator<Item = (&'static str, bool)>) -> (String, BTreeMap<String, bool>) {
    (name.to_owned(), features.into_iter().map(|(name, is_on)| (name.to_owned(), is_on)).collect())
}

/// The functions of templates in rules.
const TEMPLATE_FUNCTIONS: [&str; 29] = [
    "args",
    "externalURL",
    "first",
    "graphLink",
    "humanize",
    "humanize1024",
    "humanizeDuration",
    "humanizePercentage",
    "humanizeTimestamp",
    "label",
    "match",
    "now",
    "parseDuration",
    "pathPrefix",
    "query",
    "reReplaceAll",
    "safeHtml",
    "sortByLabel",
    "stripDomain",
    "stripPort",
    "strvalue",
    "tableLink",
    "title",
    "toDuration",
    "toLower",
    "toTime",
    "toUpper",
    "urlQueryEscape",
    "value",
];

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn every_feature_of_prometheus_is_listed() {
        let Some(golden) = testkit::read_shared("conformance/http_api/features.json") else { return };
        let golden: Features = serde_json::from_str(&golden).expect("the document is one of features");
        let ours = features(&ServerFlags::parse_from(["ringwood"]));
        for (category, names) in
            golden.iter().filter(|(category, _)| *category != "api" && !category.starts_with("promql"))
        {
            // The golden file is from an older version, which has fewer features.
            let missing: Vec<_> = names.keys().filter(|name| !ours[category].contains_key(*name)).collect();
            assert!(missing.is_empty(), "{category}: {missing:?}");
        }
    }
}
