//! Requests to evaluate recording rules over the past.

use std::time::Duration;

use api::{Backfilled, WriteError};
use model::{Matcher, TenantId, TimeRange};
use push_writer::{PairLabels, WriteOptions};
use receiver::Written;
use record::PushedBatch;

use crate::backend::ProcessBackend;

/// After this time a request begins no further slice, so that it ends before the timeouts of proxies.
const REQUEST_TIME: Duration = Duration::from_secs(10);

impl ProcessBackend {
    pub(super) async fn backfill_rules(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        metric: &str,
        range: TimeRange,
    ) -> Result<Backfilled, WriteError> {
        if !self.flags.rules.enables_backfill {
            return Err(WriteError::Invalid("backfills need the flag --rules.enable-backfill".to_owned()));
        }
        let ruler = &self.ruler_of(tenant).map_err(|error| WriteError::Invalid(error.to_string()))?.ruler;
        let mut backfill = ruler.backfill(tenant, &rules::Restriction::new(matchers), metric, range)?;
        let mut samples = 0;
        let started = self.clock.now();
        while backfill.next_start().is_some() && self.clock.now() - started < REQUEST_TIME {
            samples += backfill.advance(|series| self.store_past(tenant, series)).await? as u64;
        }
        Ok(Backfilled { samples, next: backfill.next_start() })
    }

    /// Stores samples of any age.
    async fn store_past(&self, tenant: &TenantId, series: PushedBatch) -> Result<(), WriteError> {
        let writer = self.writer.as_ref().expect("a ruler has a writer");
        let options = WriteOptions {
            out_of_order_window: Some(Duration::MAX),
            rate: 0.0,
            start_use: record::StartUse::Keep,
            pairs: PairLabels { cluster: "", replica: "" },
        };
        match writer.write(tenant, Written { series, ..Written::default() }, options).await?.first() {
            Some(rejection) => Err(WriteError::Invalid(format!("results were rejected: {}", rejection.reason))),
            None => Ok(()),
        }
    }
}
