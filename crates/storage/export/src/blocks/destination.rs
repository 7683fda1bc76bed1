//! The folder or the bucket that gets blocks. Readers of either see only complete blocks.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bucket::{Bucket, ErrorKind};
use futures::{StreamExt, TryStreamExt, stream};
use model::BlockId;
use stdx::{CpuPool, Disk};
use tsdb::BlockMeta;

use super::id::Origin;
use super::resume::Found;
use crate::error::{ExportError, at};
use crate::temporary::{SUFFIX, Temporary};

/// The file that makes a block visible in a bucket.
pub(super) const META: &str = "meta.json";
pub(super) const INDEX: &str = "index";
pub(super) const CHUNKS: &str = "chunks";
/// Enough for a merged block with half a million sources.
const MAX_META_BYTES: u64 = 16 << 20;
/// How many files `meta.json` are read from a bucket at once.
const CONCURRENT_READS: usize = 16;

/// Where blocks go.
#[derive(Clone, Debug)]
pub enum Destination {
    /// A folder, which must have nothing but the blocks of this export.
    Folder(PathBuf),
    /// A bucket, which may have other blocks and objects. They stay as they are.
    Bucket {
        /// The bucket.
        bucket: Bucket,
        /// The folder in which each block is built before its upload.
        scratch: PathBuf,
    },
}

impl Destination {
    /// The local folder in which blocks are built.
    pub(super) fn building_folder(&self) -> &Path {
        let (Self::Folder(folder) | Self::Bucket { scratch: folder, .. }) = self;
        folder
    }
}

/// A block whose files are complete.
pub(super) struct Built {
    pub(super) id: BlockId,
    pub(super) folder: Temporary,
}

/// The operations on the blocks of a destination.
#[derive(Clone)]
pub(super) struct Store {
    pub(super) destination: Destination,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) cpu: CpuPool,
}

impl Store {
    /// The blocks that exist. In a folder, this also removes what a killed export of the origin has left.
    pub(super) async fn blocks(&self, origin: Origin) -> Result<Vec<Found>, ExportError> {
        match self.destination.clone() {
            Destination::Folder(folder) => {
                let disk = self.disk.clone();
                self.cpu.run(move || blocks_in_folder(&*disk, &folder, origin)).await
            }
            Destination::Bucket { bucket, .. } => {
                let ids: Vec<_> = bucket.folders("").await?.iter().filter_map(|name| BlockId::parse(name)).collect();
                let reads: Vec<_> = ids.into_iter().map(|id| block_in_bucket(bucket.clone(), id)).collect();
                stream::iter(reads).buffered(CONCURRENT_READS).try_collect().await
            }
        }
    }

    /// Makes a block visible. Afterwards, a block for a bucket takes no local space.
    pub(super) async fn publish(&self, Built { id, folder }: Built) -> Result<(), ExportError> {
        let Destination::Bucket { bucket, .. } = &self.destination else {
            return self.cpu.run(move || folder.keep_as(&id.to_string())).await;
        };
        let (disk, chunks) = (self.disk.clone(), folder.path().join(CHUNKS));
        let chunk_files = self.cpu.run(move || disk.entries(&chunks).map_err(at(&chunks))).await?;
        let mut names: Vec<String> = chunk_files.iter().map(|file| format!("{CHUNKS}/{}", file.name)).collect();
        names.extend([INDEX, META].map(str::to_owned));
        for name in names {
            let (disk, path) = (self.disk.clone(), folder.path().join(&name));
            let bytes = self.cpu.run(move || disk.map(&path).map_err(at(&path))).await?;
            bucket.upload(&format!("{id}/{name}"), &[bytes]).await?;
        }
        self.cpu.run(move || drop(folder)).await;
        Ok(())
    }

    /// Hides a block, and then removes its files.
    pub(super) async fn remove(&self, id: BlockId) -> Result<(), ExportError> {
        match &self.destination {
            Destination::Folder(folder) => {
                let (disk, path) = (self.disk.clone(), folder.join(id.to_string()));
                let hidden = folder.join(format!("{id}{SUFFIX}"));
                let remove =
                    move || disk.rename(&path, &hidden).and_then(|()| disk.remove_folder(&hidden)).map_err(at(&path));
                self.cpu.run(remove).await
            }
            Destination::Bucket { bucket, .. } => {
                bucket.delete(&format!("{id}/{META}")).await?;
                for object in bucket.list(&id.to_string()).await? {
                    bucket.delete(&object.key).await?;
                }
                Ok(())
            }
        }
    }
}

fn blocks_in_folder(disk: &dyn Disk, folder: &Path, origin: Origin) -> Result<Vec<Found>, ExportError> {
    let mut found = Vec::new();
    for entry in disk.entries(folder).map_err(at(folder))? {
        let temporary = entry.name.strip_suffix(SUFFIX);
        let own = BlockId::parse(temporary.unwrap_or(&entry.name)).filter(|id| Origin::of(*id) == origin);
        let Some(id) = own else { return Err(ExportError::NotEmpty { folder: folder.to_owned(), entry: entry.name }) };
        if temporary.is_none() {
            let path = folder.join(&entry.name).join(META);
            let meta = match disk.map(&path) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
                read => Some(parse_meta(id, &read.map_err(at(&path))?)?),
            };
            found.push(Found { id, meta });
        }
    }
    Temporary::remove_all(disk, folder)?;
    Ok(found)
}

async fn block_in_bucket(bucket: Bucket, id: BlockId) -> Result<Found, ExportError> {
    let meta = match bucket.read(&format!("{id}/{META}"), MAX_META_BYTES).await {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        read => Some(parse_meta(id, &read?)?),
    };
    Ok(Found { id, meta })
}

fn parse_meta(block: BlockId, bytes: &[u8]) -> Result<BlockMeta, ExportError> {
    BlockMeta::parse(bytes).map_err(|reason| ExportError::Meta { block, reason })
}
