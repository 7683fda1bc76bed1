//! Lets the partitions of one process share requests that none of them would fill.

use std::time::Duration;

use futures::future::select_all;
use parking_lot::Mutex;
use stdx::Clock;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::batch::Outgoing;

/// How long the first partition waits for the others, which read at the same time.
const LINGER: Duration = Duration::from_millis(200);

/// One caller at a time sends the series of all that wait.
#[derive(Default)]
pub(crate) struct Combiner {
    waiting: Mutex<Vec<(Vec<Outgoing>, oneshot::Sender<()>)>>,
    turn: tokio::sync::Mutex<()>,
}

/// One of the partitions was cancelled. The endpoint may have all, some or none of the samples.
pub(crate) struct Interrupted;

impl Combiner {
    /// Returns when `send` of this or of another caller has finished with the series.
    pub(crate) async fn deliver<F: Future<Output = ()>>(
        &self,
        clock: &Clock,
        series: Vec<Outgoing>,
        send: impl FnOnce(Vec<Outgoing>) -> F,
    ) -> Result<(), Interrupted> {
        let (caller, mut sent) = oneshot::channel();
        self.waiting.lock().push((series, caller));
        let _turn = self.turn.lock().await;
        match sent.try_recv() {
            Ok(()) => return Ok(()),
            Err(TryRecvError::Closed) => return Err(Interrupted),
            Err(TryRecvError::Empty) => clock.sleep(LINGER).await,
        }
        let (series, mut callers): (Vec<_>, Vec<_>) =
            self.waiting.lock().drain(..).filter(|(_, caller)| !caller.is_closed()).unzip();
        // The next owner of a cancelled partition sends its samples. Repeating them here could get the whole request rejected.
        let cancelled = select_all(callers.iter_mut().map(|caller| Box::pin(caller.closed())));
        tokio::select! {
            biased;
            () = send(series.into_iter().flatten().collect()) => {}
            _ = cancelled => return Err(Interrupted),
        }
        for caller in callers {
            // A caller may just have been cancelled.
            let _ = caller.send(());
        }
        Ok(())
    }
}
