//! Lets a long command clean up when it is stopped.

use anyhow::{Context, Result, anyhow};
use tokio::signal::unix::{SignalKind, signal};

/// Runs work until SIGINT or SIGTERM, and then drops it, which removes its temporary files.
///
/// # Errors
/// That of the work, or which signal has stopped it.
pub async fn until_interrupted<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let on = |kind| signal(kind).context("wait for signals");
    let mut interrupt = on(SignalKind::interrupt())?;
    let mut terminate = on(SignalKind::terminate())?;
    tokio::select! {
        outcome = work => outcome,
        _ = interrupt.recv() => Err(anyhow!("stopped by SIGINT")),
        _ = terminate.recv() => Err(anyhow!("stopped by SIGTERM")),
    }
}
