//! Reads by other servers.

pub(super) mod federate;
pub(super) mod remote_read;
