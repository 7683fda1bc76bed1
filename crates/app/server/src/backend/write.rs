//! Samples that clients write.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::{WriteBackend, WriteError};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use model::{TenantId, Timestamp};
use push_writer::{PairLabels, WriteOptions, filter_pushed};
use receiver::{Deltas, GroupChange, GroupLabels, OtlpSettings, Promoted, PushedGroup, Rejection, Written};
use series_filter::{Context, SENT_PAIR_LABEL};
use shared_state::StateError;

use super::ProcessBackend;

impl ProcessBackend {
    /// Runs a write, which fails as soon as the disk is full. Its sender repeats it, so it need not wait for room.
    async fn unless_full<T>(&self, write: impl Future<Output = Result<T, WriteError>>) -> Result<T, WriteError> {
        let mut refusal = self.refusal_of_samples.clone();
        let refused = async { refusal.wait_for(Option::is_some).await.ok()?.clone() };
        tokio::select! {
            biased;
            Some(why) = refused => Err(WriteError::Unavailable(why)),
            written = write => written,
        }
    }
}

impl WriteBackend for ProcessBackend {
    fn write<'a>(
        &'a self,
        tenant: &'a TenantId,
        mut written: Written,
    ) -> BoxFuture<'a, Result<Vec<Rejection>, WriteError>> {
        async move {
            let absent = || WriteError::Unavailable("this process does not store samples".to_owned());
            let writer = self.writer.as_ref().ok_or_else(absent)?;
            if written.series.iter().any(|series| series.labels.get(SENT_PAIR_LABEL).is_some()) {
                return Err(WriteError::Invalid(format!("the label {SENT_PAIR_LABEL} is reserved: rename it")));
            }
            let label = self.client.state().site_label();
            let out_of_order_window = self.settings.current().config.storage.out_of_order_window();
            let pairs =
                PairLabels { cluster: &self.flags.receiver.cluster_label, replica: &self.flags.receiver.replica_label };
            if let Some(filter) = self.tenants.filter(tenant) {
                let pair_labels = Some([pairs.cluster, pairs.replica]);
                let context =
                    Context { tenant, site_label: label.as_str(), pair_labels, now: Timestamp(self.clock.wall_ms()) };
                written.series = filter_pushed(written.series, &filter, &context, self.tenants.dropped_pushes());
            }
            // The relabelling may have named the sites.
            self.pushing_sites.note_request(tenant, &written.series, &label, self.clock.now());
            let first = written.series.iter().next();
            let site = first.map(|series| series.labels.get(label.as_str()).unwrap_or("").to_owned());
            let rate = self.tenants.of(tenant).ingestion_rate;
            let start_use = self.flags.start_use().unwrap_or_default();
            let options = WriteOptions { out_of_order_window, pairs, rate, start_use };
            self.unless_full(writer.write(tenant, written, options)).await.map_err(|error| match (error, site) {
                (WriteError::Unavailable(why), Some(site)) if !site.is_empty() => {
                    WriteError::Unavailable(format!("series with {label} {site:?}: {why}"))
                }
                (error, _) => error,
            })
        }
        .boxed()
    }

    fn change_group<'a>(
        &'a self,
        tenant: &'a TenantId,
        group: &'a GroupLabels,
        change: GroupChange,
    ) -> BoxFuture<'a, Result<(), WriteError>> {
        async move {
            let disabled = || WriteError::Invalid("this process does not take pushed metrics".to_owned());
            let pushgateway = self.pushgateway.as_ref().ok_or_else(disabled)?;
            let changed = pushgateway.change(tenant, group, change).map_err(|error| match error {
                StateError::Refused(fault) => WriteError::Invalid(fault),
                _ => WriteError::Unavailable(error.to_string()),
            });
            self.unless_full(changed).await
        }
        .boxed()
    }

    fn pushed_groups(&self, tenant: &TenantId) -> Vec<Arc<PushedGroup>> {
        self.pushgateway.as_ref().map_or_else(Vec::new, |pushgateway| pushgateway.groups(tenant))
    }

    fn otlp_settings(&self) -> OtlpSettings {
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
            site_label: Some(self.client.state().site_label().to_string()),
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

    fn cluster_id(&self) -> Option<u128> {
        Some(self.client.state().cluster_id).filter(|id| *id != 0)
    }
}
