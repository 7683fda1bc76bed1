//! Adds runs and aggregates to a cluster from outside of it.

mod aggregates;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketError};
use cluster_state::{Client, ClusterState};
use model::{BlockId, TenantId, TimeRange};
use proto::compaction as wire;
use proto::compaction::compaction_client::CompactionClient;
use runs::{Edit, Editor, Filter, Manifests, Run, RunFile, RunKeys, RunsError, ThroughClient};
use stdx::{Backoff, ByteSize, Classified, Clock, ErrorClass, Rng};
use transport::{ErrorKind, RpcError};

pub use self::aggregates::Incoming;
use crate::MergeError;

/// The timeout of a request to meta: longer than an election takes.
const REQUEST_LIMIT: Duration = Duration::from_secs(15);
/// How often a day is offered to meta. Compaction and other imports change the same manifests.
const ATTEMPTS: usize = 5;
/// How often an edit is made while other changes of its manifest win, and the random pauses in between.
const CONFLICTS: usize = 20;
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Why runs can't be added to a cluster.
#[derive(Debug, thiserror::Error)]
pub enum DestinationError {
    /// The cluster does not see what is written to the bucket.
    #[error("the cluster does not use the bucket {own}: its ingesters know theirs as {theirs}")]
    OtherBucket {
        /// The URL that was given.
        own: String,
        /// The URL that the leader of meta uses.
        theirs: String,
    },
    /// Meta does not answer.
    #[error("ask the leader of meta: {0}")]
    Meta(#[from] RpcError),
    /// The tenant has no room for the samples within this limit.
    #[error(
        "tenant {0}: its samples would exceed the retention by size of {limit}, which removes the oldest for good. Raise that \
         limit, and run the command again",
        limit = .1.rounded()
    )]
    Size(TenantId, ByteSize),
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// Runs could not be read or changed.
    #[error(transparent)]
    Runs(#[from] RunsError),
    /// A file whose samples were to be added is missing or damaged.
    #[error("{0}")]
    DamagedSource(String),
    /// The files of the cluster could not be read, or new ones could not be written.
    #[error(transparent)]
    Merge(#[from] MergeError),
}

impl Classified for DestinationError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::OtherBucket { .. } | Self::Size(..) => ErrorClass::Setup,
            Self::Meta(error) => error.class(),
            Self::Bucket(error) => error.class(),
            Self::Runs(error) => error.class(),
            Self::DamagedSource(_) => ErrorClass::Corrupt,
            Self::Merge(error) => error.class(),
        }
    }
}

/// Whether a cluster takes the samples of a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It takes them.
    Wanted,
    /// Retention would remove the day at once.
    BeyondRetention,
}

/// A cluster and its bucket.
pub struct Destination {
    catalog: ThroughClient,
    editor: Editor,
    keys: RunKeys,
    rng: Rng,
}

/// The bucket and the retention of the leader of meta, and whether that bucket has the object `key`.
///
/// # Errors
/// If no leader of meta answers.
pub async fn storage(client: &Client, key: &str) -> Result<wire::StorageReply, RpcError> {
    let ask = |leader| {
        let request = wire::StorageRequest { key: key.to_owned() };
        async move { CompactionClient::new(leader).storage(request).await }
    };
    client.ask_leader(REQUEST_LIMIT, ask).await
}

/// The same, once meta has the retention that the leader is configured with. If the leader does not store it in time, the former one is
/// still in effect.
async fn configured_storage(client: &Client, clock: &Clock, key: &str) -> Result<wire::StorageReply, RpcError> {
    let until = clock.now() + REQUEST_LIMIT;
    loop {
        let reply = storage(client, key).await?;
        if !reply.is_reconfiguring || clock.now() >= until {
            return Ok(reply);
        }
        clock.sleep(LONGEST_PAUSE / 4).await;
    }
}

impl Destination {
    /// Checks that the cluster finds an object that is written to `bucket`.
    ///
    /// # Errors
    /// If it does not, or a request fails.
    pub async fn open(client: Client, bucket: Bucket, clock: Clock, rng: Rng) -> Result<Self, DestinationError> {
        let state = client.newest_state(REQUEST_LIMIT).await?;
        let keys = RunKeys(state.cluster_id);
        let probe = format!("{}/probe-{:032x}", keys.folder(), rng.u128());
        bucket.create(&probe, bytes::Bytes::new()).await?;
        let reply = configured_storage(&client, &clock, &probe).await;
        if let Err(error) = bucket.delete(&probe).await {
            tracing::warn!(%error, "can't delete the empty probe object; it stays in the bucket");
        }
        let wire::StorageReply { bucket_url, has_key, .. } = reply?;
        if !has_key {
            return Err(DestinationError::OtherBucket { own: bucket.url().to_owned(), theirs: bucket_url });
        }
        let editor = Editor::new(Manifests::new(bucket), rng.fork());
        Ok(Self { catalog: ThroughClient(client, clock), editor, keys, rng })
    }

    /// The bucket.
    pub fn bucket(&self) -> &Bucket {
        self.editor.manifests().bucket()
    }

    /// A prefix for the files of one run. Files that are not added within a day are deleted.
    pub fn new_folder(&self, tenant: &TenantId) -> String {
        self.keys.task(tenant, self.new_id())
    }

    /// Whether the cluster takes samples of a day.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn verdict(&self, tenant: &TenantId, day: i64) -> Result<Verdict, DestinationError> {
        let state = self.state().await?;
        let now_ms = self.catalog.1.wall_ms();
        let is_beyond = Filter::new(&state.lifecycle, tenant, now_ms).of_day(day).removes_all();
        Ok(if is_beyond { Verdict::BeyondRetention } else { Verdict::Wanted })
    }

    /// Adds the files of a day as a run. The samples of earlier runs are preferred to these.
    ///
    /// # Errors
    /// If a request fails. The run may have been added nevertheless.
    pub async fn add_files(
        &self,
        tenant: &TenantId,
        day: i64,
        files: Vec<Arc<RunFile>>,
    ) -> Result<(), DestinationError> {
        let Some(range) = files.iter().map(|file| file.range).reduce(TimeRange::union) else {
            return Ok(());
        };
        if let Err(error) = self.check_room(tenant, files.iter().map(|file| file.size_bytes).sum()).await {
            for file in &files {
                self.bucket().delete(&file.key).await?;
            }
            return Err(error);
        }
        let content = files.iter().map(|file| file.hash).fold(0, u128::wrapping_add);
        let run = Run { id: self.new_id(), files, content, backfilled: Some(range), applied: BTreeSet::new() };
        // The id recognizes an attempt whose answer was lost, also after compaction.
        let imported = Some((day, vec![run.id.0]));
        let edit = Edit { tenant: tenant.clone(), added: vec![Arc::new(run)], imported, ..Edit::default() };
        self.add_once(&edit).await
    }

    /// Adds keys to those that the manifest has for the imports of a day, unless it has one of them.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn record(&self, tenant: &TenantId, day: i64, keys: Vec<u128>) -> Result<(), DestinationError> {
        if keys.is_empty() {
            return Ok(());
        }
        self.add_once(&Edit { tenant: tenant.clone(), imported: Some((day, keys)), ..Edit::default() }).await
    }

    /// Makes an edit that its keys identify, so that it can be repeated when an answer is lost.
    async fn add_once(&self, edit: &Edit) -> Result<(), DestinationError> {
        let mut attempt = 1;
        loop {
            match self.add_runs(edit).await {
                Ok(_) | Err(DestinationError::Runs(RunsError::Imported)) => return Ok(()),
                Err(DestinationError::Runs(RunsError::Meta(_) | RunsError::NotLeader)) if attempt < ATTEMPTS => {
                    attempt += 1
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Makes an edit whose files are in the bucket.
    ///
    /// # Errors
    /// As [`Editor::check_not_abandoned`] and [`Editor::commit`].
    pub async fn commit(&self, edit: &Edit) -> Result<(), RunsError> {
        self.editor.check_not_abandoned(edit).await?;
        self.hold_default_limit().await?;
        let mut backoff = Backoff::new(SHORTEST_PAUSE, LONGEST_PAUSE, self.rng.fork());
        for _ in 1..CONFLICTS {
            match self.editor.commit(&self.catalog, edit).await {
                Err(RunsError::Meta(error)) if error.kind == ErrorKind::Rejected => {
                    self.catalog.1.sleep(backoff.next_pause()).await;
                }
                outcome => return outcome,
            }
        }
        self.editor.commit(&self.catalog, edit).await
    }

    /// The state with all changes that are made so far.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn state(&self) -> Result<Arc<ClusterState>, RpcError> {
        self.catalog.0.newest_state(REQUEST_LIMIT).await
    }

    /// Checks that added samples would not make the retention by size remove others of their tenant.
    ///
    /// # Errors
    /// [`DestinationError::Size`], or if meta does not answer.
    pub async fn check_room(&self, tenant: &TenantId, added_bytes: u64) -> Result<(), DestinationError> {
        let state = self.state().await?;
        let Some(limit) = state.lifecycle.limits().and_then(|limits| limits.size) else { return Ok(()) };
        let stored_bytes = state.bytes_by_tenant().get(tenant).copied().unwrap_or(0);
        if added_bytes > 0 && stored_bytes + added_bytes > limit.bytes() {
            return Err(DestinationError::Size(tenant.clone(), limit));
        }
        Ok(())
    }

    /// Keeps the default size limit from removing anything until an operator confirms it, since added history is often the oldest.
    ///
    /// # Errors
    /// If the hold can't be written to the bucket.
    pub async fn hold_default_limit(&self) -> Result<(), BucketError> {
        // A cluster that has stored a retention without the limit never gets the limit, so an older state is good enough.
        if self.catalog.0.state().lifecycle.limits().is_some_and(|limits| limits.total.is_none()) {
            return Ok(());
        }
        match self.bucket().create(&self.keys.import_hold(), bytes::Bytes::new()).await {
            Err(error) if error.kind() == bucket::ErrorKind::AlreadyExists => Ok(()),
            created => created,
        }
    }

    fn new_id(&self) -> BlockId {
        BlockId::new(self.catalog.1.wall_ms(), self.rng.u128())
    }
}
