//! Recovery of a group that has lost most of its voters permanently.

use std::io;

use prost::Message;
use proto::raft;

use crate::device::{LogDevice, Write};
use crate::group_log::last_log_id;
use crate::wire::log_id_to_proto;

/// Makes `node` the only voter of a group. Appends an entry to its log on this device, in a term above all terms in the log.
/// The group must not be open. When it is opened again, the node elects itself and commits all entries of its log.
///
/// This breaks Raft's guarantees: committed entries that are missing here are lost, and if another voter is still up, there
/// are two groups. The operator must make sure that the other voters are gone.
///
/// # Errors
/// If the device fails, or the last entry does not decode.
pub async fn force_sole_voter(device: &dyn LogDevice, group: u32, node: u64) -> io::Result<()> {
    let state = device.state(group)?;
    let last = last_log_id(device, group, &state)?.map(|last| log_id_to_proto(&last));
    let voted = state.vote.map_or(0, |vote| vote.term);
    let term = voted.max(last.as_ref().map_or(0, |last| last.term)) + 1;
    let log_index = last.map_or(0, |last| last.log_index + 1);
    let config = raft::membership::Config { voters: vec![node] };
    let membership = raft::Membership { configs: vec![config], learners: Vec::new() };
    let entry = raft::Entry { term, log_index, payload: Some(raft::entry::Payload::Membership(membership)) };
    // The vote is written first, so that the log never has an entry of a term without a vote.
    device.write(Write::Vote { group, vote: raft::Vote { term, node_id: node, committed: false } }).await?;
    device.write(Write::Append { group, first: log_index, entries: vec![entry.encode_to_vec().into()] }).await
}
