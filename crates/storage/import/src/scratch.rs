//! The sorters and the files in the scratch folder.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bucket::{Bucket, BucketConfig, upload_file};
use compactor::{HourSorter, Sorted, Sorter, Workspace};
use read_back::{Content, Expected};
use runs::{RunFile, RunKeys};
use telemetry::Registry;

use crate::error::failed;
use crate::{Context, ImportError};

/// The folder of the days that are sorted, and not in the cluster yet.
const DAYS: &str = "days";

/// The scratch folder of an import.
pub(crate) struct Scratch {
    context: Context,
    folder: PathBuf,
    days: Bucket,
    /// The number of names that are given out.
    names: AtomicU64,
}

impl Scratch {
    pub(crate) fn new(context: &Context) -> Result<Self, ImportError> {
        let folder = std::path::absolute(&context.scratch_folder).map_err(ImportError::scratch_folder)?;
        let days = open(context, folder.join(DAYS))?;
        Ok(Self { context: context.clone(), folder, days, names: AtomicU64::new(0) })
    }

    pub(crate) fn sorter(&self) -> Result<Sorter, ImportError> {
        let Context { cpu, disk, .. } = &self.context;
        Ok(Sorter::new(open(&self.context, self.new_path())?, cpu.clone(), disk.clone(), self.new_path()))
    }

    /// A sorter of aggregates, and the bucket to which it writes a period.
    pub(crate) fn hour_sorter(&self) -> Result<(HourSorter, Bucket), ImportError> {
        let bucket = open(&self.context, self.new_path())?;
        Ok((HourSorter::new(bucket.clone(), self.workspace()), bucket))
    }

    pub(crate) fn workspace(&self) -> Workspace {
        Workspace { cpu: self.context.cpu.clone(), disk: self.context.disk.clone(), scratch_file: self.new_path() }
    }

    /// A name that nothing else uses.
    fn new_path(&self) -> PathBuf {
        self.folder.join(self.new_name())
    }

    /// Moves the samples of a sorter from memory to the folder.
    pub(crate) async fn spill(&self, sorter: &mut Sorter) -> Result<(), ImportError> {
        sorter.spill().await.map_err(failed(&self.action()))
    }

    /// Takes a day from a sorter, and writes it as files that stay until they are [removed](Self::remove).
    pub(crate) async fn finish_day(&self, sorter: &mut Sorter, day: i64) -> Result<Sorted, ImportError> {
        sorter.finish_day(day, &self.days, &self.new_name()).await.map_err(failed(&self.action()))
    }

    pub(crate) fn expected<'a>(&'a self, files: &'a [Arc<RunFile>]) -> Expected<'a> {
        Expected { bucket: &self.days, files, content: Content::Samples }
    }

    /// Copies the files of a day to a folder of a bucket, reads them back, and returns them with their keys there.
    pub(crate) async fn upload(
        &self,
        files: &[Arc<RunFile>],
        bucket: &Bucket,
        folder: &str,
    ) -> Result<Vec<Arc<RunFile>>, ImportError> {
        let mut uploaded = Vec::new();
        for file in files {
            let path = self.folder.join(DAYS).join(&file.key);
            let bytes = self.context.disk.map(&path).map_err(ImportError::scratch_folder)?;
            let parts: Vec<_> = bytes.chunks(BucketConfig::PART_BYTES).map(|part| bytes.slice_ref(part)).collect();
            let key = RunKeys::file(folder, file.hash);
            let upload = upload_file(bucket, &key, file.size_bytes, file.hash, &parts);
            upload.await.map_err(failed("write a day to the bucket"))?;
            uploaded.push(Arc::new(RunFile { key, ..RunFile::clone(file) }));
        }
        Ok(uploaded)
    }

    pub(crate) async fn remove(&self, files: &[Arc<RunFile>]) -> Result<(), ImportError> {
        for file in files {
            self.days.delete(&file.key).await.map_err(failed(&self.action()))?;
        }
        Ok(())
    }

    /// What has failed if a file of the folder can't be used.
    pub(crate) fn action(&self) -> String {
        format!("use the scratch folder {}", self.folder.display())
    }

    fn new_name(&self) -> String {
        format!("sorted-{}", self.names.fetch_add(1, Ordering::Relaxed))
    }
}

fn open(context: &Context, folder: PathBuf) -> Result<Bucket, ImportError> {
    let config = BucketConfig::new(&format!("file://{}", folder.display()));
    Bucket::open(config, context.clock.clone(), &context.rng, &Registry::new())
        .map_err(failed("open the scratch folder"))
}
