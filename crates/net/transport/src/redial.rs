//! Spaces out the attempts to connect to a gateway. The watch, the lease and each lane of samples retry independently.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::AlertDescription;
use stdx::{Clock, Instant};

use crate::net::Io;
use crate::tls::failure;

/// The pause doubles from this one, ...
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
/// ... up to this one while no gateway is reached, ...
const UNREACHED_PAUSE: Duration = Duration::from_millis(500);
/// ... this one while TLS fails, which a renewed certificate may end, ...
const REFUSED_PAUSE: Duration = Duration::from_secs(5);
/// ... and this one while the certificate is revoked.
const REVOKED_PAUSE: Duration = Duration::from_secs(30);

/// The last attempt, if it has failed. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Redial(Arc<Mutex<Option<Failed>>>);

struct Failed {
    began: Instant,
    pause: Duration,
    error: io::Error,
}

impl Redial {
    /// Runs an attempt. During a pause, it fails at once like the last one, so that callers keep reporting the cause.
    pub(crate) async fn attempt(&self, clock: &Clock, dial: impl Future<Output = io::Result<Io>>) -> io::Result<Io> {
        let began = clock.now();
        let pause = match &*self.0.lock() {
            Some(last) if began < last.began + last.pause => return Err(copy(&last.error)),
            Some(last) => 2 * last.pause,
            None => SHORTEST_PAUSE,
        };
        let dialed = dial.await;
        let failed = |error| Failed { began, pause: pause.min(longest_pause(error)), error: copy(error) };
        *self.0.lock() = dialed.as_ref().err().map(failed);
        dialed
    }
}

fn longest_pause(error: &io::Error) -> Duration {
    match failure::cause(error) {
        Some(rustls::Error::AlertReceived(AlertDescription::CertificateRevoked)) => REVOKED_PAUSE,
        Some(_) => REFUSED_PAUSE,
        None => UNREACHED_PAUSE,
    }
}

fn copy(error: &io::Error) -> io::Error {
    match failure::cause(error) {
        Some(of_tls) => io::Error::new(error.kind(), of_tls.clone()),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}
