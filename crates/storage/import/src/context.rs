//! What an import needs from its process.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use stdx::{Clock, CpuPool, Disk, Rng};
use tokio::runtime::Handle;

/// What an import needs from its process.
#[derive(Clone)]
pub struct Context {
    /// The clock.
    pub clock: Clock,
    /// The source of randomness.
    pub rng: Rng,
    /// Reads and sorts. It must have threads of its own, because that work waits for files and requests.
    pub cpu: CpuPool,
    /// The disk of `scratch_folder`.
    pub disk: Arc<dyn Disk>,
    /// An existing folder for temporary files, which nothing else uses. The caller removes it.
    pub scratch_folder: PathBuf,
}

/// Waits for asynchronous work on a thread of a pool.
pub(crate) fn wait_for<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> io::Result<T> {
    // A task ends with an error when the runtime shuts down, whereas a future that is polled here would panic.
    let task = Handle::try_current().map_err(io::Error::other)?.spawn(work);
    futures::executor::block_on(task).map_err(io::Error::other)
}
