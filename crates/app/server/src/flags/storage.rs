//! The flags for the data directory and the bucket.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use rocks_device::Durability;
use shared_flags::{duration, setting};
use stdx::ByteSize;

/// The flags for the data directory and the bucket.
#[derive(Clone, Debug, Args)]
pub(crate) struct StorageFlags {
    /// Base path for the data of this process.
    #[arg(
        long = "storage.path",
        visible_alias = "storage.tsdb.path",
        env = "RINGWOOD_STORAGE_PATH",
        default_value = "data"
    )]
    pub(crate) path: PathBuf,
    /// Import the blocks and the WAL of Prometheus in the background, if an ingester finds them in --storage.path at its first start.
    #[arg(long = "storage.import-prometheus", env = "RINGWOOD_STORAGE_IMPORT_PROMETHEUS", value_name = "BOOL", default_value = "true", action = clap::ArgAction::Set)]
    pub(crate) import_prometheus: bool,
    /// How long samples stay on local disks after their block is in the bucket.
    #[arg(
        long = "storage.local-retention",
        env = "RINGWOOD_STORAGE_LOCAL_RETENTION",
        default_value = "6h",
        value_parser = duration
    )]
    pub(crate) local_retention: Duration,
    /// How long samples are kept where no retention policy names a period, as in Prometheus. Set the same on all ingesters.
    /// Default: forever, but a new cluster with the default bucket keeps only as much as fits into 80 % of its disk. Any value, even
    /// 0, turns that default size limit off.
    #[arg(long = "storage.tsdb.retention.time", env = "RINGWOOD_STORAGE_TSDB_RETENTION_TIME", value_parser = duration)]
    pub(crate) retention_time: Option<Duration>,
    /// Maximum size of the blocks of a tenant in the bucket. The oldest ones are removed. Set the same on all ingesters. Default: no limit.
    #[arg(long = "storage.tsdb.retention.size", env = "RINGWOOD_STORAGE_TSDB_RETENTION_SIZE")]
    pub(crate) retention_size: Option<ByteSize>,
    /// Maximum memory for recent samples. Above it, new series are refused. Default: half of the memory.
    #[arg(long = "storage.memory-limit", env = "RINGWOOD_STORAGE_MEMORY_LIMIT")]
    pub(crate) memory_limit: Option<ByteSize>,
    /// Size of an ingester's files above which new series are refused. Default: no limit.
    #[arg(long = "storage.disk-limit", env = "RINGWOOD_STORAGE_DISK_LIMIT")]
    pub(crate) disk_limit: Option<ByteSize>,
    /// Maximum bytes of log entries that all shards of this process replay when it starts: snapshots are taken accordingly.
    /// Meta replays at most 4 MiB, or the size of its snapshot. Default: 128 MiB, or 150 bytes per series if that is more.
    #[arg(long = "storage.max-replay-bytes", env = "RINGWOOD_STORAGE_MAX_REPLAY_BYTES")]
    pub(crate) max_replay_bytes: Option<ByteSize>,
    /// When a write is acknowledged: fsync (it survives a power loss) or memory (it survives the end of the process).
    #[arg(long = "durability", env = "RINGWOOD_DURABILITY", default_value = "fsync")]
    pub(crate) durability: Durability,
    /// Object storage for blocks: file:///directory, s3://bucket/prefix, gs://…, az://…. Default: the directory `bucket` in
    /// `--storage.path`.
    #[arg(long = "bucket.url", env = "RINGWOOD_BUCKET_URL", hide_env_values = true)]
    pub(crate) bucket_url: Option<String>,
    /// Size of the volume that has the bucket of --bucket.url. A new cluster without any setting of retention removes its oldest
    /// history when all tenants together exceed 80 % of this size. Set the same on all ingesters. Default: no such limit, except for
    /// the default bucket, whose disk is measured.
    #[arg(long = "bucket.volume-size", env = "RINGWOOD_BUCKET_VOLUME_SIZE")]
    pub(crate) bucket_volume_size: Option<ByteSize>,
    /// Setting of the object storage client, such as aws_endpoint=http://localhost:9000. Defaults come from the usual
    /// environment variables AWS_…, GOOGLE_… and AZURE_….
    #[arg(long = "bucket.setting", env = "RINGWOOD_BUCKET_SETTING", hide_env_values = true, value_delimiter = ',', value_parser = setting)]
    pub(crate) bucket_setting: Vec<(String, String)>,
}

impl StorageFlags {
    /// The retention of blocks. 0 means no limit.
    pub(crate) fn retention(&self) -> retention::Limits {
        retention::Limits {
            time: self.retention_time.filter(|time| !time.is_zero()),
            size: self.retention_size.filter(|size| size.bytes() > 0),
            total: None,
        }
    }
}
