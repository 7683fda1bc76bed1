//! The command line of `ringwood ctl`: all commands with their flags.

use clap::{Args, Subcommand};
use shared_flags::ring;
use tenant_settings::PolicyEntry;

use crate::commands::backups::{BackupOptions, ListOptions};
use crate::commands::deletions::{DeleteSeries, DeletionsCommand};
use crate::commands::policy::PolicyChange;
use crate::commands::restore::RestoreOptions;
use crate::commands::undo::RemovedChoice;
use crate::flags::{BucketChoice, BucketSettings, Place};
use crate::output::{Consent, Output};

/// The arguments of `ringwood ctl`.
#[derive(Debug, Args)]
pub struct Ctl {
    #[command(flatten)]
    pub(crate) place: Place,
    /// Output format. With json, the result or error is one object on stdout, and progress goes to stderr.
    #[arg(long, short, value_enum, default_value_t, global = true)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: CtlCommand,
}

/// The commands of `ringwood ctl`.
#[derive(Debug, Subcommand)]
pub(crate) enum CtlCommand {
    /// Show the status of nodes, shards, scrapers and the block catalog.
    Status {
        /// Wait until every shard has a leader, for at most a minute.
        #[arg(long)]
        wait: bool,
    },
    /// Check the cluster, and print its problems: causes first, each with the next command. The exit code is 1 if there are any.
    Doctor {
        /// Also write the state, and the metrics, flags and recent logs of all processes to this new file, as a .tar.gz.
        #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "ringwood-bundle.tar.gz")]
        bundle: Option<std::path::PathBuf>,
    },
    /// List what has happened in the cluster, the oldest first.
    Events(crate::commands::events::EventOptions),
    /// List the nodes.
    Nodes,
    /// List the shards with their replicas, leaders and replication lag.
    Shards,
    /// Drain an ingester: move its replicas to other nodes, and wait until it has none. The drain continues if this command is
    /// interrupted.
    Drain {
        /// Id of the node, as listed by `ctl nodes`.
        node: u64,
        /// Cancel the drain.
        #[arg(long)]
        cancel: bool,
    },
    /// Remove an ingester permanently. Its replicas are replaced.
    Remove {
        /// Id of the node, as listed by `ctl nodes`.
        node: u64,
        /// Remove the node even if it has replicas. Data that no other node has are lost.
        #[arg(long)]
        force: bool,
    },
    /// Transfer the leadership of a shard to another replica. Pins the shard: placement does not change it until `ctl unpin`.
    TransferLeader {
        /// Id of the shard; 0 is meta.
        shard: u32,
        /// Id of the new leader's node.
        node: u64,
    },
    /// Move a replica to another node, and wait until it is moved. The move continues if this command is interrupted. Pins the
    /// shard: placement does not change it until `ctl unpin`.
    Move {
        /// Id of the shard; 0 is meta.
        shard: u32,
        /// Node that has the replica.
        #[arg(long)]
        from: u64,
        /// Node that receives the replica.
        #[arg(long)]
        to: u64,
        /// Move the replica even if the shard is then in fewer zones.
        #[arg(long)]
        force: bool,
    },
    /// Delete a replica and rebuild it from the others, and wait until it is complete. The rebuild continues if this command is
    /// interrupted.
    Rebuild {
        /// Id of the shard.
        shard: u32,
        /// Node whose replica is rebuilt.
        node: u64,
    },
    /// Move a slot to another shard, and wait until it is moved. The move continues if this command is interrupted.
    MoveSlot {
        /// Number of the slot.
        slot: u16,
        /// Id of the new shard.
        shard: u32,
    },
    /// Change the number of shards, and wait until their slots are moved. That continues if this command is interrupted.
    Reshard {
        /// Number of shards, or `auto`, which follows the ingesters and the series.
        count: ring::ShardCount,
    },
    /// Raise the cluster's feature level at once, if all processes support the next one. Older binaries are refused from then on.
    Finalize,
    /// Invite, list and remove the clusters whose scrapers send samples to this one.
    Clusters {
        #[command(subcommand)]
        command: crate::commands::edge_clusters::ClustersCommand,
    },
    /// Remove a ring whose scrapers were stopped for good. Its samples are kept, and it may return: `clusters remove` also revokes it.
    RemoveRing {
        /// Name of the ring.
        #[arg(value_parser = ring)]
        ring: model::RingName,
    },
    /// Tell the doctor that a role, a job, a site or a former cluster is gone on purpose. It is expected again once it works.
    Forget {
        /// What the doctor names, such as role/ruler or job/RING/NAME. A star stands for any text: 'site/TENANT/ci-*'.
        #[arg(required = true)]
        ids: Vec<String>,
    },
    /// Check a data directory or a bucket for damage, without changing anything.
    Verify {
        /// The --storage.path of a stopped ingester, or the URL of a bucket. With --cluster.peers or --url, a bucket is
        /// compared with the catalog of that cluster. Default: the bucket of the cluster.
        #[arg(value_name = "PATH|URL")]
        what: Option<String>,
        #[command(flatten)]
        settings: BucketSettings,
    },
    /// Manage the block catalog.
    Catalog {
        #[command(subcommand)]
        command: CatalogCommand,
    },
    /// Show the series that match, and delete their samples. For 24 hours the deletion can be taken back.
    DeleteSeries(DeleteSeries),
    /// Manage the deletions of series that are not completed.
    Deletions {
        #[command(subcommand)]
        command: DeletionsCommand,
    },
    /// Stop storing some series in the whole fleet, or sum some of their labels away.
    Drop {
        #[command(subcommand)]
        command: crate::commands::drops::DropCommand,
    },
    /// Manage how long samples are kept.
    Retention {
        #[command(subcommand)]
        command: RetentionCommand,
    },
    /// Manage the limits and other settings of tenants.
    Tenant {
        #[command(subcommand)]
        command: crate::commands::tenant::TenantCommand,
    },
    /// Copy the samples of all tenants and the settings of the cluster to another bucket or a folder, while the cluster runs. Only
    /// what earlier backups there do not have is copied.
    Backup(BackupOptions),
    /// List the backups in a bucket or a folder. Needs no cluster.
    Backups(ListOptions),
    /// Add what the cluster lacks of a backup. Shows what that is, and asks for confirmation. If it is interrupted, the same command
    /// continues.
    Restore(RestoreOptions),
    /// Recover from losses that the cluster can't repair by itself.
    Recover {
        #[command(subcommand)]
        command: RecoverCommand,
    },
    /// Unpin a shard, so that placement balances it again.
    Unpin {
        /// Id of the shard.
        shard: u32,
    },
}

/// The commands of `ringwood ctl catalog`.
#[derive(Debug, Subcommand)]
pub(crate) enum CatalogCommand {
    /// Rebuild the catalog from the blocks in the bucket: add missing blocks, and remove those whose files do not exist. Makes a
    /// copy or an outdated state of the cluster the owner of its data, unless the owner runs.
    Rebuild {
        #[command(flatten)]
        bucket: BucketChoice,
        #[command(flatten)]
        consent: Consent,
    },
}

/// The commands of `ringwood ctl retention`.
#[derive(Debug, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show the limits and policies that are in effect, and what waits for a confirmation.
    Show,
    /// Replace a retention policy. One that may keep less shows what it would remove, and asks for confirmation.
    Set {
        /// 'raw: 30d' for raw samples, '1h: 3y' for hourly aggregates, '{namespace="dev"}: 7d' for all of some series, or
        /// 'resolution: auto' for approximate queries. The first selector that matches decides. A period may be forever.
        #[arg(value_name = "ENTRY", required = true, value_parser = PolicyEntry::parse)]
        entries: Vec<PolicyEntry>,
        #[command(flatten)]
        change: PolicyChange,
    },
    /// Add entries to a retention policy. New selectors come before those that it has.
    Add {
        /// As for `ctl retention set`.
        #[arg(value_name = "ENTRY", required = true, value_parser = PolicyEntry::parse)]
        entries: Vec<PolicyEntry>,
        #[command(flatten)]
        change: PolicyChange,
    },
    /// Remove a retention policy.
    Unset(PolicyChange),
    /// Let the limits and policies of files take effect that wait for it, and end all holds. Shows what is then removed, and asks for
    /// confirmation if there is a terminal.
    Confirm {
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        bucket: BucketChoice,
    },
    /// List what retention has removed, and can be brought back.
    Removed(RemovedChoice),
    /// Bring back what retention has removed. Shows it, and asks for confirmation if there is a terminal.
    Undo {
        #[command(flatten)]
        choice: RemovedChoice,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete for good what retention has removed or is about to remove. Frees a full bucket. Shows it, and asks for confirmation.
    EndUndo {
        #[command(flatten)]
        choice: RemovedChoice,
        #[command(flatten)]
        consent: Consent,
    },
}

/// The commands of `ringwood ctl recover`.
#[derive(Debug, Subcommand)]
pub(crate) enum RecoverCommand {
    /// Adopt the history and the settings of a cluster that has lost all ingesters. Refuses a cluster that runs, shows which
    /// time ranges are lost, and asks for confirmation.
    Bucket {
        #[command(flatten)]
        bucket: BucketChoice,
        /// Id of the lost cluster. Needed if the bucket has the history of several: the command then lists them.
        #[arg(long, value_name = "ID", value_parser = crate::commands::recover::adoption::cluster_id)]
        cluster: Option<u128>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Recover a shard that has permanently lost its majority, from one replica or as an empty shard. Shows which time ranges
    /// are lost, and asks for confirmation.
    #[command(group(clap::ArgGroup::new("rest").required(true).args(["survivor", "empty"])))]
    Shard {
        /// Id of the shard.
        shard: u32,
        /// Node with the replica to recover from.
        #[arg(long, value_name = "NODE")]
        survivor: Option<u64>,
        /// Recover as an empty shard, because no replica is left. Its blocks in the bucket are kept.
        #[arg(long)]
        empty: bool,
        /// Skip the confirmation.
        #[arg(long)]
        yes: bool,
    },
}
