//! `ringwood ctl backup` and `ringwood ctl backups`.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use anyhow::{Context, Result, bail};
use api::rfc3339;
use backup::{Backup, Created, Repository};
use bucket::Bucket;
use clap::Args;
use model::Timestamp;
use ownership::OwnershipError;
use serde_json::{Value, json};
use stdx::{ByteSize, error_chain};

use crate::backup_env::env_of;
use crate::backup_place::BackupPlace;
use crate::cluster::Cluster;
use crate::flags::{BucketChoice, Place};
use crate::interrupt::until_interrupted;
use crate::output::{CommandOutput, Output};
use crate::table::Table;

/// The arguments of `ringwood ctl backup`.
#[derive(Debug, Args)]
pub(crate) struct BackupOptions {
    #[command(flatten)]
    place: BackupPlace,
    /// Afterwards delete all but this many of the cluster's newest backups there, and the files that no backup needs.
    #[arg(long, value_name = "COUNT")]
    keep: Option<NonZeroUsize>,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// The arguments of `ringwood ctl backups`.
#[derive(Debug, Args)]
pub(crate) struct ListOptions {
    #[command(flatten)]
    place: BackupPlace,
    /// Read all files, and check their hashes.
    #[arg(long)]
    verify: bool,
}

/// Makes a backup, and prunes older ones.
pub(crate) async fn create(place: &Place, options: &BackupOptions, output: Output) -> Result<CommandOutput> {
    let cluster = Cluster::with_catalog(place).await?;
    cluster.state().await?;
    let outcome = back_up(&cluster, options, output).await;
    crate::events::note_backup(&cluster, &outcome).await;
    outcome
}

async fn back_up(cluster: &Cluster, options: &BackupOptions, output: Output) -> Result<CommandOutput> {
    let location = options.place.resolve()?;
    let url = location.url().to_owned();
    let bucket = cluster.bucket(&options.bucket).await?;
    if location.is_in(&bucket).await? {
        bail!("{url} is in the bucket of the cluster: a backup needs another bucket, prefix or folder");
    }
    if url.starts_with("memory://") {
        bail!("a backup in memory would be gone when this command ends");
    }
    if let Some(folder) = bucket::folder_of(&url) {
        std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
    }
    if url.starts_with("s3://") && bucket.endpoint().is_some() && options.place.bucket()?.endpoint().is_none() {
        eprintln!(
            "note: {url} is at AWS, unlike the cluster's bucket; --backup.setting=endpoint=URL chooses another store"
        );
    }
    let repository = options.place.open()?;
    check_not_outdated(cluster, &bucket, &repository, options).await?;
    let (env, _scratch) = env_of(cluster, bucket, output).await?;
    let creating = async { Ok(backup::create(&env, &repository).await?) };
    let Created { id, backup, new_files, new_bytes } = until_interrupted(creating).await?;
    let text = format!(
        "Backup {id} is complete: {} tenants, {} files with {}, of which {new_files} with {} are new.\n",
        backup.tenants().len(),
        backup.files().len(),
        ByteSize(backup.size_bytes()).rounded(),
        ByteSize(new_bytes).rounded()
    );
    let mut result = CommandOutput::good(json_of(&id, &backup), text);
    result.data["newFiles"] = new_files.into();
    result.data["newBytes"] = new_bytes.into();
    let Some(keep) = options.keep else { return Ok(result) };
    match repository.prune(backup.cluster_id, &id, keep).await {
        Ok(Some(backup::Pruned { backups, files, bytes })) => {
            result.text +=
                &format!("Deleted {} backups, and {files} files with {}.\n", backups.len(), ByteSize(bytes).rounded());
            result.data["pruned"] = json!({"backups": backups, "files": files, "bytes": bytes});
        }
        Ok(None) => {
            result.text += "Nothing was pruned: another backup is under way, or was stopped in the last 10 minutes.\n";
            result.data["pruned"] = Value::Null;
        }
        Err(error) => {
            let error = format!("can't prune older backups: {}", error_chain(&error));
            result.text += &format!("error: {error}\n");
            result.data["error"] = error.into();
            result.is_good = false;
        }
    }
    Ok(result)
}

/// Refuses to put the backup of a copy after those of the owner: a restore would choose it, and `--keep` would delete theirs.
async fn check_not_outdated(
    cluster: &Cluster,
    bucket: &Bucket,
    repository: &Repository,
    options: &BackupOptions,
) -> Result<()> {
    if repository.ids().await?.is_empty() {
        return Ok(());
    }
    match cluster.guard(bucket).confirm().await {
        Err(OwnershipError::NotOwner(reason)) => {
            bail!("{reason}. Until then, it can make a backup only in a place that has none")
        }
        Err(error) if options.keep.is_some() => Err(error).context("--keep: check that the cluster owns its data"),
        // A cluster that can't write to its bucket, and so can't prove that, needs a backup most.
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Lists the backups, and what is wrong with them.
pub(crate) async fn list(options: &ListOptions) -> Result<CommandOutput> {
    let repository = options.place.open()?;
    let mut table = Table::new(&["BACKUP", "CLUSTER", "TENANTS", "FILES", "SIZE", "STATE"]);
    // Backups share most files, and each is read once.
    let mut rows = Vec::new();
    let mut checked = BTreeMap::new();
    let mut faults = Vec::new();
    for id in options.place.ids(&repository).await? {
        let backup = match repository.load(&id).await {
            Ok(backup) => backup,
            Err(error) => {
                faults.push(error_chain(&error));
                table.row([&*id, "", "", "", "", "unreadable"].map(str::to_owned).into());
                rows.push(json!({"id": id, "state": "unreadable"}));
                continue;
            }
        };
        let files = backup.files();
        let mut state = "not verified";
        if options.verify {
            let new: Vec<_> = files.values().filter(|file| !checked.contains_key(&file.key)).map(|it| &***it).collect();
            let found = repository.verify(new.iter().copied()).await?;
            checked.extend(new.iter().map(|file| (file.key.clone(), !found.contains_key(&file.key))));
            faults.extend(found.values().map(ToString::to_string));
            state = if files.keys().all(|key| checked[*key]) { "intact" } else { "damaged" };
        }
        let tenants = backup.tenants().len().to_string();
        let size = ByteSize(backup.size_bytes()).rounded();
        let cluster = format!("{:032x}", backup.cluster_id);
        table.row(vec![id.clone(), cluster, tenants, files.len().to_string(), size, state.to_owned()]);
        let mut row = json_of(&id, &backup);
        row["state"] = state.into();
        rows.push(row);
    }
    let mut text = table.to_text() + &faults.iter().map(|fault| format!("{fault}\n")).collect::<String>();
    let damaged: Vec<String> = checked.into_iter().filter(|(_, is_intact)| !is_intact).map(|(key, _)| key).collect();
    if !damaged.is_empty() {
        text += &match repository.mark_damaged(&damaged).await {
            Ok(()) => "The next backup copies these files again, if the cluster still has them.\n".to_owned(),
            Err(error) => {
                format!("Later backups will use these files, because they can't be marked: {}\n", error_chain(&error))
            }
        };
    }
    Ok(CommandOutput { is_good: faults.is_empty(), data: json!({"backups": rows, "faults": faults}), text })
}

fn json_of(id: &str, backup: &Backup) -> Value {
    json!({
        "id": id,
        "began": rfc3339(Timestamp(backup.began_ms)),
        "cluster": format!("{:032x}", backup.cluster_id),
        "tenants": backup.tenants().iter().map(|tenant| tenant.as_str()).collect::<Vec<_>>(),
        "files": backup.files().len(),
        "bytes": backup.size_bytes(),
    })
}
