//! The configuration of a bucket.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::Duration;

/// The URL, the settings and the limits of a bucket.
#[derive(Clone)]
pub struct BucketConfig {
    /// `memory://`, `file:///folder`, `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`.
    pub url: String,
    /// The settings of the store by their names in `object_store`, such as `aws_endpoint`, `aws_region`, `aws_access_key_id`.
    /// Defaults are taken from the environment variables `AWS_…`, `GOOGLE_…` and `AZURE_…`.
    ///
    /// Endpoints that begin with `http://` are used without TLS, with the bucket name in the path.
    pub settings: BTreeMap<String, String>,
    /// Which of these environment variables apply.
    pub inheritance: Inheritance,
    /// How long a request to a remote store may make no progress. For other stores it is the timeout of an attempt.
    pub attempt_timeout: Duration,
    /// The time after which operations are not retried.
    pub deadline: Duration,
    /// The maximum number of concurrent requests.
    pub concurrency: usize,
    /// Objects above this size are uploaded in parts of this size.
    pub part_bytes: usize,
}

/// Which environment variables configure a bucket beside its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inheritance {
    /// All of them: they are meant for this bucket.
    All,
    /// Those that do not contradict the settings: they may be meant for the bucket of the cluster.
    Compatible,
}

impl BucketConfig {
    /// Stores answer in tens of milliseconds; one that sends nothing for half a minute has failed.
    pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
    /// Long enough for the fail-over of a store, with several retries.
    pub const DEADLINE: Duration = Duration::from_secs(120);
    /// One connection to S3 transfers about 50 MB/s, so this many saturate a network of 10 Gbit/s.
    pub const CONCURRENCY: usize = 64;
    /// Each request to a local directory occupies a thread that copies bytes.
    pub const FOLDER_CONCURRENCY: usize = 8;
    /// Above the minimum of S3, which is 5 MiB. With the maximum of 10,000 parts, objects have up to 80 GiB.
    pub const PART_BYTES: usize = 8 << 20;

    /// A bucket with the default limits.
    pub fn new(url: &str) -> Self {
        let concurrency = if folder_of(url).is_some() { Self::FOLDER_CONCURRENCY } else { Self::CONCURRENCY };
        Self {
            url: url.to_owned(),
            settings: BTreeMap::new(),
            inheritance: Inheritance::All,
            attempt_timeout: Self::ATTEMPT_TIMEOUT,
            deadline: Self::DEADLINE,
            concurrency,
            part_bytes: Self::PART_BYTES,
        }
    }

    /// Whether its requests use HTTP.
    pub(crate) fn is_remote(&self) -> bool {
        folder_of(&self.url).is_none() && !self.url.starts_with("memory://")
    }

    /// A bucket that a command uses beside that of the cluster: for backups, or as the source of an import.
    pub fn beside(url: &str, settings: BTreeMap<String, String>) -> Self {
        Self { settings, inheritance: Inheritance::Compatible, ..Self::new(url) }
    }
}

/// The local directory of a bucket; `None` if the URL is not a `file://` one.
pub fn folder_of(url: &str) -> Option<&Path> {
    url.strip_prefix("file://").map(Path::new)
}

/// Prints only the names of the settings, because some values are secrets.
impl fmt::Debug for BucketConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BucketConfig")
            .field("url", &self.url)
            .field("settings", &self.settings.keys())
            .field("inheritance", &self.inheritance)
            .field("attempt_timeout", &self.attempt_timeout)
            .field("deadline", &self.deadline)
            .field("concurrency", &self.concurrency)
            .field("part_bytes", &self.part_bytes)
            .finish()
    }
}
