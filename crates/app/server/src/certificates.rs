//! Certificates that are replaced while a process starts. A certificate and its key are two files, which change one by one.

use std::time::Duration;

use anyhow::Result;
use stdx::{Clock, error_chain};

/// How long files that can't be used are read again. Only a mistake in the configuration takes that long to be reported.
const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// Calls `load` until it succeeds.
///
/// # Errors
/// Its last error, after a few seconds.
pub(crate) async fn load_patiently<T>(clock: &Clock, load: impl Fn() -> Result<T>) -> Result<T> {
    let end = clock.now() + PATIENCE;
    let mut has_warned = false;
    loop {
        match load() {
            Err(error) if clock.now() < end => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(
                        error = error_chain(error.as_ref()),
                        "can't load the TLS settings; trying again, in case their files are being replaced"
                    );
                }
                clock.sleep(PAUSE).await;
            }
            loaded => return loaded,
        }
    }
}
