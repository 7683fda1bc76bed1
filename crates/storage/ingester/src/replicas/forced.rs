//! Recovery of shards that have permanently lost their majority, from one replica that an operator chose.

use consensus::RaftRole;
use raftlog::force_sole_voter;
use ring::{Shard, ShardMap};

use super::Replicas;
use crate::replica::Replica;

impl Replicas {
    fn recovers_here(&self, shard: &Shard) -> bool {
        shard.forced && shard.replicas == [self.node()]
    }

    /// Makes this node the only voter of the shards that are recovered from its replica. The next check opens them again; once
    /// they have a leader, meta clears their `forced` flag in the map.
    pub(super) async fn recover_forced(&self, map: &ShardMap) {
        for (id, _) in map.shards.iter().filter(|(_, shard)| self.recovers_here(shard)) {
            // A replica that can't be opened can't be recovered from.
            let Some(replica) = self.get(*id) else { continue };
            let is_sole_voter = replica.group.status().voters.iter().eq([&self.node()]);
            let still = |newest: &ShardMap| newest.shards.get(id).is_some_and(|shard| self.recovers_here(shard));
            if is_sole_voter || !self.is_confirmed(*id, still).await {
                continue;
            }
            let forced = match self.detach(&replica).await {
                Ok(()) => force_sole_voter(&*self.env.group.log, id.0, self.node().0).await,
                failed => failed,
            };
            match forced {
                Ok(()) => tracing::warn!(shard = %id, "recovering shard from this replica alone"),
                Err(error) => tracing::error!(shard = %id, %error, "can't recover shard"),
            }
        }
    }

    /// Initializes a shard whose initial voter is this node, and whose replica is open already.
    pub(super) async fn initialize_open(&self, replica: &Replica) {
        let status = replica.group.status();
        if !status.voters.is_empty() || status.role == RaftRole::Stopped {
            return;
        }
        let initial_voters = match self.initial_voters(replica.shard).await {
            Ok(initial_voters) => initial_voters,
            Err(error) => {
                tracing::debug!(shard = %replica.shard, %error, "can't load the initial voters from meta, retrying");
                return;
            }
        };
        if !initial_voters.contains(&self.node()) {
            return;
        }
        if replica.group.promised().is_some() {
            // The vote is from before the shard was reset. The next check opens the replica again, without it.
            if let Err(error) = self.detach(replica).await {
                tracing::error!(shard = %replica.shard, %error, "can't stop replica");
            }
            return;
        }
        if let Err(error) = replica.group.initialize(initial_voters).await {
            tracing::error!(shard = %replica.shard, %error, "can't initialize shard");
        }
    }
}
