//! Lets a long command clean up when it is stopped.

use tokio::signal::unix::{SignalKind, signal};

/// Runs work until SIGINT or SIGTERM, and then drops it, which removes its temporary files.
///
/// # Errors
/// That of the work, or which signal has stopped it.
pub async fn until_interrupted<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let on = |kind| signal(kind).map_err(|error| format!("wait for signals: {error}"));
    let mut interrupt = on(SignalKind::interrupt())?;
    let mut terminate = on(SignalKind::terminate())?;
    tokio::select! {
        outcome = work => outcome,
        _ = interrupt.recv() => Err("stopped by SIGINT".to_owned()),
        _ = terminate.recv() => Err("stopped by SIGTERM".to_owned()),
    }
}
