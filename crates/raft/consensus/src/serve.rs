//! Handles the messages from a group's other replicas.

use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt};
use futures::{FutureExt, stream};
use model::NodeId;
use openraft::errors::{Fatal, RaftError};
use proto::raft::{self, append_reply, call::Call as Ask, reply::Reply as Told, snapshot_reply};
use raftlog::{TypeConfig, Vote, WireError, vote_to_proto};

use crate::RaftGroup;
use crate::receive::Receiving;
use crate::wire;

impl RaftGroup {
    /// The lease of a `slow_leader` does not prevent a vote.
    pub(crate) fn call(&self, ask: Ask, slow_leader: Option<NodeId>) -> BoxFuture<'_, Told> {
        let answer = async move {
            let reply = match ask {
                Ask::Vote(message) => {
                    let mut request = wire::vote_request_from_proto(&message)?;
                    if message.leadership_transfer {
                        request.leadership_transfer_from = self.leader_before(request.vote).await?;
                    }
                    if let Some(leader) = slow_leader {
                        self.end_lease(leader).await;
                    }
                    let reply = match self.withheld_vote(&request).await? {
                        Some(withheld) => withheld,
                        None => self.raft().vote(request).await?,
                    };
                    Told::Vote(wire::vote_reply_to_proto(&reply))
                }
                Ask::PreVote(request) => {
                    let request = wire::vote_request_from_proto(&request)?;
                    if let Some(leader) = slow_leader
                        && !self.yields_to(&request, leader).await?
                    {
                        return Err(Refusal("this replica is the better candidate".to_owned()));
                    }
                    let for_leader =
                        if slow_leader.is_none() { self.refusal_for_returned_leader(&request) } else { None };
                    let reply = match self.withheld_vote(&request).await?.or(for_leader) {
                        Some(withheld) => withheld,
                        None => self.raft().pre_vote(request).await?,
                    };
                    Told::Vote(wire::vote_reply_to_proto(&reply))
                }
                Ask::Heartbeat(request) => {
                    let reply = self.raft().append_entries(wire::append_from_proto(request)?).await?;
                    let reply = wire::heartbeat_reply_to_proto(reply);
                    self.pace().answer(&reply);
                    Told::Append(reply)
                }
                Ask::CoalescedHeartbeat(_) | Ask::Probe(_) => {
                    return Err(Refusal("this call is for a node, not for a group".to_owned()));
                }
                Ask::Transfer(_) if self.promised().is_some() => {
                    return Err(Refusal("this replica lacks entries that it had acknowledged".to_owned()));
                }
                Ask::Transfer(request) => {
                    let request = wire::transfer_from_proto(&request)?;
                    let taken_up = self.raft().handle_transfer_leader(request).await;
                    let taken_up = taken_up.map_err(|fatal| Refusal(fatal.to_string()))?;
                    taken_up.map_err(|error| Refusal(error.to_string()))?;
                    Told::Accepted(raft::reply::Accepted {})
                }
            };
            Ok::<_, Refusal>(reply)
        };
        answer.map(|reply| reply.unwrap_or_else(|Refusal(why)| Told::Refused(why))).boxed()
    }

    /// The vote of the leader that has asked a candidate to campaign, if this replica still follows it. A message does not name that
    /// leader: a term has only one, and the candidate has begun the next term.
    async fn leader_before(&self, candidate: Vote) -> Result<Option<Vote>, Fatal<TypeConfig>> {
        let own = self.raft().with_raft_state(|state| *state.vote_ref()).await?;
        Ok((own.committed && own.leader_id.term + 1 == candidate.leader_id.term).then_some(own))
    }

    pub(crate) fn append(
        &self,
        requests: BoxStream<'static, raft::AppendRequest>,
    ) -> BoxStream<'static, raft::AppendReply> {
        let group = self.id();
        // An invalid request ends the stream: the leader opens another one, starting at the last acknowledged entry.
        let requests = requests.map(wire::append_from_proto).scan((), move |(), request| {
            let request = request.inspect_err(|error| tracing::warn!(%group, %error, "ending an append stream"));
            futures::future::ready(request.ok())
        });
        let hold = self.append_hold().clone();
        let requests = requests.then(move |request| hold.clone().pass(request.vote).map(move |()| request));
        let replies = self.raft().stream_append(requests.boxed()).map(|reply| match reply {
            Ok(reply) => wire::append_reply_to_proto(reply),
            Err(fatal) => raft::AppendReply { result: Some(append_reply::Result::Refused(fatal.to_string())) },
        });
        let pace = self.pace().clone();
        replies.inspect(move |reply| pace.answer(reply)).boxed()
    }

    pub(crate) fn install(
        &self,
        offer: raft::SnapshotOffer,
        frames: BoxStream<'static, raft::SnapshotFrame>,
    ) -> BoxStream<'static, raft::SnapshotReply> {
        let steps = stream::unfold(Step::Offered(self.clone(), offer, frames), |step| async move {
            let (reply, next) = step.advance().await?;
            Some((raft::SnapshotReply { reply: Some(reply) }, next))
        });
        steps.boxed()
    }
}

/// The state of a snapshot transfer.
enum Step {
    Offered(RaftGroup, raft::SnapshotOffer, BoxStream<'static, raft::SnapshotFrame>),
    Receiving(RaftGroup, Vote, Box<Receiving>, BoxStream<'static, raft::SnapshotFrame>),
    Done,
}

impl Step {
    /// The next reply and the state after it; `None` at the end.
    async fn advance(self) -> Option<(snapshot_reply::Reply, Self)> {
        let outcome = match self {
            Self::Done => return None,
            Self::Offered(group, offer, frames) => begin(group, offer, frames).await,
            Self::Receiving(group, vote, receiving, frames) => {
                let installed = receive(&group, vote, *receiving, frames).await;
                installed.map(|vote| (snapshot_reply::Reply::Vote(vote), Self::Done))
            }
        };
        Some(outcome.unwrap_or_else(|Refusal(why)| (snapshot_reply::Reply::Refused(why), Self::Done)))
    }
}

async fn begin(
    group: RaftGroup,
    offer: raft::SnapshotOffer,
    frames: BoxStream<'static, raft::SnapshotFrame>,
) -> Result<(snapshot_reply::Reply, Step), Refusal> {
    let vote = wire::vote(offer.vote.as_ref())?;
    let manifest = offer.manifest.ok_or_else(|| Refusal("the offer has no manifest".to_owned()))?;
    let folder = group.folder().clone();
    let folder_use = group.folder().begin_use().await;
    let receiving = group.installing().run(move || Receiving::new(folder, &folder_use, manifest)).await;
    let receiving = receiving.map_err(|error| Refusal(error.to_string()))?;
    let want = snapshot_reply::Reply::Want(receiving.want());
    Ok((want, Step::Receiving(group, vote, Box::new(receiving), frames)))
}

/// Receives the files and installs the snapshot. Returns this node's vote.
async fn receive(
    group: &RaftGroup,
    vote: Vote,
    mut receiving: Receiving,
    mut frames: BoxStream<'static, raft::SnapshotFrame>,
) -> Result<raft::Vote, Refusal> {
    while !receiving.is_complete() {
        let frame = frames.next().await.ok_or_else(|| Refusal("the leader cancelled the transfer".to_owned()))?;
        if let Some(raft::snapshot_frame::Frame::Chunk(chunk)) = &frame.frame {
            // Backpressure: the leader can't send faster than frames are read from the connection.
            group.receiving().take(chunk.data.len() as u64).await;
        }
        let folder_use = group.folder().begin_use().await;
        let taken = group.installing().run(move || {
            let result = receiving.take(frame);
            drop(folder_use);
            (receiving, result)
        });
        let (back, result) = taken.await;
        result.map_err(|error| Refusal(error.to_string()))?;
        receiving = back;
    }
    let snapshot = receiving.finish().into_snapshot()?;
    let installed = group.raft().install_full_snapshot(vote, snapshot).await;
    Ok(vote_to_proto(&installed.map_err(|fatal| Refusal(fatal.to_string()))?.vote))
}

/// Why a message was refused, as text for the sender.
struct Refusal(String);

impl From<Fatal<TypeConfig>> for Refusal {
    fn from(fatal: Fatal<TypeConfig>) -> Self {
        Self(fatal.to_string())
    }
}

impl From<WireError> for Refusal {
    fn from(error: WireError) -> Self {
        Self(error.to_string())
    }
}

impl From<RaftError<TypeConfig>> for Refusal {
    fn from(error: RaftError<TypeConfig>) -> Self {
        Self(error.to_string())
    }
}
