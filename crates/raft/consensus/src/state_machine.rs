//! The state machine that a group replicates.

use std::any::Any;
use std::io;

use bytes::Bytes;

use crate::{SnapshotReader, SnapshotWriter};

/// A replica can't apply an entry, since a later version than its binary wrote it.
///
/// A replica that skipped the unknown part would silently diverge from the others, so it stops instead. This does not happen as
/// long as nothing is proposed that some node does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("entry {log_index} of the log is of a later version ({what}): upgrade this binary")]
pub struct TooNew {
    /// Where the entry is.
    pub log_index: u64,
    /// The part of it that is unknown.
    pub what: String,
}

/// The state that every replica of a group has, and how a command changes it.
pub trait StateMachine: Send + Sync + Sized + 'static {
    /// An immutable copy of the state, cheap to make and to keep: what readers and snapshots work on.
    type View: Send + Sync + 'static;

    /// Applies the command of the committed entry at `log_index`, and returns the answer for the proposer.
    ///
    /// Deterministic: state and command alone decide the new state and the answer. No clock, no randomness, no I/O, no
    /// iteration in an order that could differ between replicas. An invalid command gets an answer and must not panic: it is
    /// already committed, so every replica would crash.
    ///
    /// # Errors
    /// If only later versions know the command. The state is unchanged, and the group stops on this node.
    fn apply(&mut self, log_index: u64, command: Bytes) -> Result<Bytes, TooNew>;

    /// The state as of the last applied entry.
    fn view(&self) -> Self::View;

    /// Saves a view to disk: puts or keeps each file that the state consists of. Blocks.
    ///
    /// # Errors
    /// If the disk fails.
    fn save(view: &Self::View, files: &mut SnapshotWriter<'_>) -> io::Result<()>;

    /// Replaces the state by that of a saved snapshot. Blocks.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) a file is damaged. The state is then undefined.
    fn install(&mut self, files: &SnapshotReader<'_>) -> io::Result<()>;
}

/// Saves the view that it has captured.
pub(crate) type SaveView = Box<dyn FnOnce(&mut SnapshotWriter<'_>) -> io::Result<()> + Send>;

/// A [`StateMachine`] of any type.
pub(crate) trait AnyMachine: Any + Send + Sync {
    fn apply(&mut self, log_index: u64, command: Bytes) -> Result<Bytes, TooNew>;
    fn capture(&self) -> SaveView;
    fn install(&mut self, files: &SnapshotReader<'_>) -> io::Result<()>;
}

impl<S: StateMachine> AnyMachine for S {
    fn apply(&mut self, log_index: u64, command: Bytes) -> Result<Bytes, TooNew> {
        StateMachine::apply(self, log_index, command)
    }

    fn capture(&self) -> SaveView {
        let view = self.view();
        Box::new(move |files| S::save(&view, files))
    }

    fn install(&mut self, files: &SnapshotReader<'_>) -> io::Result<()> {
        StateMachine::install(self, files)
    }
}
