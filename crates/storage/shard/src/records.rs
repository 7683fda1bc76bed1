//! Applies the records of an entry to the head.

use std::sync::Arc;

use head::Head;
use model::{Labels, TenantId};
use proto::entry;
use proto::entry::record::Record as Body;
use record::{Malformed, Outcome, PushOptions, REFERENCES, RecordLimits, RecordResult, Rejected, ScrapeRow};

/// Applies the records of a batch, and returns their answers.
pub(crate) fn apply(head: &mut Head, batch: &entry::Batch) -> Vec<entry::RecordAnswer> {
    let mut has_lost_places = false;
    let answer = |record: &entry::Record| {
        let has_references = matches!(&record.record, Some(Body::Samples(samples)) if samples.references.is_some());
        // Its samples could otherwise overtake those of a record that is repeated.
        if has_references && has_lost_places {
            return answer_to_proto(RecordResult::of(Outcome::UnknownReference));
        }
        let answer = apply_record(head, record, batch).unwrap_or_else(malformed);
        has_lost_places |= has_references && answer.outcome() == entry::Outcome::UnknownReference;
        answer
    };
    batch.records.iter().map(answer).collect()
}

fn apply_record(
    head: &mut Head,
    record: &entry::Record,
    batch: &entry::Batch,
) -> Result<entry::RecordAnswer, Malformed> {
    // An outcome that was introduced after the sender's level must not be returned to it: it would read "stored".
    let level_of_sender = if record.feature_level == 0 { u32::MAX } else { record.feature_level };
    let feature_level = batch.feature_level.min(level_of_sender);
    let wall_ms = batch.wall_ms;
    let tenant = tenant_of(&record.tenant)?;
    let verdict = record.verdict.as_ref();
    if verdict.is_some_and(|verdict| verdict.too_new) {
        return Ok(answer_to_proto(RecordResult::of(Outcome::TooNew)));
    }
    let refuse_new = verdict.map(|verdict| verdict.refuse_new_series.as_str()).filter(|why| !why.is_empty());
    let refuse_new_series: Option<Arc<str>> = refuse_new.map(Into::into);
    let limits = RecordLimits::of(record, batch);
    let push_options = |refuse_new_series, limits| -> Result<PushOptions, Malformed> {
        let routing = record::decode_routing(record)?;
        Ok(PushOptions { refuse_new_series, limits, routing, feature_level, wall_ms, ..PushOptions::default() })
    };
    let result = match &record.record {
        Some(Body::Scrape(scrape)) => {
            let row = record::decode_scrape(scrape, record, refuse_new_series, feature_level)?;
            // The leader may learn of the level later than the process that has routed the record.
            let has_site = batch.feature_level >= record::PLACED_SITES || record.placement.is_some();
            let site = record::site_of(record).filter(|_| has_site);
            head.append_scrape(&tenant, &ScrapeRow { limits, site, ..row })
        }
        Some(Body::Samples(samples)) => {
            append_samples(head, &tenant, samples, push_options(refuse_new_series, limits)?)?
        }
        Some(Body::Claim(claim)) => {
            return apply_claim(head, &tenant, record, claim, push_options(refuse_new_series, limits)?);
        }
        Some(Body::Metadata(metadata)) => {
            let families: Result<_, _> = metadata.families.iter().cloned().map(record::decode_family).collect();
            head.put_metadata(&tenant, families.map_err(Malformed::new)?, wall_ms)
        }
        None => return Err(Malformed::new("this version does not support the kind of record")),
    };
    Ok(answer_to_proto(result))
}

/// `of_record` has the options that do not depend on the samples.
fn append_samples(
    head: &mut Head,
    tenant: &TenantId,
    samples: &entry::Samples,
    of_record: PushOptions,
) -> Result<RecordResult, Malformed> {
    let options = PushOptions {
        references: samples.references.as_ref().map(record::decode_references).transpose()?,
        out_of_order_ms: samples.out_of_order_window_ms,
        start_use: samples.start_use(),
        ..of_record
    };
    Ok(head.append_pushed(tenant, record::decode_samples(samples)?.iter(), &options))
}

/// Elects a replica, and appends the samples of its claim if all of them are wanted here.
fn apply_claim(
    head: &mut Head,
    tenant: &TenantId,
    record: &entry::Record,
    claim: &entry::Claim,
    options: PushOptions,
) -> Result<entry::RecordAnswer, Malformed> {
    let target = record::decode_target(&claim.target_id, &record.ring)?;
    let site = record::site_of(record);
    let Some(terms) = head.claim(tenant, &options.routing, target, site, claim, options.feature_level) else {
        return Ok(answer_to_proto(RecordResult::of(Outcome::Moved)));
    };
    let undecided_ms = head.undecided_ms(tenant, target, claim, options.feature_level);
    let is_wanted = options.feature_level >= REFERENCES
        && options.routing.sites.has_elections_with_series(site)
        && record::is_elected_throughout(claim, &terms);
    let samples = claim.samples.as_ref().filter(|_| is_wanted);
    let appended = samples.map(|samples| append_samples(head, tenant, samples, options)).transpose()?;
    let applied = appended.filter(|result| result.outcome == Outcome::Stored);
    let has_applied_samples = applied.is_some();
    Ok(entry::RecordAnswer { terms, undecided_ms, has_applied_samples, ..answer_to_proto(applied.unwrap_or_default()) })
}

pub(crate) fn malformed(why: Malformed) -> entry::RecordAnswer {
    answer_to_proto(RecordResult::malformed(why.to_string()))
}

pub(crate) fn tenant_of(name: &str) -> Result<TenantId, Malformed> {
    TenantId::new(name).ok_or_else(|| Malformed::new(format!("{name:?} is not a valid tenant name")))
}

/// A series as PromQL writes it, shortened if its labels are long.
fn shown_series(labels: &Labels) -> String {
    const SHOWN_CHARS: usize = 500;
    let mut text = labels.to_string();
    if let Some((end, _)) = text.char_indices().nth(SHOWN_CHARS) {
        text.replace_range(end.., "…");
    }
    text
}

fn rejected_to_proto(rejected: Rejected) -> entry::Rejected {
    let Rejected { series, reason, floats, histograms, exemplars } = rejected;
    entry::Rejected { series_hash: series.0, reason: reason.into_owned(), floats, histograms, exemplars }
}

pub(crate) fn answer_to_proto(answer: RecordResult) -> entry::RecordAnswer {
    let outcome = match answer.outcome {
        Outcome::Stored => entry::Outcome::Stored,
        Outcome::Duplicate => entry::Outcome::Duplicate,
        Outcome::TooOld => entry::Outcome::TooOld,
        Outcome::TooNew => entry::Outcome::TooNew,
        Outcome::UnknownLayout => entry::Outcome::UnknownLayout,
        Outcome::UnknownReference => entry::Outcome::UnknownReference,
        Outcome::Malformed => entry::Outcome::Malformed,
        Outcome::Superseded => entry::Outcome::Superseded,
        Outcome::Moved => entry::Outcome::Moved,
        Outcome::Split => entry::Outcome::Split,
    };
    entry::RecordAnswer {
        outcome: outcome.into(),
        stored: answer.stored,
        new_series: answer.new_series,
        out_of_order: answer.out_of_order,
        duplicate_timestamp: answer.duplicate_timestamp,
        too_old: answer.too_old,
        refused_series: answer.refused_series,
        refused_exemplars: answer.refused_exemplars,
        reason: answer.reason.map_or_else(String::new, |reason| reason.to_string()),
        parts: answer.parts,
        parts_since_ms: answer.parts_since_ms,
        rejected: answer.rejected.into_iter().map(rejected_to_proto).collect(),
        terms: Vec::new(),
        undecided_ms: 0,
        writer: answer.writer,
        needs_room: answer.needs_room,
        limit: answer.limit.unwrap_or_default().to_owned(),
        lacks_series: answer.lacks_series,
        delay_ms: 0,
        delay_reason: String::new(),
        unknown_series: Vec::new(),
        has_applied_samples: false,
        rejected_series: answer.rejected_series.map_or_else(String::new, |labels| shown_series(&labels)),
    }
}
