//! The leader of a shard decides which new series of a record get memory: docs/adr/0027-label-explosions.md.
//!
//! While memory is plentiful, the leader only estimates the series that a record defines. Otherwise it decodes the record, and lets
//! [`capacity::admit`] decide on each series that needs memory. The refused series go into the verdict of the record, so that all
//! replicas refuse the same. Of the series that the head has, only histograms that outgrow their charge can be refused here.

mod offer;

use std::collections::VecDeque;

use head::Estimate;
use model::NodeId;
use proto::entry::Record;
use proto::entry::record::Record as Body;
use proto::quota;

use self::offer::Paused;
use super::parents::{self, AwaitsParent, Parents};
use crate::memory::budget::Reservation;
use crate::replica::Replica;
use crate::replicas::Replicas;

/// What has become of some records of a request.
#[derive(Default)]
pub(crate) struct Admitted {
    /// The records that may be proposed, each with its verdict.
    pub(crate) records: Vec<Record>,
    /// The memory for their new series, which must stay reserved until they are answered.
    pub(crate) reservations: Vec<Reservation>,
    /// The ascending positions of the other records among all of these. Their sender must repeat them: see [`AwaitsParent`].
    pub(crate) awaiting_parents: Vec<usize>,
}

/// Why a record gets no verdict yet.
enum Delay {
    Parent,
    OtherLeaders(Paused),
}

impl From<AwaitsParent> for Delay {
    fn from(_: AwaitsParent) -> Self {
        Self::Parent
    }
}

/// Admits the records of one request.
pub(crate) struct Admission<'a> {
    replicas: &'a Replicas,
    replica: &'a Replica,
    /// Why this node refuses all new series.
    refusal_of_node: Option<String>,
    /// The nodes that have the replicas of the shard. Most requests ask for no memory, and need no lookup of these nodes.
    nodes: Option<Vec<NodeId>>,
    parents: Parents<'a>,
}

impl<'a> Admission<'a> {
    pub(crate) fn new(replicas: &'a Replicas, replica: &'a Replica) -> Self {
        let refusal_of_node = replicas.budget().refusal();
        Self { replicas, replica, refusal_of_node, nodes: None, parents: Parents::new(replicas, replica) }
    }

    /// Takes records from the front, and writes into the verdict of each which of its new series are refused for lack of memory or
    /// disk. Takes all records, unless this leader must pause: the other leaders can only learn of series that are proposed.
    pub(crate) async fn admit_front(&mut self, offered: &mut VecDeque<Record>) -> Admitted {
        let mut admitted = Admitted { records: Vec::with_capacity(offered.len()), ..Admitted::default() };
        while let Some(mut record) = offered.pop_front() {
            match self.admit(&mut record).await {
                Ok(reservation) => {
                    admitted.reservations.extend(reservation);
                    admitted.records.push(record);
                }
                Err(Delay::Parent) => {
                    admitted.awaiting_parents.push(admitted.records.len() + admitted.awaiting_parents.len());
                }
                Err(Delay::OtherLeaders(Paused { until })) => {
                    offered.push_front(record);
                    if !admitted.records.is_empty() {
                        break;
                    }
                    self.replicas.clock().sleep_until(until).await;
                }
            }
        }
        admitted
    }

    /// Writes the verdict of one record, and returns the memory that is reserved for its new series.
    async fn admit(&mut self, record: &mut Record) -> Result<Option<Reservation>, Delay> {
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
        let mut estimate = head::estimate(record);
        if estimate.rise_bytes > 0 && replicas.feature_level() < record::HISTOGRAM_REFUSALS {
            estimate.rise_bytes = 0;
        }
        // All new series are refused if an overloaded receiver asks for that, or if this node lacks disk or process memory.
        let is_postponed = matches!(&record.record, Some(Body::Samples(samples)) if samples.postpone_new_series);
        if let Some(why) = if is_postponed { Some(record::POSTPONED) } else { self.refusal_of_node.as_deref() } {
            record.verdict.get_or_insert_default().refuse_new_series = why.to_owned();
            estimate.new_bytes = 0;
        }
        if estimate == Estimate::default() {
            return Ok(None);
        }
        // Every replica stores the series, so the fullest of their nodes decides.
        let nodes = self.nodes.get_or_insert_with(|| replicas.nodes_of(replica.shard));
        // If the series fit even if all of them are new, the record need not be decoded.
        if let Some(reservation) = replicas.budget().reserve_estimate(nodes, estimate) {
            return Ok(Some(reservation));
        }
        let continued = match continued {
            Some(continued) => continued,
            None => Box::pin(self.parents.continued_series(record)).await?,
        };
        Box::pin(offer::admit_series(replicas, replica, record, continued, nodes)).await.map_err(Delay::OtherLeaders)
    }
}
