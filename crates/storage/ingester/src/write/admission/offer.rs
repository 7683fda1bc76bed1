//! Decides on each new or growing series of a record that may not fit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use capacity::{Decision, Fill, Growth, Line, Refusal, SeriesKind, Wanted};
use head::{HeadView, NewSeries};
use model::{NodeId, SeriesHash, TenantId};
use proto::entry::record::Record as Body;
use proto::entry::{Record, Verdict};
use record::{RecordLimits, ScrapeRow};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};
use stdx::Instant;

use crate::memory::budget::{Growths, MemoryBudget, Reservation};
use crate::memory::diagnosis::Example;
use crate::memory::report::Reports;
use crate::memory::scopes::Leaves;
use crate::memory::survey::{Heads, Survey};
use crate::memory::{HeadMemory, Turn};
use crate::replica::Replica;
use crate::replicas::Replicas;

/// A decision takes a new survey if the last one is older than this, so that it knows the pods that a rollout has just ended.
const SURVEY_AGE: Duration = Duration::from_secs(2);
/// A refused series is reported for this much longer than its sender needs to offer it again.
const REPORT_MARGIN: Duration = Duration::from_secs(10);

/// The leader must not admit series yet: see [`MemoryBudget::pause`].
pub(super) struct Paused {
    pub(super) until: Instant,
}

/// A series that a limit may refuse.
struct Offered {
    series: NewSeries,
    hash: u64,
}

/// The series of one record that need memory.
struct Offer {
    tenant: TenantId,
    series: Vec<Offered>,
    /// The head that the record is for.
    view: HeadView,
    /// How long the sender may need to offer a refused series again.
    repeat_time: Duration,
}

/// Writes the refused series into the verdict of a record, and reserves memory for the others. `continued` has the hashes of the
/// series that the record takes over from another part of its target. `nodes` have the replicas of the record's shard.
pub(super) async fn admit_series(
    replicas: &Replicas,
    replica: &Replica,
    record: &mut Record,
    continued: Vec<u64>,
    nodes: &[NodeId],
) -> Result<Option<Reservation>, Paused> {
    let HeadMemory { budget, turn, reports, pool } = replicas.memory();
    // The shard answers a record with an invalid tenant, and adds no series.
    let Some(tenant) = TenantId::new(&record.tenant) else { return Ok(None) };
    let mut turn = turn.clone().lock_owned().await;
    let view = HeadView::clone(&replica.group.view().await.1);
    let (copy, feature_level) = (record.clone(), replicas.feature_level());
    let mut offer = pool.run(move || Offer::new(view, tenant, &copy, continued, feature_level)).await;
    budget.remove_pending(&mut offer.series, |offered| offered.hash);
    // Most series of a definition are usually stored already, as after the restart of a scraper.
    if offer.series.is_empty() {
        return Ok(None);
    }
    if let Some(until) = budget.pause(nodes) {
        return Err(Paused { until });
    }
    let bytes = offer.series.iter().map(|offered| offered.series.charge.bytes()).sum();
    if bytes <= budget.fullest(nodes, bytes).free_bytes(Line::Reserve) {
        return Ok(Some(reserve(budget, offer.series.iter(), &Growth::default())));
    }
    // The views are taken here, because the pool can't wait for them.
    let heads = replicas.view_heads().await;
    let (budget, reports, nodes) = (budget.clone(), reports.clone(), nodes.to_vec());
    let decide = move || {
        let survey = recent_survey(&reports, &heads);
        let fill = budget.fullest(&nodes, bytes);
        let Decision { verdicts, growth } = offer.decide(&mut turn, &heads, &survey, fill, &budget.growths());
        let admitted = offer.series.iter().zip(&verdicts).filter(|(_, verdict)| verdict.is_ok());
        let reservation = reserve(&budget, admitted.map(|(offered, _)| offered), &growth);
        if verdicts.iter().any(Result::is_err) {
            budget.await_room(&nodes);
        }
        if verdicts.iter().any(|verdict| matches!(verdict, Err(Refusal::OverShare(_)))) {
            reports.note_explosion(heads.seen_at);
        }
        (reservation, offer.explain(&mut turn, &heads, fill, &verdicts))
    };
    let (reservation, Verdict { refusals, histogram_refusals, .. }) = pool.run(decide).await;
    if !refusals.is_empty() || !histogram_refusals.is_empty() {
        record.verdict = Some(Verdict { refusals, histogram_refusals, ..record.verdict.take().unwrap_or_default() });
    }
    Ok(Some(reservation))
}

fn reserve<'a>(
    budget: &MemoryBudget,
    series: impl Iterator<Item = &'a Offered> + Clone,
    growth: &Growth,
) -> Reservation {
    let bytes = series.clone().map(|offered| offered.series.charge.bytes()).sum();
    budget.reserve(series.map(|offered| offered.hash).collect(), bytes, growth)
}

fn recent_survey(reports: &Reports, heads: &Heads) -> Arc<Survey> {
    reports.survey().filter(|survey| heads.seen_at < survey.taken_at + SURVEY_AGE).unwrap_or_else(|| {
        let survey = Arc::new(Survey::take(heads));
        reports.set_survey(Some(survey.clone()));
        survey
    })
}

impl Offer {
    /// Finds the series that a record would add to a head or make grow. A malformed record has none, and its shard tells the sender why.
    fn new(view: HeadView, tenant: TenantId, record: &Record, continued: Vec<u64>, feature_level: u32) -> Self {
        let mut interval = Duration::ZERO;
        let found = match &record.record {
            Some(Body::Scrape(scrape)) => record::decode_scrape(scrape, record, None, feature_level).map(|row| {
                interval = Duration::from_millis(row.interval_ms.unsigned_abs());
                let continued = continued.into_iter().map(SeriesHash).collect();
                let limits = RecordLimits { continued, ..RecordLimits::default() };
                let row = ScrapeRow { limits, ..row };
                [view.new_scraped_series(&tenant, &row), view.growing_scraped_series(&tenant, &row)]
            }),
            Some(Body::Samples(samples)) => record::decode_samples(samples).and_then(|pushed| {
                let references = samples.references.as_ref().map(record::decode_references).transpose()?;
                Ok([
                    view.new_pushed_series(&tenant, &pushed, samples.start_use()),
                    view.growing_pushed_series(&tenant, &pushed, references.as_ref()),
                ])
            }),
            _ => Ok(Default::default()),
        };
        let may_add_series = record.verdict.as_ref().is_none_or(|verdict| verdict.refuse_new_series.is_empty());
        let is_open = |series: &NewSeries| match series.kind {
            SeriesKind::Ordinary | SeriesKind::Report => may_add_series,
            SeriesKind::Continued => false,
            SeriesKind::Growing => feature_level >= record::HISTOGRAM_REFUSALS,
        };
        let seed = xxh3_64(tenant.as_str().as_bytes());
        let refusable = found.unwrap_or_default().into_iter().flatten().filter(is_open);
        let with_hash =
            |series: NewSeries| Offered { hash: xxh3_64_with_seed(series.labels.canonical_bytes(), seed), series };
        Self {
            series: refusable.map(with_hash).collect(),
            tenant,
            view,
            repeat_time: head::request_again_after(interval),
        }
    }

    fn decide(&self, turn: &mut Turn, heads: &Heads, survey: &Survey, fill: Fill, growths: &Growths) -> Decision {
        let site_label = heads.endings.state.site_label();
        let leaves = Leaves {
            tenant: &self.tenant,
            site_label: &site_label,
            own_head: &self.view,
            heads: heads.shards.iter().map(|head| &head.view).collect(),
        };
        let all_series = || self.series.iter().map(|offered| &offered.series);
        let with_leaves = all_series().zip(leaves.of(all_series().map(|series| &series.labels), &turn.new_names));
        let wanted =
            Vec::from_iter(with_leaves.map(|(series, leaf)| Wanted { leaf, charge: series.charge, kind: series.kind }));
        let (Growths { own, of_others }, Survey { replaced, variety, .. }) = (growths, survey);
        let mut heads =
            capacity::Heads { fill, own_growth: own, others_growth: of_others, replaced, variety: *variety };
        let no_growth = Growth::default();
        if stdx::bug_injected("give a new share to each record") {
            heads.own_growth = &no_growth;
        }
        let decision = capacity::admit(heads, &wanted);
        for ((series, wanted), verdict) in all_series().zip(&wanted).zip(&decision.verdicts) {
            if verdict.is_ok() {
                leaves.remember(&series.labels, wanted.leaf, &mut turn.new_names);
            }
        }
        decision
    }

    /// Notes the refused series for the diagnosis, and returns their positions with the reasons.
    fn explain(&self, turn: &mut Turn, heads: &Heads, fill: Fill, verdicts: &[Result<(), Refusal>]) -> Verdict {
        let mut by_cause = BTreeMap::<Refusal, Vec<&Offered>>::new();
        for (offered, verdict) in self.series.iter().zip(verdicts) {
            if let Err(cause) = verdict {
                by_cause.entry(*cause).or_default().push(offered);
            }
        }
        let site_label = heads.endings.state.site_label();
        let example = |series: &NewSeries| Example {
            tenant: self.tenant.clone(),
            labels: series.labels.clone(),
            new_labels: match series.kind {
                SeriesKind::Growing => Vec::new(),
                _ => {
                    self.view.labels_with_new_values(&self.tenant, &series.labels).into_iter().map(Into::into).collect()
                }
            },
            charge: series.charge,
            expires_at: heads.seen_at + self.repeat_time + REPORT_MARGIN,
        };
        let mut verdict = Verdict::default();
        for (cause, refused) in by_cause {
            let examples = refused.iter().map(|offered| (offered.hash, || example(&offered.series)));
            let reason = turn.refused.add(cause, examples, fill, &site_label);
            let (growing, new): (Vec<_>, Vec<_>) =
                refused.iter().map(|offered| &offered.series).partition(|series| series.kind == SeriesKind::Growing);
            for (list, series) in [(&mut verdict.refusals, new), (&mut verdict.histogram_refusals, growing)] {
                let positions = Vec::from_iter(series.iter().map(|series| series.position));
                list.extend((!positions.is_empty()).then(|| record::encode_refusal(reason.clone(), &positions)));
            }
        }
        verdict
    }
}
