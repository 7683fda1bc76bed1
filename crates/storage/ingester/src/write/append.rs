//! Answers the append requests of one stream.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::{NodeId, ShardId};
use prost::Message;
use proto::entry::{Record, RecordAnswer};
use proto::ingest;
use proto::ingest::append_reply::Reply;
use telemetry::Span;
use tokio::sync::mpsc;
use tonic::{Extensions, Status, Streaming};
use transport::{ErrorKind, Forbidden, RpcError};

use super::admission::{Admission, Admitted};
use super::edge_gate::{EdgeGate, GateState};
use super::references;
use crate::replica::Replica;
use crate::replica::batch::Outcome;
use crate::replicas::Replicas;
use crate::site_hints;

/// How many bytes a client may have unacknowledged on one stream.
const WINDOW_BYTES: u64 = 16 << 20;

/// Reads the requests of a stream, and answers each as soon as its outcome is known, until the client disconnects. `sender` has the
/// identity of the client.
pub(crate) async fn serve_stream(
    replicas: Arc<Replicas>,
    gate: EdgeGate,
    mut requests: Streaming<ingest::AppendRequest>,
    sender: Extensions,
    replies: mpsc::Sender<Result<ingest::AppendReply, Status>>,
) {
    let mut under_way = FuturesUnordered::new();
    let mut window_bytes = WINDOW_BYTES;
    let mut open = true;
    while open || !under_way.is_empty() {
        tokio::select! {
            request = requests.message(), if open => match request {
                Ok(Some(mut request)) => match unpack(&mut request, &sender) {
                    Ok(forbidden) => under_way.push(answer_request(&replicas, &gate, request, forbidden)),
                    Err(refused) => {
                        drop(replies.send(Err(refused)).await);
                        return;
                    }
                },
                Ok(None) => open = false,
                // The client repeats the requests that have no reply, so those that are not proposed yet are dropped.
                Err(_) => return,
            },
            Some(mut reply) = under_way.next() => {
                // Only the first reply tells the client how much it may send, and that it may compress its requests.
                reply.window_bytes = std::mem::take(&mut window_bytes);
                reply.takes_compressed = reply.window_bytes > 0;
                if replies.send(Ok(reply)).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// Decompresses a request, and takes out the records whose ring or tenant the sender may not write for.
fn unpack(request: &mut ingest::AppendRequest, sender: &Extensions) -> Result<Forbidden, Status> {
    record::decompress(request).map_err(|error| Status::invalid_argument(error.to_string()))?;
    Forbidden::take(&mut request.records, sender, |it| (&it.ring, &it.tenant))
}

/// Appends the records of one request to their shard, and returns the reply. The `forbidden` records were taken out of the request
/// before, and get their answers at their former positions.
async fn answer_request(
    replicas: &Replicas,
    gate: &EdgeGate,
    request: ingest::AppendRequest,
    forbidden: Forbidden,
) -> ingest::AppendReply {
    // A sender keeps the records of a request that is answered as busy, and repeats them.
    let busy = match replicas.refusal_of_samples() {
        Some(reason) => Some(ingest::Busy { reason, needs_operator: true }),
        None if request.is_relayed => refusal_of_relayed_samples(gate.state().await),
        None => None,
    };
    if let Some(busy) = busy {
        return ingest::AppendReply {
            sequence: request.sequence,
            reply: Some(Reply::Busy(busy)),
            ..Default::default()
        };
    }
    let ingest::AppendRequest { sequence, shard, map_epoch, records, trace_parents, lost_node, .. } = request;
    let span = |parent: &String| Span::root("commit to a shard", Some(parent)).with("shard", shard);
    let _spans: Vec<Span> = trace_parents.iter().take(records.len()).map(span).collect();
    if lost_node != 0 {
        replicas.groups().renew_complaint(NodeId(lost_node));
    }
    let started = replicas.clock().now();
    let outcome = match replicas.get(ShardId(shard)) {
        // A sender whose leader does not answer asks the other replicas with an empty batch.
        Some(replica) if records.is_empty() && forbidden.is_empty() && !replica.leads() => {
            Outcome::NotLeader(replica.group.status().leader)
        }
        Some(_) if records.is_empty() => Outcome::Answered(Vec::new()),
        Some(replica) => match site_hints::records_awaiting_sites(&replica, replicas.client(), &records).await {
            Ok(awaiting_sites) => append_records(replicas, &replica, records, &awaiting_sites, map_epoch).await,
            Err(RpcError { kind: ErrorKind::NotLeader(leader), .. }) => Outcome::NotLeader(leader),
            Err(error) => {
                let busy = ingest::Busy { reason: format!("shard {shard}: {}", error.message), needs_operator: false };
                return ingest::AppendReply { sequence, reply: Some(Reply::Busy(busy)), ..Default::default() };
            }
        },
        None => Outcome::NotLeader(None),
    };
    let reply = match outcome {
        Outcome::Answered(answers) => {
            replicas.metrics().append_seconds.observe((replicas.clock().now() - started).as_secs_f64());
            count_samples(replicas, &answers);
            Reply::Answer(proto::entry::Answer { records: forbidden.among(answers, answer_to_forbidden) })
        }
        Outcome::NotLeader(leader) => {
            // The sender may have come here because the leader does not answer. Its report helps the followers to replace a lost
            // leader.
            if let Some(leader) = leader {
                replicas.groups().suspect(leader);
                if leader.0 == lost_node {
                    replicas.groups().note_complaint(leader);
                }
            }
            Reply::NotLeader(ingest::NotLeader { leader: leader.map_or(0, |leader| leader.0) })
        }
        Outcome::Unknown => Reply::Unknown(ingest::Unknown {}),
        Outcome::Busy => {
            Reply::Busy(ingest::Busy { reason: format!("the queue of shard {shard} is full"), needs_operator: false })
        }
    };
    ingest::AppendReply { sequence, reply: Some(reply), ..Default::default() }
}

/// Admits records, proposes them, and returns an answer for each in their order.
///
/// Some records are answered without being proposed: the records at the positions `awaiting_sites`, those that
/// [`references::resolve`] answers, and those that wait for the parent of a split target.
async fn append_records(
    replicas: &Replicas,
    replica: &Replica,
    mut records: Vec<Record>,
    awaiting_sites: &BTreeSet<usize>,
    map_epoch: u64,
) -> Outcome {
    // A sender repeats a record that is answered as moved. By then meta may have registered its site, or its parent may answer.
    let moved = RecordAnswer { outcome: proto::entry::Outcome::Moved.into(), ..RecordAnswer::default() };
    let mut unproposed: BTreeMap<usize, RecordAnswer> = awaiting_sites.iter().map(|at| (*at, moved.clone())).collect();
    if records.iter().any(references::has_fingerprints) {
        // The head of a follower may lag, and would ask for the labels of series that the shard has.
        if !replica.leads() {
            return Outcome::NotLeader(replica.group.status().leader);
        }
        let (_, view) = replica.group.view().await;
        references::resolve(
            &view,
            &replica.batcher,
            &mut records,
            replicas.client().state().feature_level,
            &mut unproposed,
        );
    }
    // The records are removed from the back, so that the remaining positions stay valid.
    unproposed.keys().rev().for_each(|at| drop(records.remove(*at)));
    // A replica that does not lead must not count the series as growth.
    if !records.is_empty() && !replica.leads() {
        return Outcome::NotLeader(replica.group.status().leader);
    }
    let (mut admission, mut offered) = (Admission::new(replicas, replica), VecDeque::from(records));
    let mut answers = Vec::new();
    while !offered.is_empty() {
        let Admitted { records, reservations, awaiting_parents } = admission.admit_front(&mut offered).await;
        let (first, bytes) = (answers.len(), records.iter().map(Message::encoded_len).sum());
        if !records.is_empty() {
            match replica.batcher.append(records, map_epoch, bytes).await {
                Outcome::Answered(next) => answers.extend(next),
                failure if answers.is_empty() => return failure,
                // Any other outcome would tell the sender that none of its records was stored.
                _ => return Outcome::Unknown,
            }
        }
        drop(reservations);
        awaiting_parents.into_iter().for_each(|at| answers.insert(first + at, moved.clone()));
        // The slot of a rejected record may arrive here before the next entry, whose records would then overtake that record.
        if answers[first..].iter().any(|answer| answer.outcome == moved.outcome) {
            answers.extend(offered.drain(..).map(|_| moved.clone()));
        }
    }
    unproposed.into_iter().for_each(|(at, answer)| answers.insert(at, answer));
    Outcome::Answered(answers)
}

/// Why the samples that a gateway relays from edge sites can't be taken now; `None` if they can.
fn refusal_of_relayed_samples(gate: GateState) -> Option<ingest::Busy> {
    match gate {
        GateState::Open => None,
        GateState::Closed(reason) => Some(ingest::Busy { reason: reason.to_string(), needs_operator: true }),
        GateState::Undecided => {
            let reason = "it is not known yet whether the cluster owns its data".to_owned();
            Some(ingest::Busy { reason, needs_operator: false })
        }
    }
}

fn answer_to_forbidden(reason: String) -> RecordAnswer {
    RecordAnswer { outcome: proto::entry::Outcome::Malformed.into(), reason, ..RecordAnswer::default() }
}

/// Adds the answers of a shard to the metrics.
fn count_samples(replicas: &Replicas, answers: &[RecordAnswer]) {
    for answer in answers {
        replicas.metrics().stored_samples.inc_by(answer.stored.into());
        replicas.metrics().tsdb.created_series.inc_by(answer.new_series.into());
        let refused = answer.out_of_order + answer.duplicate_timestamp + answer.too_old + answer.refused_series;
        replicas.metrics().refused_samples.inc_by(refused.into());
    }
}
