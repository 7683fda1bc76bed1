//! Runs a command, and prints its result.

use std::process::ExitCode;

use anyhow::{Context, Result};
use model::{NodeId, ShardId, Slot};
use proto::meta::MoveReplica;
use serde_json::json;
use stdx::{error_chain, without_url_secrets};

use crate::cluster::{self, Cluster};
use crate::command_line::{CatalogCommand, Ctl, CtlCommand, RecoverCommand, RetentionCommand};
use crate::commands::policy::Update;
use crate::commands::{
    backups, catalog, deletions, doctor, drops, edge_clusters, events, orders, policy, recover, reshard, restore,
    slots, status, tenant, undo, verify,
};
use crate::output::{CommandOutput, Output, print, staleness_text};

/// Runs a command.
pub fn run(ctl: Ctl) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.context("start the runtime")?;
    let output = ctl.output;
    // These commands quote the errors of other processes, which may be of an earlier release.
    let quotes_errors = matches!(ctl.command, CtlCommand::Status { .. } | CtlCommand::Doctor { .. });
    match (runtime.block_on(execute(ctl)), output) {
        (Ok(result), _) => {
            let text = match output {
                Output::Table => result.text,
                Output::Json => format!("{}\n", result.data),
            };
            print(&if quotes_errors { without_url_secrets(&text) } else { text })?;
            Ok(if result.is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        (Err(error), Output::Table) => Err(error),
        (Err(error), Output::Json) => {
            print(&format!("{}\n", json!({"error": error_chain(error.as_ref())})))?;
            Ok(ExitCode::FAILURE)
        }
    }
}

async fn execute(ctl: Ctl) -> Result<CommandOutput> {
    let Ctl { place, output, command } = ctl;
    match command {
        CtlCommand::Tenant { command } => tenant::run(&Cluster::with_catalog(&place).await?, command).await,
        CtlCommand::Status { wait } => {
            let status =
                if wait { cluster::status_with_leaders(&place).await? } else { cluster::status(&place).await? };
            let text = status::text_of(&status);
            let is_good = !wait || status.leaderless().is_empty();
            Ok(CommandOutput { data: status.to_json(), text, is_good }.failed_if_stale(&status))
        }
        CtlCommand::Doctor { bundle } => doctor::run(&place, bundle.as_deref()).await,
        CtlCommand::Events(options) => events::list(&place, &options).await,
        CtlCommand::Nodes => {
            let status = cluster::status(&place).await?;
            let text = staleness_text(&status) + &status::nodes_text(&status);
            Ok(CommandOutput::good(json!({"nodes": status.to_json()["nodes"]}), text).failed_if_stale(&status))
        }
        CtlCommand::Shards => {
            let status = cluster::status(&place).await?;
            let text = staleness_text(&status) + &status::shards_text(&status);
            Ok(CommandOutput::good(status::shards_of(&status), text).failed_if_stale(&status))
        }
        CtlCommand::Drain { node, cancel } => {
            orders::drain(&Cluster::connect(&place).await?, NodeId(node), cancel, output).await
        }
        CtlCommand::Remove { node, force } => {
            orders::remove(&Cluster::connect(&place).await?, NodeId(node), force).await
        }
        CtlCommand::TransferLeader { shard, node } => {
            orders::transfer_leader(&Cluster::connect(&place).await?, ShardId(shard), NodeId(node)).await
        }
        CtlCommand::Move { shard, from, to, force } => {
            let order = MoveReplica { from, to, force };
            orders::move_replica(&Cluster::connect(&place).await?, ShardId(shard), order, output).await
        }
        CtlCommand::Rebuild { shard, node } => {
            orders::rebuild(&Cluster::connect(&place).await?, ShardId(shard), NodeId(node), output).await
        }
        CtlCommand::Reshard { count } => reshard::reshard(&Cluster::with_catalog(&place).await?, count, output).await,
        CtlCommand::MoveSlot { slot, shard } => {
            slots::move_slot(&Cluster::connect(&place).await?, Slot(slot), ShardId(shard), output).await
        }
        CtlCommand::Finalize => orders::finalize(&Cluster::with_catalog(&place).await?).await,
        CtlCommand::Clusters { command } => edge_clusters::run(&place, command).await,
        CtlCommand::Forget { ids } => doctor::forget(&Cluster::with_catalog(&place).await?, &ids).await,
        CtlCommand::RemoveRing { ring } => orders::remove_ring(&Cluster::connect(&place).await?, &ring).await,
        CtlCommand::Verify { what, settings } => verify::verify(what, settings, &place).await,
        CtlCommand::Catalog { command: CatalogCommand::Rebuild { bucket, consent } } => {
            catalog::rebuild(&Cluster::with_catalog(&place).await?, &bucket, consent, output).await
        }
        CtlCommand::DeleteSeries(options) => {
            deletions::delete_series(&Cluster::with_catalog(&place).await?, options, output).await
        }
        CtlCommand::Deletions { command } => deletions::run(&Cluster::with_catalog(&place).await?, command).await,
        CtlCommand::Drop { command } => drops::run(&place, command, output).await,
        CtlCommand::Retention { command } => retention(&Cluster::with_catalog(&place).await?, command, output).await,
        CtlCommand::Recover { command: RecoverCommand::Bucket { bucket, cluster, consent } } => {
            recover::bucket(&Cluster::with_catalog(&place).await?, &bucket, cluster, consent, output).await
        }
        CtlCommand::Recover { command: RecoverCommand::Shard { shard, survivor, yes, .. } } => {
            let cluster = Cluster::with_catalog(&place).await?;
            recover::shard(&cluster, ShardId(shard), survivor, yes, output).await
        }
        CtlCommand::Backup(options) => backups::create(&place, &options, output).await,
        CtlCommand::Backups(options) => backups::list(&options).await,
        CtlCommand::Restore(options) => restore::run(&place, &options, output).await,
        CtlCommand::Unpin { shard } => orders::unpin(&Cluster::connect(&place).await?, ShardId(shard)).await,
    }
}

async fn retention(cluster: &Cluster, command: RetentionCommand, output: Output) -> Result<CommandOutput> {
    match command {
        RetentionCommand::Show => policy::show(cluster).await,
        RetentionCommand::Set { entries, change } => {
            policy::change(cluster, change, Update::Set(entries), output).await
        }
        RetentionCommand::Add { entries, change } => {
            policy::change(cluster, change, Update::Add(entries), output).await
        }
        RetentionCommand::Unset(change) => policy::change(cluster, change, Update::Unset, output).await,
        RetentionCommand::Confirm { consent, bucket } => {
            policy::confirm_removal(cluster, consent, &bucket, output).await
        }
        RetentionCommand::Removed(choice) => undo::list(cluster, &choice).await,
        RetentionCommand::Undo { choice, consent } => undo::bring_back(cluster, &choice, consent, output).await,
        RetentionCommand::EndUndo { choice, consent } => undo::end::end(cluster, &choice, consent, output).await,
    }
}
