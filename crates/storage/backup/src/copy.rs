//! Copies a file from one bucket to another, and verifies both.

use std::io::Write;
use std::sync::Arc;

use bucket::{Bucket, BucketConfig, BucketError, ErrorKind, Scratch, upload_file};
use runs::{RunFile, RunKeys};
use simd::xxhash::Xxh3_128;

use crate::BackupError;

/// How many files are copied at once. Each takes up to 1 GiB of the scratch folder.
pub(crate) const FILES_AT_ONCE: usize = 4;

/// Reads a file into `output`, and checks its size and its hash.
pub(crate) async fn read_verified(bucket: &Bucket, file: &RunFile, output: &mut impl Write) -> Result<(), BackupError> {
    let place = || format!("{} in {}", file.key, bucket.url());
    let failed = |error: BucketError| match error.kind() {
        ErrorKind::NotFound => BackupError::Missing(place()),
        _ => error.into(),
    };
    let size_bytes = bucket.size(&file.key).await.map_err(failed)?;
    if size_bytes != file.size_bytes {
        let what = format!("it has {size_bytes} bytes instead of {}", file.size_bytes);
        return Err(BackupError::Damaged { place: place(), what });
    }
    let mut hash = Xxh3_128::new();
    for start in (0..size_bytes).step_by(BucketConfig::PART_BYTES) {
        let end = size_bytes.min(start + BucketConfig::PART_BYTES as u64);
        let part = bucket.read_range(&file.key, start..end).await.map_err(failed)?;
        hash.update(&part);
        output.write_all(&part)?;
    }
    if hash.digest128() != file.hash {
        return Err(BackupError::Damaged { place: place(), what: "its hash is wrong".to_owned() });
    }
    Ok(())
}

/// The fault of a file that is missing or damaged.
pub(crate) async fn fault_of(bucket: &Bucket, file: &RunFile) -> Result<Option<BackupError>, BackupError> {
    match read_verified(bucket, file, &mut std::io::sink()).await {
        Err(fault) if fault.is_of_file() => Ok(Some(fault)),
        read => read.map(|()| None),
    }
}

/// The key of a file in another folder, with the same ending.
pub(crate) fn key_in(folder: &str, file: &RunFile) -> String {
    let key = if file.key.ends_with(".rwa") { RunKeys::aggregates_file } else { RunKeys::file };
    key(folder, file.hash)
}

/// A file with another key.
pub(crate) fn moved(file: &RunFile, key: String) -> Arc<RunFile> {
    Arc::new(RunFile { key, ..file.clone() })
}

/// Copies a file to a key, and reads the copy back.
pub(crate) async fn copy(
    from: &Bucket,
    file: &RunFile,
    to: &Bucket,
    key: &str,
    mut scratch: Scratch,
) -> Result<(), BackupError> {
    read_verified(from, file, &mut scratch).await?;
    let parts = scratch.finish()?;
    let upload = || upload_file(to, key, file.size_bytes, file.hash, &parts);
    match upload().await {
        // The key had other bytes, or the store has damaged these. They must not stay under this name.
        Err(error) if error.kind() == ErrorKind::Corrupt => to.delete(key).await?,
        uploaded => return Ok(uploaded?),
    }
    let uploaded = upload().await;
    if uploaded.as_ref().is_err_and(|error| error.kind() == ErrorKind::Corrupt) {
        to.delete(key).await?;
    }
    Ok(uploaded?)
}
