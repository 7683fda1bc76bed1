//! Credentials in files that may change, such as those of a mounted Secret.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use object_store::CredentialProvider;
use stdx::{Clock, Instant};
use tokio::sync::Mutex;

/// The setting that names the folder.
pub(crate) const SETTING: &str = "credentials_path";
/// How often the files are read.
const INTERVAL: Duration = Duration::from_secs(10);

/// The contents of files by their names.
pub(crate) type Files = BTreeMap<String, String>;
pub(crate) type Provider<C> = Arc<dyn CredentialProvider<Credential = C>>;

/// Provides the credentials that `create` finds for the current files.
pub(crate) struct KeyFiles<C, F> {
    folder: PathBuf,
    /// The beginning of the names of the files with credentials. A Secret may have other files, which need not be text.
    prefix: &'static str,
    create: F,
    clock: Clock,
    current: Mutex<Option<Loaded<C>>>,
}

struct Loaded<C> {
    read_at: Instant,
    files: Files,
    provider: Provider<C>,
}

impl<C, F: Fn(&Files) -> object_store::Result<Provider<C>>> KeyFiles<C, F> {
    pub(crate) fn new(folder: &str, prefix: &'static str, create: F) -> Self {
        Self { folder: folder.into(), prefix, create, clock: Clock::system(), current: Mutex::new(None) }
    }

    async fn provider(&self) -> object_store::Result<Provider<C>> {
        let mut current = self.current.lock().await;
        let now = self.clock.now();
        if let Some(loaded) = current.as_ref().filter(|loaded| now - loaded.read_at < INTERVAL) {
            return Ok(loaded.provider.clone());
        }
        let files = read(&self.folder, self.prefix).await.map_err(|error| object_store::Error::Generic {
            store: SETTING,
            source: format!("read {}: {error}", self.folder.display()).into(),
        })?;
        // A provider keeps its tokens.
        let kept = current.take().filter(|loaded| loaded.files == files);
        let provider = kept.map_or_else(|| (self.create)(&files), |loaded| Ok(loaded.provider))?;
        *current = Some(Loaded { read_at: now, files, provider: provider.clone() });
        Ok(provider)
    }
}

async fn read(folder: &Path, prefix: &str) -> io::Result<Files> {
    let mut entries = tokio::fs::read_dir(folder).await?;
    let mut files = Files::new();
    while let Some(entry) = entries.next_entry().await? {
        if tokio::fs::metadata(entry.path()).await?.is_file() {
            let bytes = tokio::fs::read(entry.path()).await?;
            let name = entry.file_name().to_string_lossy().into_owned();
            match stdx::decode_text(&bytes) {
                Ok(text) => drop(files.insert(name, text.trim().to_owned())),
                Err(error) if name.starts_with(prefix) => return Err(io::Error::other(format!("{name}: {error}"))),
                Err(_) => {}
            }
        }
    }
    if files.is_empty() { Err(io::Error::other("the folder has no files")) } else { Ok(files) }
}

#[async_trait::async_trait]
impl<C, F: Fn(&Files) -> object_store::Result<Provider<C>> + Send + Sync> CredentialProvider for KeyFiles<C, F> {
    type Credential = C;

    async fn get_credential(&self) -> object_store::Result<Arc<C>> {
        self.provider().await?.get_credential().await
    }
}

/// Shows no secret.
impl<C, F> fmt::Debug for KeyFiles<C, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFiles").field("folder", &self.folder).finish_non_exhaustive()
    }
}
