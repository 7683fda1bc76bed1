//! The file in which a node under pressure keeps its culprits, so that a restart does not open the reserve to them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message;
use proto::pressure::HeadPressure;
use stdx::{CpuPool, Disk};

/// The file: docs/formats/pressure.md.
pub(crate) struct PressureFile {
    disk: Arc<dyn Disk>,
    pool: CpuPool,
    path: PathBuf,
    /// What the file has; `None`: there is no file.
    saved: Option<HeadPressure>,
}

impl PressureFile {
    /// Reads the file in the directory of a node. The node starts without a file that it can't read, and finds its culprits again.
    pub(crate) async fn open(disk: Arc<dyn Disk>, pool: CpuPool, folder: &Path) -> Self {
        let path = folder.join("pressure");
        let (reader, source) = (disk.clone(), path.clone());
        let saved = match pool.run(move || read(&*reader, &source)).await {
            Ok(saved) => Some(saved),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "can't read the culprits from before the restart");
                Some(HeadPressure::default())
            }
        };
        Self { disk, pool, path, saved }
    }

    pub(crate) fn saved(&self) -> Option<&HeadPressure> {
        self.saved.as_ref()
    }

    /// Writes the file if the pressure has changed notably, or removes it if there is none. After an error, the next call tries again.
    pub(crate) async fn save(&mut self, pressure: Option<HeadPressure>) -> io::Result<()> {
        let is_current = match (&self.saved, &pressure) {
            (Some(saved), Some(new)) => {
                saved.culprits == new.culprits
                    && saved.last_handover == new.last_handover
                    && saved.needed_bytes.abs_diff(new.needed_bytes) <= new.limit_bytes / 100
            }
            (saved, new) => saved.is_none() && new.is_none(),
        };
        if is_current {
            return Ok(());
        }
        let (disk, path) = (self.disk.clone(), self.path.clone());
        let bytes = pressure.as_ref().map(Message::encode_to_vec);
        let write = move || match bytes {
            Some(bytes) => disk.write_atomic(&path, &[&bytes]),
            None => disk.remove(&path),
        };
        self.pool.run(write).await?;
        self.saved = pressure;
        Ok(())
    }
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<HeadPressure> {
    // A copy, because the names in the message would keep the file mapped.
    let bytes = disk.map(path)?.to_vec();
    HeadPressure::decode(&bytes[..]).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use proto::pressure::Culprit;

    use super::*;

    #[tokio::test]
    async fn the_file_keeps_its_bytes_and_exists_only_under_pressure() {
        let folder = tempfile::tempdir().unwrap();
        let open = || PressureFile::open(Arc::new(stdx::RealDisk), CpuPool::inline(), folder.path());
        let culprit =
            Culprit { tenant: "t".to_owned(), job: Some("j".to_owned()), alive_before: 3, ..Culprit::default() };
        let pressure =
            HeadPressure { needed_bytes: 90, limit_bytes: 100, culprits: vec![culprit], ..HeadPressure::default() };
        open().await.save(Some(pressure.clone())).await.unwrap();
        let path = folder.path().join("pressure");
        assert_eq!(std::fs::read(&path).unwrap(), b"\x10\x5a\x18\x64\x22\x08\x0a\x01t\x1a\x01j\x38\x03");
        assert_eq!(open().await.saved(), Some(&pressure));
        open().await.save(Some(HeadPressure { last_handover: 5, ..pressure })).await.unwrap();
        assert_eq!(std::fs::read(&path).unwrap(), b"\x10\x5a\x18\x64\x22\x08\x0a\x01t\x1a\x01j\x38\x03\x38\x05");

        std::fs::write(&path, b"\xff").unwrap();
        let mut damaged = open().await;
        assert_eq!(damaged.saved(), Some(&HeadPressure::default()));
        damaged.save(None).await.unwrap();
        assert!(!path.try_exists().unwrap());
    }
}
