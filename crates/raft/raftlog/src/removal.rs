//! Removal of a group from this node.

use std::io;

use proto::raft;

use crate::device::{LogDevice, Write};
use crate::group_log::last_log_id;
use crate::wire::{log_id_from_proto, log_id_to_proto};

/// Removes the log of a group that is not open. Keeps what the group's safety depends on: this node's vote, and the last entry
/// that it had acknowledged.
///
/// A replica that was offline during the removal still counts this node as a voter. If this node joined again with an empty log
/// and no vote, the two could be a majority of the former members and elect a leader without later committed entries.
///
/// # Errors
/// If the device fails, or the last entry does not decode. Blocks while it reads that entry.
pub async fn remove_group(device: &dyn LogDevice, group: u32) -> io::Result<()> {
    let stored = device.state(group)?;
    // The entry of an earlier removal still counts while the log has not reached it again.
    let earlier = stored.promised.as_ref().map(log_id_from_proto);
    let promised = last_log_id(device, group, &stored)?.max(earlier);
    // The vote must not name a known leader when the group is added again.
    let vote = stored.vote.map(|vote| raft::Vote { committed: false, ..vote });
    device.write(Write::Remove { group, vote, promised: promised.as_ref().map(log_id_to_proto) }).await
}

/// Removes all data of a group that is not open, before the group is rebuilt empty because no replica is left. Only an empty
/// vote stays, which marks the group as [removed](crate::GroupState::is_removed).
///
/// # Errors
/// If the device fails.
pub async fn forget_group(device: &dyn LogDevice, group: u32) -> io::Result<()> {
    device.write(Write::Remove { group, vote: Some(raft::Vote::default()), promised: None }).await
}
