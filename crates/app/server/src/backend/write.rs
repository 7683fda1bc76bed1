//! Samples that clients write.

use std::collections::BTreeSet;

use api::WriteError;
use model::TenantId;
use push_writer::{PairLabels, WriteOptions};
use pushgateway::PushError;
use receiver::{Deltas, GroupChange, GroupLabels, OtlpSettings, Promoted, Rejection, Written};

use super::ProcessBackend;

impl ProcessBackend {
    /// Changes a group of pushed metrics.
    pub(super) async fn change_pushed_group(
        &self,
        tenant: &TenantId,
        group: &GroupLabels,
        change: GroupChange,
    ) -> Result<(), WriteError> {
        let disabled = || WriteError::Invalid("this process does not take pushed metrics".to_owned());
        let pushgateway = self.pushgateway.as_ref().ok_or_else(disabled)?;
        pushgateway.change(tenant, group, change).await.map_err(|error| match error {
            PushError::Unavailable(fault) => WriteError::Unavailable(fault),
            PushError::Invalid(fault) => WriteError::Invalid(fault),
        })
    }

    /// The section `otlp` of the configuration, and flags.
    pub(super) fn settings_of_otlp(&self) -> OtlpSettings {
        let loaded = self.settings.current();
        let otlp = &loaded.config.otlp;
        let names = |names: &[String]| names.iter().cloned().collect::<BTreeSet<String>>();
        let strategy = otlp.translation_strategy.as_str();
        OtlpSettings {
            adds_suffixes: matches!(strategy, "UnderscoreEscapingWithSuffixes" | "NoUTF8EscapingWithSuffixes"),
            // As in Prometheus, an empty strategy translates nothing.
            allows_utf8: !strategy.starts_with("UnderscoreEscaping"),
            promoted: match otlp.promote_all_resource_attributes {
                true => Promoted::AllBut(names(&otlp.ignore_resource_attributes)),
                false => Promoted::Only(names(&otlp.promote_resource_attributes)),
            },
            keeps_identifying_attributes: otlp.keep_identifying_resource_attributes,
            converts_histograms: otlp.convert_histograms_to_nhcb,
            promotes_scope: otlp.promote_scope_metadata,
            prefixes_underscores: otlp.label_name_underscore_sanitization,
            keeps_underscores: otlp.label_name_preserve_multiple_underscores,
            deltas: match ["otlp-deltatocumulative", "otlp-native-delta-ingestion"].map(|name| self.flags.enables(name))
            {
                [true, _] => Deltas::Summed,
                [false, true] => Deltas::Stored,
                [false, false] => Deltas::Refused,
            },
            adds_types: self.flags.enables("type-and-unit-labels"),
            lookback: self.flags.query.lookback_delta,
        }
    }

    /// Stores samples, and returns what the shards have rejected.
    pub(super) async fn write_series(&self, tenant: &TenantId, written: Written) -> Result<Vec<Rejection>, WriteError> {
        let absent = || WriteError::Unavailable("this process does not store samples".to_owned());
        let writer = self.writer.as_ref().ok_or_else(absent)?;
        let window = self.settings.current().config.storage.tsdb.as_ref().map(|tsdb| tsdb.out_of_order_time_window);
        let pairs =
            PairLabels { cluster: &self.flags.receiver.cluster_label, replica: &self.flags.receiver.replica_label };
        let options = WriteOptions { out_of_order_window: window.unwrap_or_default(), pairs };
        writer.write(tenant, written, options).await
    }
}
