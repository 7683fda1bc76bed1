//! The names of log lines that are also events of the cluster: `tracing::info!(name: event::NODE, …)`.

/// What these names begin with. The rest is the kind that operators see.
pub const PREFIX: &str = "event.";
/// An ingester or another process has started, stopped, fallen silent or returned.
pub const NODE: &str = "event.node";
/// Shards have another leader.
pub const LEADER: &str = "event.leader";
/// Replicas or slots move.
pub const MOVE: &str = "event.move";
/// A configuration was loaded or refused.
pub const RELOAD: &str = "event.reload";
/// A limit is reached, or no longer.
pub const LIMIT: &str = "event.limit";
/// Data were removed.
pub const REMOVAL: &str = "event.removal";
/// An operator has changed the cluster.
pub const CHANGE: &str = "event.change";
/// A user has asked for a change over HTTP.
pub const REQUEST: &str = "event.request";
/// A backup has ended.
pub const BACKUP: &str = "event.backup";

/// The kind of a name.
pub fn kind(name: &str) -> &str {
    name.trim_start_matches(PREFIX)
}

/// All kinds.
pub fn kinds() -> [&'static str; 9] {
    [NODE, LEADER, MOVE, RELOAD, LIMIT, REMOVAL, CHANGE, REQUEST, BACKUP].map(kind)
}
