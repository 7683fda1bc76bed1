//! The last membership on disk, with which a worker that can't reach the cluster after a restart goes on.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use model::RingName;
use ring::{ScraperRing, Tokens};
use serde::{Deserialize, Serialize};
use stdx::{CpuPool, Disk};
use tokio::sync::watch;

use crate::ownership::Ownership;

const FILE: &str = "membership.json";

/// The file with the last membership of a ring.
pub struct LastMembership {
    /// The ring.
    pub ring: RingName,
    /// The file system.
    pub disk: Arc<dyn Disk>,
    /// The folder of the file.
    pub folder: PathBuf,
}

/// The content of the file.
#[derive(Debug, Serialize, Deserialize)]
struct Saved {
    ring: String,
    epoch: u64,
    #[serde(rename = "scrapers")]
    members: Vec<String>,
    /// By member.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    released_tokens: BTreeMap<Box<str>, Tokens>,
}

impl LastMembership {
    /// Reads it; `None` if there is none, or it is that of another ring.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn load(&self) -> io::Result<Option<ScraperRing>> {
        let path = self.folder.join(FILE);
        let bytes = match self.disk.map(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let saved: Saved = serde_json::from_slice(&bytes)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {error}", path.display())))?;
        let members = saved.members.into_iter().map(|name| (name.into(), Tokens::new())).chain(saved.released_tokens);
        Ok((saved.ring == self.ring.as_str()).then(|| ScraperRing::with_released(saved.epoch, members)))
    }

    /// Writes each new membership, until the worker stops.
    pub async fn keep(self, mut ownership: watch::Receiver<Ownership>, cpu: CpuPool) {
        let mut written = None;
        loop {
            // A worker that has left continues with the items that it had before.
            let ring = Some(ownership.borrow_and_update().clone()).filter(|it| !it.is_leaving()).and_then(|it| it.ring);
            if let Some(ring) = ring.filter(|ring| written != Some(ring.epoch())) {
                let epoch = ring.epoch();
                let members = ring.members().map(str::to_owned).collect();
                let released_tokens =
                    ring.released().iter().filter(|(_, tokens)| !tokens.is_empty()).cloned().collect();
                let disk = self.disk.clone();
                let path = self.folder.join(FILE);
                let saved = Saved { ring: self.ring.as_str().to_owned(), epoch, members, released_tokens };
                let written_file = cpu.run(move || {
                    let text = serde_json::to_vec(&saved).map_err(io::Error::other)?;
                    disk.write_atomic(&path, &[&text])
                });
                match written_file.await {
                    Ok(()) => written = Some(epoch),
                    Err(error) => {
                        tracing::warn!(%error, folder = %self.folder.display(), "cannot write the membership")
                    }
                }
            }
            if ownership.changed().await.is_err() {
                return;
            }
        }
    }
}
