//! Reads single objects from the API server of the pod's Kubernetes cluster.

use std::time::Duration;

use anyhow::{Result, anyhow};
use kubernetes::Requests;
use serde_json::Value;
use stdx::{Backoff, Clock};

/// How long to wait for the API server.
const READ_LIMIT: Duration = Duration::from_secs(10);
/// The longest pause before a failed request is repeated.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Reads an object; `None` if it does not exist.
pub(crate) async fn read(path: &str, clock: &Clock) -> Result<Option<Value>> {
    let requests = Requests::in_cluster(clock)?;
    let mut why = anyhow!("no answer in time");
    let read = async {
        let mut backoff = Backoff::up_to(LONGEST_PAUSE);
        loop {
            match requests.get(path).await {
                Ok(object) => return object,
                Err(failure) => why = failure.into(),
            }
            clock.sleep(backoff.next_pause()).await;
        }
    };
    let object = clock.timeout(READ_LIMIT, read).await;
    object.ok_or(why)
}
