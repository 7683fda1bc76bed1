//! The commands, one file for each group. None imports another one: what they share is outside of `commands/`.

pub(crate) mod backups;
pub(crate) mod catalog;
pub(crate) mod deletions;
pub(crate) mod doctor;
pub(crate) mod drops;
pub(crate) mod edge_clusters;
pub(crate) mod events;
pub(crate) mod orders;
pub(crate) mod policy;
pub(crate) mod recover;
pub(crate) mod reshard;
pub(crate) mod restore;
pub(crate) mod slots;
pub(crate) mod status;
pub(crate) mod tenant;
pub(crate) mod undo;
pub(crate) mod verify;
