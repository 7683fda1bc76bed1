//! The active configuration, for roles that read it while they run.

use std::sync::Arc;

use config::Loaded;
use parking_lot::Mutex;

/// The configuration in the file, with the scrape configurations for monitors. All clones see each reload.
#[derive(Clone)]
pub(crate) struct ActiveConfig(Arc<Mutex<Arc<Loaded>>>);

impl ActiveConfig {
    pub(crate) fn new(loaded: Loaded) -> Self {
        Self(Arc::new(Mutex::new(Arc::new(loaded))))
    }

    pub(crate) fn current(&self) -> Arc<Loaded> {
        self.0.lock().clone()
    }

    pub(crate) fn set(&self, loaded: Loaded) {
        *self.0.lock() = Arc::new(loaded);
    }
}
