//! Meta without replication, for tests.

use std::time::Duration;

use cluster_state::SHARED_STATE;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use proto::state::change::Change;
use proto::state::{self, GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use stdx::Clock;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

use crate::SettingsFolder;
use crate::keeper::Leader;
use crate::key::{SETTINGS, Space};
use crate::meta::Meta;
use crate::table::Table;
use crate::table_error::TableError;

/// The id of its cluster.
const CLUSTER: u128 = 1;

/// A table in memory that answers like the leader of meta.
pub struct MemoryMeta {
    /// `None` below the feature level.
    table: Mutex<Option<Table>>,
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
        Self { table: Mutex::new(Some(table)), ..Self::of_previous_release(clock) }
    }

    /// The meta of a new cluster, whose [`Keeper`](crate::Keeper) has to take over the settings in the bucket.
    pub fn without_settings(clock: Clock) -> Self {
        Self { table: Mutex::new(Some(Table::of_new_cluster())), ..Self::of_previous_release(clock) }
    }

    /// The meta of a cluster that keeps shared state in the bucket.
    pub fn of_previous_release(clock: Clock) -> Self {
        Self {
            table: Mutex::default(),
            is_away: Mutex::default(),
            generation: Mutex::default(),
            applied: watch::Sender::default(),
            clock,
        }
    }

    /// Raises the feature level. A [`Keeper`](crate::Keeper) has to take the state over.
    pub fn finalize(&self) {
        self.table.lock().get_or_insert_with(Table::of_upgraded_cluster);
        self.note_change();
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

    fn level(&self) -> u32 {
        SHARED_STATE - u32::from(self.table.lock().is_none())
    }

    fn answer<T: Send + 'static>(
        &self,
        space: Option<Space>,
        answer: impl FnOnce(&mut Table, i64) -> Result<T, TableError>,
    ) -> BoxFuture<'_, Result<T, RpcError>> {
        let mut table = self.table.lock();
        let table =
            table.as_mut().filter(|table| !*self.is_away.lock() && space.is_none_or(|it| !table.is_pending(it)));
        let answered = match table {
            Some(table) => answer(table, self.clock.wall_ms()).map_err(RpcError::from),
            None => Err(RpcError::new(ErrorKind::Unavailable, "meta is away")),
        };
        self.note_change();
        // Other tasks run between two requests, as they do with a network.
        self.clock.sleep(Duration::from_millis(1)).then(|()| ready(answered)).boxed()
    }
}

impl Meta for MemoryMeta {
    fn cluster(&self) -> BoxFuture<'_, (u128, u32)> {
        ready((CLUSTER, self.level())).boxed()
    }

    fn generation(&self) -> u64 {
        *self.generation.lock()
    }

    fn announced_settings(&self) -> Option<u64> {
        self.table.lock().as_ref().filter(|_| !*self.is_away.lock()).map(Table::settings_version)
    }

    fn newest_level(&self, _: Duration) -> BoxFuture<'_, Result<u32, RpcError>> {
        ready(Ok(self.level())).boxed()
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
        ready(self.table.lock().clone().map(|table| (CLUSTER, table))).boxed()
    }

    fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn settings_folder(&self) -> BoxFuture<'_, SettingsFolder> {
        ready(SettingsFolder::Common).boxed()
    }

    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>> {
        self.answer(None, |_, _| Ok(()))
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), RpcError>> {
        self.answer(None, |table, now_ms| table.apply(state::Change { now_ms, change: Some(change) }).map(drop))
    }
}
