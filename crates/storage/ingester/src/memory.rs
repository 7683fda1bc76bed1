//! The memory of the heads on this node: docs/adr/0027-label-explosions.md.
//!
//! The crate `capacity` decides which new series are admitted. This module gathers what that decision needs: the [`budget`] knows how
//! full the heads are, [`scopes`] assigns series to scopes, and a [`survey`] finds the ended series. The [`diagnosis`] explains
//! refusals to operators, and has no part in the decision.

pub(crate) mod budget;
pub(crate) mod diagnosis;
pub(crate) mod file;
mod neighbour;
pub(crate) mod report;
pub(crate) mod scopes;
mod sketch;
pub(crate) mod survey;

use std::sync::Arc;

use proto::pressure::HeadPressure;
use stdx::{Clock, CpuPool};
use telemetry::Registry;

use self::budget::MemoryBudget;
use self::diagnosis::Refused;
use self::report::Reports;
use self::scopes::NewNames;

/// What a node knows about the memory of its heads.
pub(crate) struct HeadMemory {
    pub(crate) budget: MemoryBudget,
    /// Records that have to be decoded take turns here, so that no two of them get the same memory.
    pub(crate) turn: Arc<tokio::sync::Mutex<Turn>>,
    pub(crate) reports: Reports,
    /// The pool that decodes records and surveys heads. Writes must not wait for queries.
    pub(crate) pool: CpuPool,
}

/// What the decisions about records leave for each other.
#[derive(Default)]
pub(crate) struct Turn {
    pub(crate) new_names: NewNames,
    pub(crate) refused: Refused,
}

impl HeadMemory {
    /// `saved` is the state of the heads before the node's restart.
    pub(crate) fn new(
        limit_bytes: u64,
        saved: &HeadPressure,
        pool: &CpuPool,
        clock: &Clock,
        registry: &Registry,
    ) -> Self {
        Self {
            budget: MemoryBudget::new(limit_bytes, saved, clock.clone()),
            turn: Arc::default(),
            reports: Reports::register(registry),
            pool: pool.sibling("admission"),
        }
    }
}
