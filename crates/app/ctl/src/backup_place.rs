//! The location of backups, for the commands that write and read them.

use std::io;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use backup::Repository;
use bucket::{Bucket, BucketConfig};
use clap::Args;
use shared_flags::setting;
use stdx::{Clock, Rng};
use telemetry::Registry;

/// Where backups are.
#[derive(Debug, Args)]
pub(crate) struct BackupPlace {
    /// Where the backups are: a folder, s3://bucket/prefix, gs://… or az://….
    #[arg(value_name = "URL|FOLDER")]
    pub(crate) location: String,
    /// Setting of the object storage client for the backups, as --bucket.setting is for the bucket of the cluster.
    #[arg(id = "backup_setting", long = "backup.setting", value_name = "NAME=VALUE", env = "RINGWOOD_BACKUP_SETTING")]
    #[arg(value_delimiter = ',', value_parser = setting, hide_env_values = true)]
    settings: Vec<(String, String)>,
}

impl BackupPlace {
    /// The URL of the location.
    pub(crate) fn url(&self) -> Result<String> {
        canonical_url(&self.location)
    }

    /// Opens the location, which must exist.
    pub(crate) fn open(&self) -> Result<Repository> {
        Ok(Repository::new(self.bucket()?, Clock::system(), Rng::from_entropy()))
    }

    pub(crate) fn bucket(&self) -> Result<Bucket> {
        let url = self.url()?;
        // Opening creates a missing directory, which would hide a mistyped path.
        if let Some(folder) = bucket::folder_of(&url) {
            std::fs::metadata(folder).with_context(|| format!("look for the bucket {url}"))?;
        }
        let config = BucketConfig::beside(&url, self.settings.iter().cloned().collect());
        Ok(Bucket::open(config, Clock::system(), &Rng::from_entropy(), &Registry::new())?)
    }

    /// Whether the location is in another bucket, or is that bucket. Stores at different endpoints may use the same names.
    pub(crate) fn is_in(&self, other: &Bucket) -> Result<bool> {
        let has_its_url = format!("{}/", self.url()?).starts_with(&format!("{}/", canonical_url(other.url())?));
        Ok(has_its_url && (other.is_folder() || self.bucket()?.endpoint() == other.endpoint()))
    }

    /// The ids of its backups, oldest first.
    pub(crate) async fn ids(&self, repository: &Repository) -> Result<Vec<String>> {
        let ids = repository.ids().await?;
        if ids.is_empty() { Err(anyhow!("{} has no backup", self.location)) } else { Ok(ids) }
    }
}

/// The URL of a bucket or a folder, in a form in which two of them can be compared.
fn canonical_url(location: &str) -> Result<String> {
    let Some(folder) = bucket::folder_of(location).or_else(|| (!location.contains("://")).then(|| Path::new(location)))
    else {
        return Ok(location.trim_end_matches('/').to_owned());
    };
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
