//! Meta without replication, for tests.

use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use proto::state::change::Change;
use proto::state::{self, GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use stdx::Clock;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

use crate::keeper::Leader;
use crate::key::{SETTINGS, Space};
use crate::meta::Meta;
use crate::table::Table;
use crate::table_error::TableError;

/// The id of its cluster.
const CLUSTER: u128 = 1;

/// A table in memory that answers like the leader of meta.
pub struct MemoryMeta {
    table: Mutex<Table>,
    is_away: Mutex<bool>,
    generation: Mutex<u64>,
    /// Counts what may have changed the table.
    applied: watch::Sender<u64>,
    clock: Clock,
}

impl MemoryMeta {
    /// The meta of a new cluster with an empty bucket.
    pub fn new(clock: Clock) -> Self {
        let mut table = Table::of_new_cluster();
        for space in SETTINGS {
            let change = state::Change { now_ms: 0, change: Some(Change::TakenOver(space.into())) };
            table.apply(change).expect("the space exists");
        }
        Self::with_table(table, clock)
    }

    /// The meta of a new cluster, whose [`Keeper`](crate::Keeper) has to take over the settings in the bucket.
    pub fn without_settings(clock: Clock) -> Self {
        Self::with_table(Table::of_new_cluster(), clock)
    }

    /// The meta of a cluster that has kept its shared state in the bucket. A [`Keeper`](crate::Keeper) has to take that over.
    pub fn of_upgraded_cluster(clock: Clock) -> Self {
        Self::with_table(Table::of_upgraded_cluster(), clock)
    }

    fn with_table(table: Table, clock: Clock) -> Self {
        Self {
            table: Mutex::new(table),
            is_away: Mutex::default(),
            generation: Mutex::default(),
            applied: watch::Sender::default(),
            clock,
        }
    }

    /// Lets all requests fail, or ends that.
    pub fn set_away(&self, is_away: bool) {
        *self.is_away.lock() = is_away;
    }

    /// Takes the state of another meta, as after a restore or a recovery.
    #[cfg(test)]
    pub(crate) fn replace_by(&self, other: &Self) {
        *self.table.lock() = other.table.lock().clone();
        *self.generation.lock() += 1;
        self.note_change();
    }

    fn note_change(&self) {
        self.applied.send_modify(|count| *count += 1);
    }

    fn answer<T: Send + 'static>(
        &self,
        space: Option<Space>,
        answer: impl FnOnce(&mut Table, i64) -> Result<T, TableError>,
    ) -> BoxFuture<'_, Result<T, RpcError>> {
        let mut table = self.table.lock();
        let answered = if *self.is_away.lock() || space.is_some_and(|space| table.is_pending(space)) {
            Err(RpcError::new(ErrorKind::Unavailable, "meta is away"))
        } else {
            answer(&mut table, self.clock.wall_ms()).map_err(RpcError::from)
        };
        self.note_change();
        // Other tasks run between two requests, as they do with a network.
        self.clock.sleep(Duration::from_millis(1)).then(|()| ready(answered)).boxed()
    }
}

impl Meta for MemoryMeta {
    fn followed(&self) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn generation(&self) -> u64 {
        *self.generation.lock()
    }

    fn announced_settings(&self) -> Option<u64> {
        let is_away = *self.is_away.lock();
        (!is_away).then(|| self.table.lock().settings_version())
    }

    fn get(&self, request: GetRequest, _: Duration) -> BoxFuture<'_, Result<GetReply, RpcError>> {
        self.answer(Some(request.space()), |table, now_ms| Ok(table.get(&request, now_ms)))
    }

    fn list(&self, request: ListRequest, _: Duration) -> BoxFuture<'_, Result<ListReply, RpcError>> {
        self.answer(Some(request.space()), |table, _| Ok(table.list(&request, |_| true)))
    }

    fn swap(&self, request: SwapRequest, _: Duration) -> BoxFuture<'_, Result<SwapReply, RpcError>> {
        let space = request.key.as_ref().map(state::Key::space);
        self.answer(space, |table, now_ms| table.apply(state::Change { now_ms, change: Some(Change::Swap(request)) }))
    }
}

impl Leader for MemoryMeta {
    fn table(&self) -> BoxFuture<'_, Option<(u128, Table)>> {
        ready(Some((CLUSTER, self.table.lock().clone()))).boxed()
    }

    fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>> {
        self.answer(None, |_, _| Ok(()))
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), RpcError>> {
        self.answer(None, |table, now_ms| table.apply(state::Change { now_ms, change: Some(change) }).map(drop))
    }
}
