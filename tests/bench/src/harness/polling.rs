//! Waits for a condition.

use std::time::Duration;

use anyhow::{Context, bail};
use stdx::Clock;

/// How often a condition is checked, and for how long.
#[derive(Clone, Copy)]
pub(crate) struct Polling {
    pub(crate) pause: Duration,
    pub(crate) timeout: Duration,
}

impl Polling {
    pub(crate) const fn each_second_for(seconds: u64) -> Self {
        Self { pause: Duration::from_secs(1), timeout: Duration::from_secs(seconds) }
    }

    /// Waits until a condition is met. A check may fail, as during an election: only the error of the last one is returned.
    pub(crate) async fn until(self, what: &str, is_met: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
        let clock = Clock::system();
        let deadline = clock.now() + self.timeout;
        let message = || format!("waited for {:?} until {what}", self.timeout);
        loop {
            match is_met().await {
                Ok(true) => return Ok(()),
                _ if clock.now() < deadline => clock.sleep(self.pause).await,
                Ok(false) => bail!(message()),
                Err(error) => return Err(error).context(message()),
            }
        }
    }
}
