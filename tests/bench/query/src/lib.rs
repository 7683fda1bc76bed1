//! Test data for Ringwood and other systems, clients to load it, and processes whose resource usage is measured.

pub mod contenders;
pub mod data;
pub mod load;
pub mod nodes;
pub mod system;
