//! Refuses new settings that are well formed, but would not do what they say.
//!
//! Stored settings are not checked here, because those that an earlier release has accepted stay in force.

use model::NameScheme;
use series_filter::common_value;
use yaml::{Node, Reader};

use crate::document::{Document, InvalidSettings, Layer};
use crate::drops::DROP_SERIES;
use crate::mimir;
use crate::settings::Settings;

impl Document {
    pub(crate) fn check_effects(&self, site_label: &str) -> Result<(), InvalidSettings> {
        let mut reader = Reader::default();
        for tenant in [None].into_iter().chain(self.tenants().map(Some)) {
            let Some(layer) = self.layer(tenant) else { continue };
            let path = tenant.map_or_else(|| "defaults".to_owned(), |tenant| format!("overrides.{tenant}"));
            reader.in_key(&path, |reader| layer.report_refusals(site_label, reader));
        }
        reader.finish(()).map_err(InvalidSettings)
    }
}

impl Layer {
    /// Checks that each setting would do what it says, in a cluster whose sites are named by `site_label`.
    ///
    /// # Errors
    /// All settings that would not.
    pub fn check_effects(&self, site_label: &str) -> Result<(), InvalidSettings> {
        let mut reader = Reader::default();
        self.report_refusals(site_label, &mut reader);
        reader.finish(()).map_err(InvalidSettings)
    }

    fn report_refusals(&self, site_label: &str, reader: &mut Reader) {
        let settings = self.settings();
        for (key, value) in self.nodes() {
            reader.in_key(key, |reader| {
                if let Some(why) = mimir::refusal(key, value) {
                    reader.invalid(value, why);
                }
                for (index, item) in value.items().enumerate() {
                    if let Some(why) = item_refusal(&settings, key, index, item, site_label) {
                        reader.in_item(index, |reader| reader.invalid(item, why));
                    }
                }
            });
        }
    }
}

/// Why an item in the list of a setting is refused.
fn item_refusal(settings: &Settings, key: &str, index: usize, item: &Node, site_label: &str) -> Option<String> {
    let merges = |what: &str, how: &str| {
        format!("{what} the label {site_label:?}, which would merge the series of different sites. {how}")
    };
    match key {
        "drop_labels" => {
            (item.text() == Some(site_label)).then(|| merges("the setting removes", "Take that label off the list"))
        }
        "metric_relabel_configs" => {
            let rule = settings.metric_relabel_configs.get(index)?.compile(NameScheme::Utf8).ok()?;
            let removes_from_some = rule.config().target_label == site_label && rule.config().replacement.is_empty();
            Some(if removes_from_some || common_value(&rule, site_label)?.is_empty() {
                let how = "Let the rule keep that label. A rule that copies another label to it needs regex: (.+)";
                merges("the rule can remove", how)
            } else {
                let how =
                    format!("To name only series without a site, add source_labels: [{site_label}] and regex: ''");
                merges("the rule gives all series one value of", &how)
            })
        }
        DROP_SERIES => {
            let without = &settings.drop_series.get(index)?.without;
            if without.is_empty() && item.get("without").is_some() {
                return Some(
                    "without is empty. Name the labels to sum away, or remove without to drop the series".to_owned(),
                );
            }
            let has_site = without.iter().any(|label| label == site_label);
            has_site.then(|| merges("without names", "Take that label off the list"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, TenantId, Timestamp};
    use series_filter::{Context, Verdict};

    use crate::{Document, Stored, Tenants};

    fn parse(setting: &str) -> Result<Document, crate::InvalidSettings> {
        Document::parse(format!("overrides:\n  shop:\n    {setting}").as_bytes())
    }

    #[track_caller]
    fn assert_refused(setting: &str, expected: &str) {
        let key = setting.split(':').next().unwrap();
        let mistake = parse(setting).expect_err(setting).to_string();
        assert!(
            mistake.starts_with(&format!("line 3: overrides.shop.{key}")) && mistake.contains(expected),
            "{mistake}"
        );
    }

    #[test]
    fn limits_of_mimir_that_change_results_need_the_value_that_describes_ringwood() {
        for (key, refused, harmless) in [
            ("accept_ha_samples", "false", "true"),
            ("alertmanager_notify_hook_url", "http://hook", "''"),
            ("align_queries_with_step", "yes", "false"),
            ("blocked_requests", "[{path: /api/v1/series}]", "[]"),
            ("ha_replica_label", "replica", "__replica__"),
            ("max_query_lookback", "30d", "0s"),
            ("max_query_lookback", "soon", "0"),
            ("promote_otel_resource_attributes", "k8s.cluster.name", "''"),
            ("ruler_alerting_rules_evaluation_enabled", "false", "true"),
            ("s3_sse_type", "SSE-KMS", "null"),
        ] {
            assert_refused(&format!("{key}: {refused}"), "Remove the setting");
            assert!(parse(&format!("{key}: {harmless}")).unwrap().warning().unwrap().ends_with(key));
        }
    }

    #[test]
    fn settings_that_would_merge_sites_are_refused() {
        assert_refused("drop_labels: [pod, cluster]", "[1]: the setting removes the label \"cluster\"");
        assert_refused("drop_series: [{selector: a, without: [cluster]}]", "without names the label");
        for (rule, expected) in [
            ("{action: labeldrop, regex: 'clu.*'}", "can remove"),
            ("{action: labelkeep, regex: '__name__|job'}", "can remove"),
            ("{source_labels: [k8s_cluster], target_label: cluster}", "regex: (.+)"),
            ("{source_labels: [job], regex: ceph, target_label: cluster, replacement: ''}", "can remove"),
            ("{target_label: cluster, replacement: prod}", "one value"),
            ("{source_labels: [__name__], regex: '.+', target_label: cluster, replacement: prod}", "one value"),
            ("{source_labels: [__meta_tenant_id], regex: '(.+)', target_label: cluster}", "one value"),
            ("{source_labels: [cluster], regex: '.+', target_label: cluster, replacement: prod}", "one value"),
        ] {
            assert_refused(&format!("metric_relabel_configs: [{rule}]"), expected);
        }
        for rule in [
            "{source_labels: [k8s_cluster], regex: '(.+)', target_label: cluster}",
            "{source_labels: [cluster], regex: '', target_label: cluster, replacement: prod}",
            "{source_labels: [cluster], regex: eu, action: keep}",
            "{action: labelmap, regex: 'k8s_(.+)'}",
        ] {
            parse(&format!("metric_relabel_configs: [{rule}]")).unwrap();
        }
        let with_site =
            |label: &str| Document::parse_for(format!("defaults: {{drop_labels: [{label}]}}").as_bytes(), "site");
        assert_eq!(["cluster", "site"].map(|label| with_site(label).is_ok()), [true, false]);
    }

    #[test]
    fn an_empty_without_is_refused() {
        for empty in ["[]", "", "null", "[null]"] {
            assert_refused(&format!("drop_series: [{{selector: a, without: {empty} }}]"), "without is empty");
        }
    }

    #[test]
    fn stored_settings_stay_in_force_although_a_file_with_them_is_refused() {
        let text =
            b"defaults: {max_query_lookback: 1d, otel_unknown: 1, ingestion_rate: 3, retention_policy: ['raw: 7d'], \
                     drop_labels: [pod, cluster], drop_series: [{selector: b, without: []}]}";
        assert!(Document::parse(text).is_err());
        let file = Document::parse_stored(text);
        assert_eq!(file.policies().len(), 1);
        let tenants = Tenants::default();
        tenants.set(&Stored { file, ..Stored::default() });
        let tenant = TenantId::default();
        assert_eq!(tenants.of(&tenant).ingestion_rate, 3.0);
        let context = Context { tenant: &tenant, site_label: "cluster", pair_labels: None, now: Timestamp(0) };
        let decide = |name| {
            let labels = Labels::from_pairs([("__name__", name), ("cluster", "eu"), ("pod", "x")]);
            tenants.filter(&tenant).unwrap().decide(labels.borrowed(), &context)
        };
        assert_eq!(decide("a"), Verdict::Relabel(Labels::from_pairs([("__name__", "a"), ("cluster", "eu")])));
        assert!(matches!(decide("b"), Verdict::Drop(_)));
    }
}
