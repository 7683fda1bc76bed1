//! The leader of a shard decides which new series of a record get memory: docs/adr/0027-label-explosions.md.
//!
//! While memory is plentiful, the leader only estimates the series that a record defines. Under pressure it decodes the record, and lets
//! the [`Tracker`](crate::memory::growth::Tracker) decide on each series that the head lacks. The refused series go into the verdict of
//! the record, so that all replicas refuse the same. Samples of series that the head has are never refused here.

use std::sync::Arc;

use head::{HeadView, NewSeries};
use model::{NodeId, SeriesHash, TenantId};
use proto::entry::record::Record as Body;
use proto::entry::{self, Record, RecordAnswer};
use proto::quota;
use record::{RecordLimits, ScrapeRow};

use super::parents::{self, AwaitsParent, Parents};
use crate::memory::HeadMemory;
use crate::memory::budget::Reservation;
use crate::memory::growth::Offer;
use crate::replica::Replica;
use crate::replicas::Replicas;

/// What has become of the records of a request.
pub(crate) struct Admitted {
    /// The records that may be proposed, each with its verdict.
    pub(crate) records: Vec<Record>,
    pub(crate) reservations: Reservations,
    /// The ascending positions of the other records in the request. Their sender must repeat them: see [`AwaitsParent`].
    pub(crate) awaiting_parents: Vec<usize>,
}

/// The memory for the admitted series of some records, by the position of each record. It is reserved until they are applied.
#[derive(Default)]
pub(crate) struct Reservations(Vec<(usize, Reserved)>);

struct Reserved {
    memory: Reservation,
    /// Keeps the series counted as growth until a census can find them.
    _pending: Option<Arc<()>>,
}

impl Reserved {
    /// Memory for series that the tracker of growth has not seen.
    fn untracked(memory: Reservation) -> Self {
        Self { memory, _pending: None }
    }
}

impl Reservations {
    /// Ends the reservations of records that were applied with these answers.
    pub(crate) fn applied(self, answers: &[RecordAnswer]) {
        for (at, reserved) in self.0 {
            reserved.memory.applied(answers.get(at).map_or(0, |answer| answer.new_series.into()));
        }
    }
}

/// Reserves memory for the new series of some records. Writes into the verdict of each record which of its new series are refused for
/// lack of memory or disk.
pub(crate) async fn admit(replicas: &Replicas, replica: &Replica, offered: Vec<Record>) -> Admitted {
    let refusal_of_node = replicas.memory().budget.refusal();
    let mut admission =
        Admission { replicas, replica, refusal_of_node, nodes: None, parents: Parents::new(replicas, replica) };
    let mut records = Vec::with_capacity(offered.len());
    let (mut reservations, mut awaiting_parents) = (Reservations::default(), Vec::new());
    for (at, mut record) in offered.into_iter().enumerate() {
        match admission.admit(&mut record).await {
            Ok(reserved) => {
                reservations.0.extend(reserved.map(|reserved| (records.len(), reserved)));
                records.push(record);
            }
            Err(AwaitsParent) => awaiting_parents.push(at),
        }
    }
    Admitted { records, reservations, awaiting_parents }
}

/// What the records of one request have in common.
struct Admission<'a> {
    replicas: &'a Replicas,
    replica: &'a Replica,
    /// Why this node refuses all new series.
    refusal_of_node: Option<String>,
    /// The nodes that have the replicas of the shard. Most requests define no series, and need no lookup of these nodes.
    nodes: Option<Vec<NodeId>>,
    parents: Parents<'a>,
}

impl Admission<'_> {
    /// Writes the verdict of one record, and returns the memory that is reserved for its new series.
    async fn admit(&mut self, record: &mut Record) -> Result<Option<Reserved>, AwaitsParent> {
        let (replicas, replica) = (self.replicas, self.replica);
        // Only this node may write a verdict, so any verdict that the sender has set is removed.
        record.verdict = None;
        self.parents.keep_order(record)?;
        // The head applies the limits of the tenant, so the verdict tells the head which series continue.
        let mut continued = None;
        if parents::may_continue_series(record) && replicas.quotas().limits_series(&record.tenant) {
            let series = Box::pin(self.parents.continued_series(record)).await?;
            let limits = quota::Limits { continued: series.clone(), ..quota::Limits::default() };
            record.verdict.get_or_insert_default().limits = Some(limits);
            continued = Some(series);
        }
        // All new series are refused if an overloaded receiver asks for that, or if this node lacks disk or process memory.
        let is_postponed = matches!(&record.record, Some(Body::Samples(samples)) if samples.postpone_new_series);
        if let Some(why) = if is_postponed { Some(record::POSTPONED) } else { self.refusal_of_node.as_deref() } {
            record.verdict.get_or_insert_default().refuse_new_series = why.to_owned();
            return Ok(None);
        }
        let budget = &replicas.memory().budget;
        let defined = head::defined_series(record);
        if defined.count == 0 {
            return Ok(None);
        }
        // Every replica stores the series, so the fullest of their nodes decides.
        let nodes = self.nodes.get_or_insert_with(|| replicas.nodes_of(replica.shard));
        // If the series fit even if all of them are new, the record need not be decoded.
        if let Some(memory) = budget.reserve_estimate(nodes, defined) {
            return Ok(Some(Reserved::untracked(memory)));
        }
        let continued = match continued {
            Some(continued) => continued,
            None => Box::pin(self.parents.continued_series(record)).await?,
        };
        Ok(Box::pin(admit_under_pressure(replicas, replica, record, continued, nodes.clone())).await)
    }
}

/// Decides on each new series of a record that may not fit below the line of pressure. `continued` has the hashes of the series
/// that the record takes over from another part of its target. `nodes` have the replicas of the record's shard.
async fn admit_under_pressure(
    replicas: &Replicas,
    replica: &Replica,
    record: &mut Record,
    continued: Vec<u64>,
    nodes: Vec<NodeId>,
) -> Option<Reserved> {
    let HeadMemory { budget, tracker, reports, pool } = replicas.memory();
    // The shard answers a record with an invalid tenant, and adds no series.
    let tenant = TenantId::new(&record.tenant)?;
    // Records take turns from here on, so that no two of them get the same memory.
    let mut tracker = tracker.clone().lock_owned().await;
    let view = HeadView::clone(&replica.group.view().await.1);
    let (copy, feature_level) = (record.clone(), replicas.feature_level());
    let find = move || {
        let series = new_series(&view, &tenant, &copy, continued, feature_level);
        (view, tenant, series)
    };
    let (view, tenant, series) = pool.run(find).await;
    let bytes = series.iter().map(|series| series.charge.bytes()).sum();
    // Most series of a definition are usually stored already, as after the restart of a scraper.
    if let Some(memory) = budget.reserve_without_pressure(&nodes, series.len() as u64, bytes) {
        return Some(Reserved::untracked(memory));
    }
    tracker.follow_neighbours(&budget.culprits_of_neighbours());
    let site_label = replicas.client().state().site_label();
    let (now, is_pushed) = (replicas.clock().now(), matches!(record.record, Some(Body::Samples(_))));
    let offer = Offer { tenant: &tenant, series: &series, is_pushed, view: &view, site_label: &site_label, now };
    // The search for a culprit needs a recent count of all heads. Their views are taken here, because the pool can't wait for them.
    let heads = if tracker.needs_count(&offer, budget.room(&nodes)) { Some(replicas.view_heads().await) } else { None };
    let (budget, reports) = (budget.clone(), reports.clone());
    let decide = move || {
        if let Some(heads) = heads {
            tracker.count(&heads, budget.room(&nodes));
        }
        let offer = Offer { tenant: &tenant, series: &series, is_pushed, view: &view, site_label: &site_label, now };
        let room = budget.room(&nodes);
        // The tracker refuses the series of a culprit from the reserve on, and those of other senders only at the limit: see `Line`.
        let decision = tracker.decide(&offer, room);
        // This must happen before the tracker is unlocked, or the next record would get the same memory.
        let memory = budget.reserve(room, decision.admitted_series, decision.admitted_bytes);
        reports.update_culprits(&tracker);
        let mut refusals = Vec::new();
        for (line, reason, positions) in decision.refusals {
            // Once there is room below this line again, the shard asks the senders for the refused series.
            budget.await_room(line, &nodes);
            refusals.push(record::encode_refusal(reason, &positions));
        }
        (Reserved { memory, _pending: Some(decision.pending) }, refusals)
    };
    let (reserved, refusals) = pool.run(decide).await;
    if !refusals.is_empty() {
        record.verdict.get_or_insert_default().refusals = refusals;
    }
    Some(reserved)
}

/// The series that a record would add to a head. `continued` has the hashes of the series that it takes over from another part of its
/// target. A malformed record adds none, and its shard tells the sender why.
fn new_series(
    view: &HeadView,
    tenant: &TenantId,
    record: &entry::Record,
    continued: Vec<u64>,
    feature_level: u32,
) -> Vec<NewSeries> {
    let found = match &record.record {
        Some(Body::Scrape(scrape)) => record::decode_scrape(scrape, record, None, feature_level).map(|row| {
            let limits =
                RecordLimits { continued: continued.into_iter().map(SeriesHash).collect(), ..RecordLimits::default() };
            view.new_scraped_series(tenant, &ScrapeRow { limits, ..row })
        }),
        Some(Body::Samples(samples)) => {
            record::decode_samples(samples).map(|pushed| view.new_pushed_series(tenant, &pushed, samples.start_use()))
        }
        _ => Ok(Vec::new()),
    };
    found.unwrap_or_default()
}
