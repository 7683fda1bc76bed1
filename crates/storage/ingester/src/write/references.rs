//! The leader of a shard replaces the fingerprints of pushed series by their places: docs/adr/0026-pushes.md.
//!
//! A receiver names each pushed series by its *fingerprint*, a hash of its labels. The log names the series by its *place*, a small number
//! in the head. If the head lacks a fingerprint, the leader proposes nothing, and the receiver sends the record again with the labels.
//!
//! A *claim* is the record by which one replica of an HA pair asks to be elected for some times of a target. A claim may carry the
//! samples of those times.

use std::collections::{BTreeMap, BTreeSet};

use head::Forecast;
use model::{Slot, TenantId};
use proto::entry::record::Record as Body;
use proto::entry::{self, Outcome, Record, RecordAnswer};
use record::Unresolved;
use shard::ShardView;

use crate::replica::batch::Batcher;

/// Whether [`resolve`] has to see a record.
pub(crate) fn has_fingerprints(record: &Record) -> bool {
    match &record.record {
        Some(Body::Samples(samples)) => samples.references.is_some(),
        Some(Body::Claim(claim)) => claim.samples.is_some(),
        _ => false,
    }
}

/// Prepares records for the log. Adds answers, by position, for the records that must not be proposed, and skips those that have an
/// answer already.
pub(crate) fn resolve(
    view: &ShardView,
    batcher: &Batcher,
    records: &mut [Record],
    feature_level: u32,
    answers: &mut BTreeMap<usize, RecordAnswer>,
) {
    // The slots of the records that the sender has to repeat. Later samples of their series must stay behind those records.
    let mut repeated_slots = BTreeSet::<Slot>::new();
    for (at, record) in records.iter_mut().enumerate() {
        if answers.contains_key(&at) {
            continue;
        }
        // A record with an invalid tenant is proposed as it is, and the replicas answer it.
        let Some(tenant) = TenantId::new(&record.tenant) else { continue };
        let answer = match &mut record.record {
            Some(Body::Samples(entry::Samples { references: Some(references), .. })) => {
                resolve_samples(view, &tenant, references, &mut repeated_slots)
            }
            Some(Body::Claim(_)) => resolve_claim(view, &tenant, batcher, record, feature_level),
            _ => None,
        };
        answers.extend(answer.map(|answer| (at, answer)));
    }
}

/// Keeps the samples of a claim only if the shard is expected to store them. Returns an answer if the claim needs no entry of its own.
fn resolve_claim(
    view: &ShardView,
    tenant: &TenantId,
    batcher: &Batcher,
    record: &mut Record,
    feature_level: u32,
) -> Option<RecordAnswer> {
    let site = record::site_of(record);
    let is_with_series = record::decode_routing(record).is_ok_and(|it| it.sites.has_elections_with_series(site));
    let Some(Body::Claim(claim)) = &mut record.record else { return None };
    // The samples can come with the claim only if this shard has both the election and the series of the target.
    let forecast = match record::decode_target(&claim.target_id, &record.ring) {
        Ok(target) if is_with_series => view.forecast(tenant, target, claim, feature_level),
        _ => Forecast::Open,
    };
    // Leaving the samples out is always safe: the receiver sends them by themselves if their replica is elected nevertheless.
    claim.samples = match claim.samples.take() {
        Some(samples) if forecast == Forecast::Elected => samples_of_known_series(view, tenant, samples),
        _ => None,
    };
    // If the other replica of the pair has covered all times of the claim, no entry can change the answer. The claim is still logged
    // with the next entry, because it shows that its replica reaches the target.
    let Forecast::Covered(terms) = forecast else { return None };
    let is_deferred = batcher.add_to_next_entry(answered_copy(record), |waiting| is_other_scrape(waiting, record));
    is_deferred.then(|| RecordAnswer { outcome: Outcome::Stored.into(), terms, ..RecordAnswer::default() })
}

/// Whether two claims are for different scrapes of one target by one replica. Together they may show a shorter interval.
fn is_other_scrape(one: &Record, other: &Record) -> bool {
    let (Some(Body::Claim(one)), Some(Body::Claim(other))) = (&one.record, &other.record) else { return false };
    let is_other_time = one.probe_times_ms.last() != other.probe_times_ms.last();
    one.replica == other.replica && one.target_id == other.target_id && one.probe == other.probe && is_other_time
}

/// A copy of a claim that can elect nobody.
fn answered_copy(record: &Record) -> Record {
    let mut copy = Record { verdict: None, ..record.clone() };
    if let Some(Body::Claim(claim)) = &mut copy.record {
        claim.is_answered = true;
    }
    copy
}

/// Replaces the fingerprints in a record of samples by places. Returns an answer if the record must not be proposed.
fn resolve_samples(
    view: &ShardView,
    tenant: &TenantId,
    references: &mut entry::References,
    repeated_slots: &mut BTreeSet<Slot>,
) -> Option<RecordAnswer> {
    let malformed = |why: record::Malformed| {
        Some(RecordAnswer { outcome: Outcome::Malformed.into(), reason: why.to_string(), ..RecordAnswer::default() })
    };
    let slots = match record::referenced_slots(references) {
        Ok(slots) => slots,
        Err(why) => return malformed(why),
    };
    let unknown_series = match record::resolve(references, |all| view.find_pushed(tenant, all)) {
        Ok(()) if !slots.iter().any(|slot| repeated_slots.contains(slot)) => return None,
        // All series are known, but the record must not overtake an earlier one that the sender repeats. So it is repeated, too.
        Ok(()) => Vec::new(),
        Err(Unresolved::Unknown(positions)) => positions,
        Err(Unresolved::Malformed(why)) => return malformed(why),
    };
    repeated_slots.extend(slots);
    Some(RecordAnswer { outcome: Outcome::UnknownReference.into(), unknown_series, ..RecordAnswer::default() })
}

/// The samples of a claim, with places instead of fingerprints. `None` unless the shard has all their series, because a new series
/// needs a verdict and a registered site.
fn samples_of_known_series(view: &ShardView, tenant: &TenantId, mut samples: entry::Samples) -> Option<entry::Samples> {
    let references = samples.references.as_mut().filter(|references| references.labeled.is_empty())?;
    record::resolve(references, |all| view.find_pushed(tenant, all)).ok()?;
    Some(samples)
}
