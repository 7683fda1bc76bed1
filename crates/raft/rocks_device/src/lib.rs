//! The log device on RocksDB: where ingesters keep the Raft logs of their groups.
//!
//! The only crate that depends on RocksDB. All others use [`raftlog::LogDevice`], which also has an in-memory implementation.

mod device;

pub use device::{
    Durability, GroupCheck, LogCheck, LogFault, LogMetrics, OpenError, RocksDevice, UnknownDurability, WhenFull,
    check_log,
};
