//! The location of backups, for the commands that write and read them.

use anyhow::{Context, Result, anyhow};
use backup::Repository;
use bucket::Bucket;
use clap::Args;
use shared_flags::setting;
use stdx::{Clock, Rng};

use crate::location::Location;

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
    pub(crate) fn resolve(&self) -> Result<Location> {
        Location::new(&self.location, &self.settings)
    }

    /// Opens the location, which must exist.
    pub(crate) fn open(&self) -> Result<Repository> {
        Ok(Repository::new(self.bucket()?, Clock::system(), Rng::from_entropy()))
    }

    pub(crate) fn bucket(&self) -> Result<Bucket> {
        let location = self.resolve()?;
        let url = location.url();
        // Opening creates a missing directory, which would hide a mistyped path.
        if let Some(folder) = bucket::folder_of(url) {
            std::fs::metadata(folder).with_context(|| format!("look for the bucket {url}"))?;
        }
        location.open()
    }

    /// The ids of its backups, oldest first.
    pub(crate) async fn ids(&self, repository: &Repository) -> Result<Vec<String>> {
        let ids = repository.ids().await?;
        if ids.is_empty() { Err(anyhow!("{} has no backup", self.location)) } else { Ok(ids) }
    }
}
