//! Checks runs and their manifests, without changing anything.

use block::BlockSummary;
use bucket::{Bucket, BucketFault, FaultKind, check_file};
use cluster_state::ManifestRef;

use crate::{Manifest, RunFile, RunsError, copies_of, document};

/// What a manifest lists, and its faults.
#[derive(Debug, Default)]
pub struct ManifestCheck {
    /// The manifest; empty if both copies are damaged.
    pub manifest: Manifest,
    /// The faults of its copies, of the kind [`FaultKind::Meta`], and those of its files.
    pub faults: Vec<BucketFault>,
}

/// Checks both copies of a manifest, and every page of its files. `begins` is called before each file is read.
///
/// # Errors
/// If a request fails. Damage is reported in the result.
pub async fn check_manifest(
    bucket: &Bucket,
    reference: &ManifestRef,
    mut begins: impl FnMut(&RunFile),
) -> Result<ManifestCheck, RunsError> {
    let mut check = ManifestCheck::default();
    for copy in copies_of(&reference.key) {
        match document::read(bucket, &copy, Manifest::decode).await {
            Ok(manifest) => check.manifest = manifest,
            Err(RunsError::Damaged { key, what }) => {
                check.faults.push(BucketFault { key, offset: None, kind: FaultKind::Meta, what: what.to_string() });
            }
            Err(error) => return Err(error),
        }
    }
    for file in check.manifest.files() {
        begins(file);
        let compare = |found: &BlockSummary| {
            let metrics = file.first_metric.clone()..=file.last_metric.clone();
            // A file of aggregates is listed with its whole period.
            let is_aggregates = check.manifest.aggregates.as_ref().is_some_and(|it| it.files.contains(file));
            let range = if is_aggregates { file.range.union(found.range) } else { found.range };
            let found = RunFile { range, ..RunFile::new(file.key.clone(), found, metrics) };
            (found != **file).then(|| format!("its manifest has {file:?}"))
        };
        check.faults.extend(check_file(bucket, &file.key, 0..file.size_bytes, compare).await?);
    }
    Ok(check)
}
