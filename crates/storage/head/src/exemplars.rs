//! The newest exemplars of a shard, up to a limit.
//!
//! Exemplars are kept and rejected as in Prometheus (`CircularExemplarStorage` of 3.16): one ring buffer for all series, from
//! which the first appended ones are dropped first, regardless of their timestamps.

use std::ops::RangeInclusive;

use imbl::OrdMap;
use model::{Exemplar, Labels, Matcher, TenantId, Timestamp, prometheus_hash};
use record::{RecordResult, SentExemplar};

use crate::limits::HeadLimits;

/// Why an exemplar was rejected, in the words of Prometheus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ExemplarError {
    #[error("label length for exemplar exceeds maximum of 128 UTF-8 characters")]
    TooLong,
    #[error("{}", record::EXEMPLAR_OUT_OF_ORDER)]
    OutOfOrder,
    #[error("exemplar of an unknown series")]
    UnknownSeries,
}

/// The exemplars of all series of a shard. Clones share their structure.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exemplars {
    /// By tenant, series and time.
    kept: OrdMap<Key, Kept>,
    /// The keys of the exemplars in the order in which they were appended.
    queue: imbl::Vector<Key>,
    /// The number of the next exemplar.
    next: u64,
    bytes: usize,
}

/// All exemplars in the form of a snapshot.
#[derive(Debug, PartialEq)]
pub(crate) struct Saved<'a> {
    /// Sorted.
    pub(crate) series: Vec<(&'a TenantId, &'a Labels)>,
    /// In the order in which they were appended, each with the position of its series.
    pub(crate) exemplars: Vec<(u32, SentExemplar)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    tenant: TenantId,
    series: Labels,
    time: i64,
    /// Increases with every exemplar: of several with the same timestamp, the last appended one is the newest.
    number: u64,
}

#[derive(Clone, Debug, PartialEq)]
struct Kept {
    labels: Labels,
    value: f64,
    is_timed: bool,
}

impl Kept {
    /// Whether this is the exemplar that was sent. If neither has a timestamp of its own, timestamps are not compared.
    fn is(&self, time: i64, sent: &SentExemplar) -> bool {
        let is_timed = self.is_timed || sent.is_timed;
        self.labels == sent.exemplar.labels
            && (!is_timed || time == sent.exemplar.timestamp.as_ms())
            && self.value == sent.exemplar.value
    }
}

impl Exemplars {
    /// The number of exemplars.
    pub(crate) fn len(&self) -> usize {
        self.queue.len()
    }

    /// The approximate size of the exemplars in memory.
    pub(crate) fn size_bytes(&self) -> usize {
        self.bytes
    }

    /// Appends the exemplars of a record, which refer to its series by number. `labels` returns the labels of a series, or
    /// `None` if the series was refused. Returns how many exemplars of which series were rejected, and why.
    pub(crate) fn append_record(
        &mut self,
        tenant: &TenantId,
        mut sent: Vec<(u32, &SentExemplar)>,
        limits: &HeadLimits,
        labels: impl Fn(u32) -> Option<Labels>,
        answer: &mut RecordResult,
    ) -> Vec<(u32, u32, ExemplarError)> {
        let mut rejected = Vec::new();
        if limits.max_exemplars == 0 {
            return rejected;
        }
        // A scrape response has the exemplars of a histogram in the order of its buckets, but they must be appended in their
        // own order.
        sent.sort_by(|(at, a), (other, b)| at.cmp(other).then_with(|| a.exemplar.order(&b.exemplar)));
        for same_series in sent.chunk_by(|(at, _), (other, _)| at == other) {
            let Some(labels) = labels(same_series[0].0) else {
                answer.refused_exemplars += same_series.len() as u32;
                rejected.push((same_series[0].0, same_series.len() as u32, ExemplarError::UnknownSeries));
                continue;
            };
            for (at, sent) in same_series {
                if let Err(why) = self.append(tenant, &labels, sent, limits) {
                    answer.refused_exemplars += 1;
                    answer.reason.get_or_insert_with(|| why.to_string().into());
                    rejected.push((*at, 1, why));
                }
            }
        }
        rejected
    }

    /// Appends an exemplar of a series, unless it is a duplicate. With a limit of 0, nothing is kept, nor rejected.
    ///
    /// # Errors
    /// Why the exemplar is rejected, in the words of Prometheus.
    pub(crate) fn append(
        &mut self,
        tenant: &TenantId,
        series: &Labels,
        sent: &SentExemplar,
        limits: &HeadLimits,
    ) -> Result<(), ExemplarError> {
        let Some(room) = usize::try_from(limits.max_exemplars).unwrap_or(usize::MAX).checked_sub(1) else {
            return Ok(());
        };
        if Exemplar::labels_are_too_long(&sent.exemplar.labels) {
            return Err(ExemplarError::TooLong);
        }
        let time = sent.exemplar.timestamp.as_ms();
        let all = i64::MIN..=i64::MAX;
        let series = match self.in_series(tenant, series, all).next_back() {
            None => series.clone(),
            Some((newest, kept)) => {
                if kept.is(newest.time, sent) {
                    return Ok(());
                }
                let mut others = self.in_series(tenant, series, time..=time);
                if is_out_of_order(newest.time, kept, sent, limits.out_of_order_ms) {
                    // A record is sent again if its reply was lost: its exemplars are duplicates then.
                    return if others.any(|(key, kept)| kept.is(key.time, sent)) {
                        Ok(())
                    } else {
                        Err(ExemplarError::OutOfOrder)
                    };
                }
                if time < newest.time && others.next().is_some() {
                    // Treated as a duplicate, as in Prometheus.
                    return Ok(());
                }
                newest.series.clone()
            }
        };
        self.shrink(room);
        self.keep(Key { tenant: tenant.clone(), series, time, number: self.next }, sent);
        Ok(())
    }

    fn keep(&mut self, key: Key, sent: &SentExemplar) {
        let kept = Kept { labels: sent.exemplar.labels.clone(), value: sent.exemplar.value, is_timed: sent.is_timed };
        if !self.has_series(&key) {
            self.bytes += key.series.size_bytes();
        }
        self.bytes += entry_bytes(&kept);
        self.next = key.number + 1;
        self.queue.push_back(key.clone());
        self.kept.insert(key, kept);
    }

    /// Drops the first appended exemplars until at most `most` are left.
    pub(crate) fn shrink(&mut self, most: usize) {
        while self.queue.len() > most {
            let Some(key) = self.queue.pop_front() else { return };
            if let Some(kept) = self.kept.remove(&key) {
                self.bytes -= entry_bytes(&kept);
            }
            if !self.has_series(&key) {
                self.bytes -= key.series.size_bytes();
            }
        }
    }

    /// Keeps only the exemplars for whose tenant, series and time a function is true.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&TenantId, &Labels, Timestamp) -> bool) {
        let Saved { series, exemplars } = self.to_saved();
        let mut kept = Self::default();
        for (at, sent) in &exemplars {
            let (tenant, labels) = series[*at as usize];
            if is_kept(tenant, labels, sent.exemplar.timestamp) {
                kept.put_saved(tenant, labels, sent);
            }
        }
        *self = kept;
    }

    fn has_series(&self, key: &Key) -> bool {
        self.in_series(&key.tenant, &key.series, i64::MIN..=i64::MAX).next().is_some()
    }

    /// The exemplars of a series at these times, in order of time and then of appending.
    fn in_series(
        &self,
        tenant: &TenantId,
        series: &Labels,
        times: RangeInclusive<i64>,
    ) -> impl DoubleEndedIterator<Item = (&Key, &Kept)> {
        let key = |time, number| Key { tenant: tenant.clone(), series: series.clone(), time, number };
        self.kept.range(key(*times.start(), 0)..=key(*times.end(), u64::MAX))
    }

    /// The exemplars of a tenant at these times whose series pass all matchers of one of the selectors: by series, sorted by
    /// labels, and each in order of time. Scans all exemplars of the tenant.
    pub(crate) fn select(
        &self,
        tenant: &TenantId,
        selectors: &[Vec<Matcher>],
        times: RangeInclusive<i64>,
    ) -> Vec<(Labels, Vec<Exemplar>)> {
        let first = Key { tenant: tenant.clone(), series: Labels::empty(), time: i64::MIN, number: 0 };
        let mut found: Vec<(Labels, Vec<Exemplar>)> = Vec::new();
        let mut last: Option<(&Labels, bool)> = None;
        for (key, kept) in self.kept.range(first..).take_while(|(key, _)| key.tenant == *tenant) {
            let is_wanted = match last {
                Some((series, is_wanted)) if *series == key.series => is_wanted,
                _ => selectors.iter().any(|all| all.iter().all(|matcher| matcher.matches_labels(&key.series))),
            };
            last = Some((&key.series, is_wanted));
            if !is_wanted || !times.contains(&key.time) {
                continue;
            }
            if found.last().is_none_or(|(series, _)| *series != key.series) {
                found.push((key.series.clone(), Vec::new()));
            }
            let timestamp = Timestamp(key.time);
            let exemplar = Exemplar { labels: kept.labels.clone(), value: kept.value, timestamp };
            found.last_mut().expect("it was pushed just now").1.push(exemplar);
        }
        found
    }

    /// Converts the exemplars for a snapshot.
    pub(crate) fn to_saved(&self) -> Saved<'_> {
        let mut series: Vec<(&TenantId, &Labels)> = self.kept.keys().map(|key| (&key.tenant, &key.series)).collect();
        series.dedup();
        let exemplars = self.queue.iter().map(|key| {
            let at = series.binary_search(&(&key.tenant, &key.series)).expect("every exemplar is one of a series");
            let kept = &self.kept[key];
            let timestamp = Timestamp(key.time);
            let exemplar = Exemplar { labels: kept.labels.clone(), value: kept.value, timestamp };
            (at as u32, SentExemplar { exemplar, is_timed: kept.is_timed })
        });
        let exemplars = exemplars.collect();
        Saved { series, exemplars }
    }

    /// Adds a saved exemplar. Must be called in the order in which they were saved.
    pub(crate) fn put_saved(&mut self, tenant: &TenantId, series: &Labels, saved: &SentExemplar) {
        let time = saved.exemplar.timestamp.as_ms();
        self.keep(Key { tenant: tenant.clone(), series: series.clone(), time, number: self.next }, saved);
    }
}

/// The size of an exemplar without its series: the exemplar, and its key twice.
fn entry_bytes(kept: &Kept) -> usize {
    kept.labels.size_bytes() + size_of::<Kept>() + 2 * size_of::<Key>()
}

/// Whether an exemplar is out of order after the newest one of its series. Exemplars with the same timestamp are ordered by
/// value, and those with the same value by the hash of their labels, by which Prometheus detects duplicates without a search.
fn is_out_of_order(newest_time: i64, newest: &Kept, sent: &SentExemplar, out_of_order_ms: i64) -> bool {
    let time = sent.exemplar.timestamp.as_ms();
    let value = sent.exemplar.value;
    if time != newest_time {
        return time < newest_time && time <= newest_time.saturating_sub(out_of_order_ms.max(0));
    }
    value < newest.value
        || (value == newest.value && prometheus_hash(&sent.exemplar.labels) < prometheus_hash(&newest.labels))
}

#[cfg(test)]
mod tests;
