//! Opens a bucket by its URL.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use bucket::{Bucket, BucketConfig};
use stdx::{Clock, Rng};
use telemetry::Registry;

use crate::flags::BucketSettings;

/// Opens an existing bucket.
///
/// # Errors
/// If there is none, or the store can't be reached with these settings.
pub fn open(url: &str, settings: &BucketSettings) -> Result<Bucket> {
    open_at(url, settings, BTreeMap::new())
}

/// The same with the location that the cluster has reported.
pub(crate) fn open_at(url: &str, settings: &BucketSettings, location: BTreeMap<String, String>) -> Result<Bucket> {
    // `Bucket::open` creates a missing directory, which would hide a mistyped path.
    if let Some(folder) = bucket::folder_of(url) {
        std::fs::metadata(folder).with_context(|| format!("look for the bucket {url}"))?;
    }
    let config = BucketConfig { settings: settings.settings.iter().cloned().collect(), ..BucketConfig::new(url) };
    Ok(Bucket::open(config.located(location), Clock::system(), &Rng::from_entropy(), &Registry::new())?)
}
