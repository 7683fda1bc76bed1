//! Why an ingester can't go on.

use consensus::RaftGroup;
use model::ShardId;
use stdx::Tasks;
use tokio::sync::watch;

/// Why an ingester can't go on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FatalError {
    /// Meta has removed this node's identity from the cluster.
    #[error(
        "the cluster no longer accepts this node: {0}. Move its data directory away, and it comes back as a new node"
    )]
    NotWanted(String),
    /// A Raft group could not read or write its state. If the node went on, the group could count on data that are not on disk.
    #[error("group {0} can't go on: {1}")]
    Failed(ShardId, String),
}

/// Holds the first fatal error. Clones share it.
#[derive(Clone)]
pub(crate) struct FatalErrors(watch::Sender<Option<FatalError>>);

impl FatalErrors {
    pub(crate) fn new() -> Self {
        Self(watch::Sender::new(None))
    }

    /// Sets the error, unless there is one already.
    pub(crate) fn note(&self, end: FatalError) {
        self.0.send_if_modified(|noted| {
            let is_first = noted.is_none();
            noted.get_or_insert(end);
            is_first
        });
    }

    /// Watches a group for failure while `tasks` run.
    pub(crate) fn watch(&self, group: &RaftGroup, tasks: &Tasks) {
        let fatal_errors = self.clone();
        let group = group.clone();
        tasks.spawn_until_stopped("group-failure", async move {
            let why = group.failed().await;
            tracing::error!(group = %group.id(), why, "raft group failed; stopping this node");
            fatal_errors.note(FatalError::Failed(group.id(), why));
        });
    }

    /// Waits for the first error.
    pub(crate) async fn noted(&self) -> FatalError {
        let noted = self.0.subscribe().wait_for(Option::is_some).await.map(|end| end.clone());
        match noted {
            Ok(Some(end)) => end,
            // Unreachable: `self` holds the sender, and `wait_for` returns only `Some`.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_first_error_is_kept() {
        let fatal_errors = FatalErrors::new();
        fatal_errors.note(FatalError::Failed(ShardId(3), "the disk is full".to_owned()));
        fatal_errors.note(FatalError::NotWanted("another one".to_owned()));
        assert_eq!(fatal_errors.noted().await.to_string(), "group 3 can't go on: the disk is full");
    }
}
