//! The file in which a node keeps how full its heads are and who has grown, so that a restart gives no scope a second share.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message;
use proto::pressure::HeadPressure;
use stdx::{CpuPool, Disk};

use super::scopes::growth_from_proto;

/// The file: docs/formats/pressure.md.
pub(crate) struct PressureFile {
    disk: Arc<dyn Disk>,
    pool: CpuPool,
    path: PathBuf,
    /// What the file has; empty if there is no file.
    saved: HeadPressure,
}

impl PressureFile {
    /// Reads the file in the directory of a node. The node starts without a file that it can't read.
    pub(crate) async fn open(disk: Arc<dyn Disk>, pool: CpuPool, folder: &Path) -> Self {
        let path = folder.join("pressure");
        let (reader, source) = (disk.clone(), path.clone());
        let saved = match pool.run(move || read(&*reader, &source)).await {
            Ok(saved) => saved,
            Err(error) if error.kind() == io::ErrorKind::NotFound => HeadPressure::default(),
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "can't read how full the heads were before the restart");
                HeadPressure::default()
            }
        };
        Self { disk, pool, path, saved }
    }

    pub(crate) fn saved(&self) -> &HeadPressure {
        &self.saved
    }

    /// Writes the file if the state has changed notably. After an error, the next call tries again.
    pub(crate) async fn save(&mut self, pressure: HeadPressure) -> io::Result<()> {
        if is_close(&self.saved, &pressure) {
            return Ok(());
        }
        let (disk, path, bytes) = (self.disk.clone(), self.path.clone(), pressure.encode_to_vec());
        self.pool.run(move || disk.write_atomic(&path, &[&bytes])).await?;
        self.saved = pressure;
        Ok(())
    }
}

/// Whether the heads of this node and of its neighbours differ by at most a hundredth of their limit, and the growth by a thousandth.
fn is_close(saved: &HeadPressure, new: &HeadPressure) -> bool {
    let grown_bytes = |it: &HeadPressure| growth_from_proto(&it.growth).total_bytes();
    saved.needed_bytes.abs_diff(new.needed_bytes) <= new.limit_bytes / 100
        && grown_bytes(saved).abs_diff(grown_bytes(new)) <= new.limit_bytes / 1000
        && saved.neighbours.len() == new.neighbours.len()
        && saved.neighbours.iter().zip(&new.neighbours).all(|(saved, new)| {
            (saved.node_id, saved.limit_bytes) == (new.node_id, new.limit_bytes) && is_close(saved, new)
        })
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<HeadPressure> {
    // A copy, because the names in the message would keep the file mapped.
    let bytes = disk.map(path)?.to_vec();
    HeadPressure::decode(&bytes[..]).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use proto::pressure::ScopeGrowth;

    use super::*;

    #[tokio::test]
    async fn the_file_keeps_its_bytes_and_those_of_earlier_releases_open() {
        let folder = tempfile::tempdir().unwrap();
        let open = || PressureFile::open(Arc::new(stdx::RealDisk), CpuPool::inline(), folder.path());
        let fill = HeadPressure { needed_bytes: 90, limit_bytes: 100, ..HeadPressure::default() };
        let growth = vec![ScopeGrowth { tenant: 1, job: Some(0), bytes: 5, ..ScopeGrowth::default() }];
        let pressure = HeadPressure { growth, ..fill.clone() };
        open().await.save(pressure.clone()).await.unwrap();
        let path = folder.path().join("pressure");
        let golden = b"\x10\x5a\x18\x64\x42\x14\x09\x01\0\0\0\0\0\0\0\x19\0\0\0\0\0\0\0\0\x28\x05";
        assert_eq!(std::fs::read(&path).unwrap(), golden);
        assert_eq!(open().await.saved(), &pressure);

        std::fs::write(&path, b"\x10\x5a\x18\x64\x22\x08\x0a\x01t\x1a\x01j\x38\x03\x38\x05").unwrap();
        assert_eq!(open().await.saved(), &fill, "this is a file of 0.6.0");
        std::fs::write(&path, b"\xff").unwrap();
        assert_eq!(open().await.saved(), &HeadPressure::default());
    }
}
