//! The last membership on disk, with which a scraper that can't reach the cluster after a restart goes on.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::RingName;
use ring::ScraperRing;
use serde::{Deserialize, Serialize};
use stdx::{CpuPool, Disk};
use tokio::sync::watch;

use crate::membership::Ownership;

const FILE: &str = "membership.json";

/// The content of the file.
#[derive(Debug, Serialize, Deserialize)]
struct Remembered {
    ring: String,
    epoch: u64,
    scrapers: Vec<String>,
}

/// The last membership of a ring; `None` if there is none, or it is that of another ring.
///
/// # Errors
/// If the file cannot be read.
pub(crate) fn load(disk: &dyn Disk, folder: &Path, ring: &RingName) -> io::Result<Option<ScraperRing>> {
    let path = folder.join(FILE);
    let bytes = match disk.map(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let remembered: Remembered = serde_json::from_slice(&bytes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {error}", path.display())))?;
    let scrapers = remembered.scrapers.into_iter().map(String::into_boxed_str);
    Ok((remembered.ring == ring.as_str()).then(|| ScraperRing::new(remembered.epoch, scrapers)))
}

/// Writes each new membership, until the scraper stops.
pub(crate) async fn keep(
    mut ownership: watch::Receiver<Ownership>,
    ring: RingName,
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    cpu: CpuPool,
) {
    let mut written = None;
    loop {
        // A scraper that has left continues with the targets that it had before.
        let members =
            Some(ownership.borrow_and_update().clone()).filter(|it| !it.is_leaving()).and_then(|it| it.members());
        if let Some((epoch, scrapers)) = members.filter(|(epoch, _)| written != Some(*epoch)) {
            let (disk, path) = (disk.clone(), folder.join(FILE));
            let remembered = Remembered { ring: ring.as_str().to_owned(), epoch, scrapers };
            let written_file = cpu.run(move || {
                let text = serde_json::to_vec(&remembered).map_err(io::Error::other)?;
                disk.write_atomic(&path, &[&text])
            });
            match written_file.await {
                Ok(()) => written = Some(epoch),
                Err(error) => tracing::warn!(%error, folder = %folder.display(), "cannot write the membership"),
            }
        }
        if ownership.changed().await.is_err() {
            return;
        }
    }
}
