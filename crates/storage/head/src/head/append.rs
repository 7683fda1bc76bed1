//! Appends records: [pushed samples](crate::push), [scrapes](crate::scrape) and [metadata](crate::metadata).

use model::{TenantId, Timestamp};
use record::{
    BACKLOG_MS, Outcome, PushOptions, PushedRef, RecordResult, References, Rejected, ScrapeRow, SentExemplar,
};
use ring::{Key, SeriesKeys};

use super::{Head, legacy};
use crate::limits::HeadLimits;
use crate::metadata::Family;
use crate::push::lookup::{Found, find_series};
use crate::store::series_store::SeriesStore;
use crate::store::time_rules::TimeRules;
use crate::{push, scrape};

impl Head {
    /// Appends pushed samples. Nothing is appended if one of the series belongs to another head, or has lost the place by which it
    /// is named: the sender has to repeat the record.
    pub fn append_pushed<'a>(
        &mut self,
        tenant: &TenantId,
        pushed: impl IntoIterator<Item: Into<PushedRef<'a>>>,
        options: &PushOptions,
    ) -> RecordResult {
        self.append_pushed_slice(tenant, &pushed.into_iter().map(Into::into).collect::<Vec<_>>(), options)
    }

    /// Appends one part of one scrape.
    pub fn append_scrape(&mut self, tenant: &TenantId, row: &ScrapeRow<'_>) -> RecordResult {
        if !row.parts.is_power_of_two() || row.part >= row.parts {
            return RecordResult::malformed(format!("part {} of {}", row.part, row.parts));
        }
        if !self.fences.accepts_keys(tenant, &row.routing, || {
            std::iter::once_with(|| Key::of_target(row.target, row.part, row.site))
        }) {
            return RecordResult::of(Outcome::Moved);
        }
        let rules = self.time_rules(tenant, row.feature_level);
        let mut answer = self.with_tenant(tenant, |head, closed| scrape::append_scrape(head, row, &rules, closed));
        if answer.outcome == Outcome::Stored && !row.exemplars.is_empty() {
            let head = self.tenants.get(tenant).cloned().unwrap_or_default();
            let sent = row.exemplars.iter().map(|(slot, sent)| (*slot, sent));
            let limits = self.exemplar_limits(row.out_of_order_ms, row.feature_level);
            self.exemplars.append_record(
                tenant,
                sent.collect(),
                &limits,
                |slot| head.store.labels_of_slot(row, slot),
                &mut answer,
            );
        }
        answer
    }

    /// Stores the metadata of pushed metric families. Those that exceed the tenant's limit count as refused series.
    pub fn put_metadata(&mut self, tenant: &TenantId, families: Vec<Family>, now_ms: i64) -> RecordResult {
        self.with_tenant(tenant, |head, _| head.pushed_families.put_all(families, Timestamp(now_ms)))
    }

    fn append_pushed_slice(
        &mut self,
        tenant: &TenantId,
        pushed: &[PushedRef<'_>],
        options: &PushOptions,
    ) -> RecordResult {
        if !self.owns_series(tenant, pushed, options) {
            return RecordResult::of(Outcome::Moved);
        }
        let found = match self.tenants.get(tenant) {
            Some(head) => find_series(&head.store, pushed, options.references.as_ref()),
            None => find_series(&SeriesStore::default(), pushed, options.references.as_ref()),
        };
        let Some(found) = found else { return RecordResult::of(Outcome::UnknownReference) };
        let mut rules = self.time_rules(tenant, options.feature_level);
        if options.out_of_order_ms > 0 {
            // The window of the record replaces that of the head, and reaches beyond the local retention. That is safe, because
            // queries read the head at all times, and prefer the sample of a block to one that came later.
            rules.out_of_order_ms = options.out_of_order_ms;
            rules.oldest_ms = i64::MIN;
        }
        let mut answer =
            self.with_tenant(tenant, |head, closed| push::append_pushed(head, pushed, &found, options, &rules, closed));
        self.append_pushed_exemplars(tenant, pushed, &found, options, &mut answer);
        answer
    }

    /// Whether this head owns all series of a record.
    fn owns_series(&mut self, tenant: &TenantId, pushed: &[PushedRef<'_>], options: &PushOptions) -> bool {
        let routing = &options.routing;
        match &options.references {
            // The slot of a series follows from its labels. A record that lacks these lists its sites and slots.
            Some(References { sites, slots, .. }) => {
                self.fences.accepts_slots(tenant, routing, sites.iter().copied().map(Some), slots.iter().copied())
            }
            None => self.fences.accepts_keys(tenant, routing, || {
                let mut keys = SeriesKeys::new(&routing.sites, tenant);
                pushed.iter().map(move |series| keys.of(series.labels))
            }),
        }
    }

    /// Appends the exemplars of the series that the head has, and lists the others as rejected.
    fn append_pushed_exemplars(
        &mut self,
        tenant: &TenantId,
        pushed: &[PushedRef<'_>],
        found: &[Found],
        options: &PushOptions,
        answer: &mut RecordResult,
    ) {
        let sent: Vec<(u32, &SentExemplar)> =
            (0..).zip(pushed).flat_map(|(at, series)| series.exemplars.iter().map(move |sent| (at, sent))).collect();
        if sent.is_empty() {
            return;
        }
        let head = self.tenants.get(tenant).cloned().unwrap_or_default();
        let stored_labels = |at: u32| {
            let Found { fingerprint, place } = found[at as usize];
            place.or_else(|| head.store.find_pushed(fingerprint)).map(|place| head.store.labels_of_pushed(place))
        };
        let limits = self.exemplar_limits(options.out_of_order_ms, options.feature_level);
        for (at, exemplars, reason) in self.exemplars.append_record(tenant, sent, &limits, stored_labels, answer) {
            let series = stored_labels(at).unwrap_or_else(|| pushed[at as usize].labels.to_labels()).series_hash();
            answer.rejected.push(Rejected { exemplars, ..Rejected::new(series, reason.to_string()) });
        }
    }

    /// The rules for the times of a tenant's next record.
    fn time_rules(&self, tenant: &TenantId, feature_level: u32) -> TimeRules {
        let HeadLimits { window_ms, tick_window_ms, out_of_order_ms, .. } = self.limits;
        let oldest_backlog_ms = if legacy::rejects_backlogs(feature_level) {
            i64::MAX
        } else {
            let newest = self.tenants.get(tenant).and_then(|head| head.store.newest);
            newest.map_or(i64::MIN, |newest| newest.saturating_sub(BACKLOG_MS))
        };
        TimeRules { window_ms, tick_window_ms, out_of_order_ms, oldest_ms: self.retained_from_ms, oldest_backlog_ms }
    }

    /// The limits for the exemplars of a record with this out-of-order window.
    fn exemplar_limits(&self, out_of_order_ms: i64, feature_level: u32) -> HeadLimits {
        let record_window_ms = if legacy::rejects_late_exemplars(feature_level) { 0 } else { out_of_order_ms };
        HeadLimits { out_of_order_ms: self.limits.out_of_order_ms.max(record_window_ms), ..self.limits }
    }
}
