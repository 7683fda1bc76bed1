//! Changes of the state that several processes share.

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use proto::meta::command::Command;
use proto::state::change::Change;
use proto::state::{self, SwapReply};
use shared_state::Table;
use tokio::sync::watch;
use transport::RpcError;

use super::Leader;

impl Leader {
    pub(crate) async fn change_shared_state(&self, change: Change) -> Result<SwapReply, RpcError> {
        let change = state::Change { now_ms: self.time_for_shared_state(), change: Some(change) };
        Ok(self.propose(Command::SharedState(change)).await?.swapped.unwrap_or_default())
    }

    /// The cluster's time in ms. A new leader does not know it for a moment, and changes must not wait for that.
    pub(crate) fn time_for_shared_state(&self) -> i64 {
        Some(self.wall_ms()).filter(|wall_ms| *wall_ms != 0).unwrap_or_else(|| self.clock.wall_ms())
    }
}

impl shared_state::Leader for Leader {
    fn table(&self) -> BoxFuture<'_, Option<(u128, Table)>> {
        async {
            let view = self.live_view().await?;
            Some((view.state().cluster_id, view.into_shared_state()?))
        }
        .boxed()
    }

    fn watch_applied(&self) -> watch::Receiver<u64> {
        self.group.watch_applied()
    }

    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>> {
        async {
            self.group.applied(self.group.read_index().await?).await;
            Ok(())
        }
        .boxed()
    }

    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), RpcError>> {
        self.change_shared_state(change).map_ok(drop).boxed()
    }
}
