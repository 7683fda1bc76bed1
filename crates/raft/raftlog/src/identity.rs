//! The loss of a node's identity.

/// The log lacks data that this node had acknowledged: synced entries or votes are missing or unreadable.
///
/// With this log the node could vote for a leader with a shorter log, and acknowledged entries would be lost. So its identity
/// ends here. It registers as a new node and gets its data from the other replicas.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the Raft log lost what it had synced: {0}")]
pub struct LogLost(pub String);
