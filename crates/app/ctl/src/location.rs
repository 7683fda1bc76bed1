//! A folder or a bucket beside that of the cluster, as a backup or an export names it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result};
use bucket::{Bucket, BucketConfig, OWNERS_FOLDER};
use stdx::{Clock, Rng};
use telemetry::Registry;

/// A folder or a bucket, with the settings of its client.
pub struct Location {
    url: String,
    settings: BTreeMap<String, String>,
}

impl Location {
    /// Reads a path or a URL.
    ///
    /// # Errors
    /// If a path looks like a mistyped URL, or can't be resolved.
    pub fn new(text: &str, settings: &[(String, String)]) -> Result<Self> {
        Ok(Self { url: canonical_url(text)?, settings: settings.iter().cloned().collect() })
    }

    /// Its URL, which begins with `file://` for a folder.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Opens it. This creates a folder, and does not contact a store.
    ///
    /// # Errors
    /// If the scheme is unknown, or a setting is invalid.
    pub fn open(&self) -> Result<Bucket> {
        self.open_at(&self.url)
    }

    /// Whether it is in the bucket of a cluster, or is that bucket.
    ///
    /// # Errors
    /// If its URL is within that of the cluster, and its store can't be asked.
    pub async fn is_in(&self, of_cluster: &Bucket) -> Result<bool> {
        let cluster_url = canonical_url(of_cluster.url())?;
        if !format!("{}/", self.url).starts_with(&format!("{cluster_url}/")) {
            return Ok(false);
        }
        if of_cluster.is_folder() {
            return Ok(true);
        }
        // Two stores may have buckets of one name, and one store may have two addresses.
        let namesake = self.open_at(&cluster_url)?;
        Ok(namesake.endpoint() == of_cluster.endpoint() || !namesake.list(OWNERS_FOLDER).await?.is_empty())
    }

    fn open_at(&self, url: &str) -> Result<Bucket> {
        let config = BucketConfig::beside(url, self.settings.clone());
        Ok(Bucket::open(config, Clock::system(), &Rng::from_entropy(), &Registry::new())?)
    }
}

/// The URL of a bucket or a folder, in a form in which two of them can be compared.
fn canonical_url(location: &str) -> Result<String> {
    let Some(folder) = bucket::folder_of(location).or_else(|| (!location.contains("://")).then(|| Path::new(location)))
    else {
        // A store reads s3://bucket//prefix/ as s3://bucket/prefix.
        let (scheme, path) = location.split_once("://").unwrap_or_default();
        let path = Vec::from_iter(path.split('/').filter(|part| !part.is_empty())).join("/");
        return Ok(format!("{scheme}://{path}").trim_end_matches('/').to_owned());
    };
    shared_flags::check_local_path(folder)?;
    let folder = resolved(folder).with_context(|| format!("{location:?}"))?;
    Ok(format!("file://{}", folder.display()).trim_end_matches('/').to_owned())
}

/// An absolute path without `..` and symbolic links. It need not exist.
fn resolved(path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)?.components() {
        if component == Component::ParentDir {
            resolved.pop();
            continue;
        }
        resolved.push(component);
        match resolved.canonicalize() {
            Ok(real) => resolved = real,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(resolved)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slashes_do_not_make_another_location() {
        for url in ["s3://own/a/b", "s3://own//a/b", "s3://own/a/b//"] {
            assert_eq!(Location::new(url, &[]).unwrap().url(), "s3://own/a/b");
        }
    }
}
