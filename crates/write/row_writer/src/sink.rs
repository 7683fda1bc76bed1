//! The destination of records.

use std::time::Duration;

use distributor::{Acknowledged, Delivery, Distributor, Outgoing, PushedSeries};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{RingName, TenantId};
use ring::SiteLabel;

/// Records that wait for longer are a backlog.
const BACKLOG_AFTER: Duration = Duration::from_secs(1);

/// The destination of records.
pub trait Sink: Send + Sync + 'static {
    /// Accepts records, which are being sent when this returns. The future returns their outcomes, in the same order.
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>>;

    /// Like [`Self::append`], for records that may wait up to `limit` for others.
    fn append_within(&self, records: Vec<Outgoing>, _limit: Duration) -> BoxFuture<'static, Vec<Delivery>> {
        self.append(records)
    }

    /// Accepts samples that do not fit into rows, like [`Self::append`]. Their histograms are valid.
    fn push(&self, tenant: &TenantId, ring: &RingName, series: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>>;

    /// Whether the shards are known. Before that, records are dropped.
    fn is_ready(&self) -> bool;

    /// The label that names sites.
    fn site_label(&self) -> SiteLabel {
        SiteLabel::default()
    }

    /// How long the oldest record has waited for its answer. Zero for a sink that answers at once.
    fn longest_wait(&self) -> Duration {
        Duration::ZERO
    }

    /// How much longer an answer may take because of a long link: a record waits for the batch before it, and then for its own.
    fn delay(&self) -> Duration {
        Duration::ZERO
    }

    /// What shards have answered so far.
    fn acknowledged(&self) -> Acknowledged {
        Acknowledged::default()
    }

    /// Whether records wait for shards that did not accept them in time.
    fn has_backlog(&self) -> bool {
        self.longest_wait() > BACKLOG_AFTER
    }
}

impl Sink for Distributor {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        Distributor::append(self, records).boxed()
    }

    fn append_within(&self, records: Vec<Outgoing>, limit: Duration) -> BoxFuture<'static, Vec<Delivery>> {
        Distributor::append_within(self, records, limit).boxed()
    }

    fn push(&self, tenant: &TenantId, ring: &RingName, series: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        Distributor::push(self, tenant, ring, series).expect("the caller has checked the histograms").boxed()
    }

    fn is_ready(&self) -> bool {
        Distributor::is_ready(self)
    }

    fn site_label(&self) -> SiteLabel {
        Distributor::site_label(self)
    }

    fn longest_wait(&self) -> Duration {
        Distributor::longest_wait(self)
    }

    fn delay(&self) -> Duration {
        Distributor::delay(self)
    }

    fn acknowledged(&self) -> Acknowledged {
        Distributor::acknowledged(self)
    }
}
