//! A group with the type of its state machine.
//!
//! Only this file is generic over the state machine, so that openraft is compiled once, in this crate.

use std::any::Any;
use std::marker::PhantomData;
use std::ops::Deref;
use std::path::PathBuf;

use model::ShardId;

use crate::{GroupEnv, GroupError, RaftGroup, StateMachine};

/// A [`RaftGroup`] whose state can be read. Cheap to clone.
pub struct Group<S> {
    raft: RaftGroup,
    machine: PhantomData<S>,
}

impl<S: StateMachine> Group<S> {
    /// Opens group `id` from the state on disk and starts its replica.
    ///
    /// A new group has no members and is idle until [`RaftGroup::initialize`] is called on one of its nodes, or until a leader
    /// that has added this node contacts it.
    ///
    /// # Errors
    /// If the disk fails or its content is damaged.
    pub async fn open(id: ShardId, machine: S, folder: PathBuf, env: GroupEnv) -> Result<Self, GroupError> {
        let raft = RaftGroup::open(id, Box::new(machine), folder, env).await?;
        Ok(Self { raft, machine: PhantomData })
    }

    /// The state, and the number of entries applied to it.
    pub async fn view(&self) -> (u64, S::View) {
        let state = self.raft.state().lock().await;
        let machine: &dyn Any = &*state.machine;
        let machine: &S = machine.downcast_ref().expect("the group was opened with this type");
        (state.applied_count(), machine.view())
    }
}

impl<S> Clone for Group<S> {
    fn clone(&self) -> Self {
        Self { raft: self.raft.clone(), machine: PhantomData }
    }
}

impl<S> Deref for Group<S> {
    type Target = RaftGroup;

    fn deref(&self) -> &RaftGroup {
        &self.raft
    }
}
