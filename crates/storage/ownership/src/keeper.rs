//! The work of meta's leader: it decides whether its state owns the cluster's data, and keeps copies of that state outdated.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bucket::{Bucket, BucketError, ErrorKind, Operation};
use cluster_state::ClusterState;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::ownership::{Claim, Findings, Incarnation};
use runs::{RunKeys, RunsError, SavedCatalog};
use stdx::{Clock, Instant, Rng, event};
use tokio::sync::watch;
use transport::RpcError;

use crate::contact::Contact;
use crate::heartbeat::{self, HEARTBEAT_INTERVAL, Heartbeat, MOST_RECORDS};
use crate::{NotOwner, Ownership, OwnershipError, Records, is_running};

/// The time between two looks at the state. They cause no requests unless there is something to do.
const INTERVAL: Duration = Duration::from_millis(200);
/// The least time between two incarnations, and between two attempts.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a request to the bucket is retried, so that a failure delays the next heartbeat only so long.
const DEADLINE: Duration = Duration::from_secs(5);

/// The replica of meta on this node.
pub trait Meta: Send + Sync {
    /// The newest state and its claim, if this replica is the leader.
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, Claim)>>;

    /// A number that rises with each change of the settings that are saved in the bucket.
    fn settings_version(&self) -> BoxFuture<'_, u64>;

    /// Returns once the replica has all committed changes. Fails if it is not the leader any more.
    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>>;

    /// Replaces the claim, if it is the expected one.
    fn change_claim(&self, expected: Claim, new: Claim) -> BoxFuture<'_, Result<(), RpcError>>;

    /// Sets what the status of the cluster says.
    fn publish(&self, findings: Findings);
}

/// Whether the data directory of a node is the one that it last ran in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Directory {
    /// It is, so no other process can be running with this state.
    #[default]
    Original,
    /// It may be a clone: the node must see that no owner runs before it becomes one.
    Unknown,
    /// It is a copy, which only an operator makes the owner.
    Copy,
}

/// Keeps the ownership while its replica of meta is the leader.
pub struct Keeper {
    pub(crate) meta: Arc<dyn Meta>,
    /// Without a guard.
    pub(crate) bucket: Bucket,
    pub(crate) clock: Clock,
    directory: watch::Sender<Directory>,
    /// Whether only the silence of other owners speaks for this directory. That proves nothing while the store takes no heartbeats.
    is_unproven: AtomicBool,
    rng: Rng,
    ownership: watch::Sender<Ownership>,
    listings: Contact,
    writes: Contact,
    /// Why the store refuses the heartbeat, while it does.
    heartbeat_refusal: Mutex<Option<BucketError>>,
    /// Locked while the claim changes.
    term: tokio::sync::Mutex<Term>,
}

/// What the keeper has done since its replica became the leader.
#[derive(Default)]
struct Term {
    checked: Option<Instant>,
    heartbeat: Option<Instant>,
    heartbeat_key: Heartbeat,
    /// The catalog when the current incarnation began; `None`: this leader has begun none.
    catalog: Option<CatalogMark>,
    has_failed: bool,
    has_heartbeat_failed: bool,
    /// Whether the store has not taken the record of the last attempt to begin an incarnation.
    has_record_failed: bool,
}

impl Term {
    /// Notes an attempt to begin an incarnation, and returns whether the store may be full. S3 has no error code for that, so it
    /// holds for any store that lists the records and repeatedly takes no new one.
    fn note_attempt(&mut self, begun: &Result<(), OwnershipError>) -> bool {
        let failure = match begun {
            Err(OwnershipError::Bucket(error)) if error.operation() == Operation::Create => Some(error),
            _ => None,
        };
        let is_repeated = std::mem::replace(&mut self.has_record_failed, failure.is_some());
        failure.is_some_and(|error| error.is_full() || is_repeated)
    }
}

/// Changes with the catalog and the settings.
#[derive(Clone, Copy, PartialEq)]
struct CatalogMark {
    sequence: u64,
    block_count: usize,
    block_bytes: u64,
    settings_version: u64,
}

impl Keeper {
    /// `bucket` has no guard. The keeper changes `directory` when it learns more about it.
    pub fn new(
        meta: Arc<dyn Meta>,
        bucket: &Bucket,
        directory: watch::Sender<Directory>,
        clock: Clock,
        rng: Rng,
    ) -> Self {
        let bucket = bucket.with_deadline(DEADLINE);
        Self {
            meta,
            bucket,
            clock,
            is_unproven: AtomicBool::new(false),
            directory,
            rng,
            ownership: watch::Sender::default(),
            listings: Contact::default(),
            writes: Contact::default(),
            heartbeat_refusal: Mutex::default(),
            term: Default::default(),
        }
    }

    /// The result of the last check; undecided unless the replica is the leader.
    pub fn ownership(&self) -> Ownership {
        *self.ownership.borrow()
    }

    /// The same with the claim, for a [`Guard`](crate::Guard).
    pub async fn reply(&self) -> proto::ownership::CheckReply {
        let claim = self.meta.leading().await.map(|(_, claim)| claim);
        match (self.ownership(), claim) {
            // An owner whose first incarnation is not recorded yet could not prove anything to a guard.
            (Ownership::Owner, Some(Claim { current: None, .. })) | (_, None) => Default::default(),
            (ownership, Some(claim)) => ownership.to_proto(claim),
        }
    }

    /// A sentence about the outage of the bucket, if there is one.
    pub(crate) fn outage(&self) -> Option<String> {
        let now = self.clock.now();
        let is_writing = !matches!(self.ownership(), Ownership::ReadOnly(_));
        self.listings.outage(now).or_else(|| self.writes.outage(now).filter(|_| is_writing))
    }

    /// Why the store refuses the heartbeat of this owner, even if another record stands in for it.
    pub(crate) fn heartbeat_refusal(&self) -> Option<BucketError> {
        let is_writing = self.ownership() == Ownership::Owner && self.listings.outage(self.clock.now()).is_none();
        self.heartbeat_refusal.lock().clone().filter(|_| is_writing)
    }

    /// Never returns.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                self.clock.sleep_about(INTERVAL).await;
                let mut term = self.term.lock().await;
                let Some((state, _)) = self.meta.leading().await else {
                    *term = Term::default();
                    self.listings.reset();
                    self.writes.reset();
                    *self.heartbeat_refusal.lock() = None;
                    self.ownership.send_replace(Ownership::Undecided);
                    continue;
                };
                if !self.is_due(&term, &state).await {
                    continue;
                }
                term.checked = Some(self.clock.now());
                let kept = self.keep(&mut term).await;
                let had_failed = std::mem::take(&mut term.has_failed);
                match kept {
                    Ok(()) => self.decide(Ownership::Owner),
                    Err(OwnershipError::NotOwner(reason)) => self.decide(Ownership::ReadOnly(reason)),
                    // The next leader checks again.
                    Err(OwnershipError::Meta(_) | OwnershipError::Undecided) => term.has_failed = true,
                    Err(error) => {
                        term.has_failed = true;
                        if !had_failed {
                            tracing::warn!(%error, "can't record the owner in the bucket; trying again");
                        }
                    }
                }
            }
        })
    }

    /// Makes this state the owner, with an incarnation that an operator has recorded.
    ///
    /// # Errors
    /// If the bucket lacks that incarnation or has a later one, or a request fails.
    pub async fn hand_over(&self, incarnation: Incarnation) -> Result<(), OwnershipError> {
        let mut term = self.term.lock().await;
        let (state, claim) = self.newest().await?;
        // The request is repeated.
        if claim.current.is_some_and(|current| current.number >= incarnation.number) {
            return Ok(());
        }
        let new = self.mark(&state).await.claim(incarnation);
        Records::read(&self.bucket, state.cluster_id).await?.check(&new)?;
        self.meta.change_claim(claim, new).await?;
        tracing::warn!("an operator has made this state of the cluster the owner of its data in the bucket");
        self.directory.send_replace(Directory::Original);
        self.ownership.send_replace(Ownership::Undecided);
        *term = Term::default();
        Ok(())
    }

    async fn mark(&self, state: &ClusterState) -> CatalogMark {
        CatalogMark {
            sequence: state.runs.history.sequence,
            block_count: state.blocks.len(),
            block_bytes: state.blocks.size_bytes(),
            settings_version: self.meta.settings_version().await,
        }
    }

    /// Whether a copy of the state from before now could not be told from the state.
    async fn needs_incarnation(&self, term: &Term, state: &ClusterState) -> bool {
        term.catalog != Some(self.mark(state).await)
    }

    async fn is_due(&self, term: &Term, state: &ClusterState) -> bool {
        let is_urgent = match self.ownership() {
            Ownership::Undecided => true,
            Ownership::Owner => {
                term.has_failed
                    || self.needs_incarnation(term, state).await
                    || self.has_passed(term.heartbeat, HEARTBEAT_INTERVAL)
            }
            Ownership::ReadOnly(_) => false,
        };
        self.has_passed(term.checked, if is_urgent { PAUSE } else { HEARTBEAT_INTERVAL })
    }

    fn has_passed(&self, since: Option<Instant>, duration: Duration) -> bool {
        since.is_none_or(|since| self.clock.now().duration_since(since) >= duration)
    }

    fn decide(&self, ownership: Ownership) {
        match (self.ownership.send_replace(ownership), ownership) {
            (before, _) if before == ownership => {}
            (_, Ownership::ReadOnly(reason)) => tracing::error!(
                bucket = self.bucket.url(),
                %reason,
                "the cluster does not own its data in the bucket; it ships, merges and deletes nothing"
            ),
            _ => tracing::info!(bucket = self.bucket.url(), "the cluster owns its data in the bucket"),
        }
    }

    async fn newest(&self) -> Result<(ClusterState, Claim), OwnershipError> {
        self.meta.confirm().await?;
        self.meta.leading().await.ok_or(OwnershipError::Undecided)
    }

    /// Checks that the state is the owner, and records that it runs.
    async fn keep(&self, term: &mut Term) -> Result<(), OwnershipError> {
        let (state, claim) = self.newest().await?;
        let records = self.listings.observe(&self.clock, Records::read(&self.bucket, state.cluster_id)).await?;
        match records.check(&claim) {
            Err(NotOwner::OtherBucket) if self.lacks_only_records(&state, &records).await? => term.catalog = None,
            checked => checked?,
        }
        self.check_directory(state.cluster_id).await?;
        if self.needs_incarnation(term, &state).await {
            let begun = self.begin_incarnation(term, &state, &claim, &records).await;
            let may_be_full = term.note_attempt(&begun);
            // The owner has to delete before it can write again. It goes on with the newest incarnation, as one does that runs.
            let is_newest = claim.current.is_some() && records.check(&claim).is_ok();
            if may_be_full && is_newest && !self.is_unproven.load(Ordering::Relaxed) {
                self.decide(Ownership::Owner);
            }
            begun?;
        }
        if self.has_passed(term.heartbeat, HEARTBEAT_INTERVAL) {
            self.beat(term, &records).await;
        }
        Ok(())
    }

    async fn begin_incarnation(
        &self,
        term: &mut Term,
        state: &ClusterState,
        claim: &Claim,
        records: &Records,
    ) -> Result<(), OwnershipError> {
        if term.catalog.is_none() {
            match SavedCatalog::check_current(&self.bucket, state).await {
                Err(RunsError::Outdated { .. }) => return Err(NotOwner::Outdated.into()),
                checked => checked?,
            };
            // A copy of the state may have the same successor, so only the one after it tells them apart.
            if claim.next.is_some() {
                self.advance(records).await?;
            }
        }
        term.catalog = Some(self.advance(records).await?);
        self.is_unproven.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Shows that the owner runs. The ownership does not depend on it: on a full disk, the owner has to delete first.
    async fn beat(&self, term: &mut Term, records: &Records) {
        let Self { bucket, clock, rng, .. } = self;
        let retired = heartbeat::retire_first(records, bucket).await;
        let written = self.writes.observe(clock, term.heartbeat_key.write(records, bucket, rng)).await;
        let errors = [written.as_ref().err(), retired.as_ref().err(), term.heartbeat_key.refusal()];
        // Other failures are an outage if they last.
        let refusal = errors.into_iter().flatten().find(|error| error.kind() == ErrorKind::Rejected || error.is_full());
        *self.heartbeat_refusal.lock() = refusal.cloned();
        // All releases also watch the incarnations, each of which has a new key.
        let is_refused = retired.is_err_and(|error| error.kind() == ErrorKind::Rejected);
        let has_substitute = is_refused && (1..MOST_RECORDS).contains(&records.incarnations.len());
        if has_substitute {
            term.catalog = None;
        }
        match written.as_ref().err().filter(|_| !term.has_heartbeat_failed) {
            Some(error) if has_substitute => {
                tracing::warn!(name: event::LIMIT, %error, "the bucket refuses the heartbeat; writing new records instead");
            }
            Some(error) => {
                tracing::warn!(%error, "can't write the heartbeat; a recovery can't see that this cluster runs")
            }
            None => {}
        }
        term.has_heartbeat_failed = written.is_err();
        term.heartbeat = Some(clock.now());
    }

    /// Whether a bucket without the current incarnation has all that the cluster needs: neither it nor the catalog has samples, or
    /// the objects were copied without the records.
    async fn lacks_only_records(&self, state: &ClusterState, records: &Records) -> Result<bool, OwnershipError> {
        let manifests = state.runs.manifests().map(|manifest| &manifest.key);
        // The ids of blocks and the names of manifests begin with a time.
        let newest_manifest = manifests.max_by_key(|key| key.rsplit('/').next());
        let newest_block = state.blocks.values().next_back().map(|block| &block.key);
        if newest_manifest.is_none() {
            // The catalog may have been rebuilt from a wrong bucket. An owner would delete these files as unlisted.
            let objects = self.bucket.list(&RunKeys(state.cluster_id).folder()).await?;
            if objects.iter().any(|object| RunKeys::parse_file(&object.key).is_some()) {
                return Ok(false);
            }
        }
        for key in newest_manifest.into_iter().chain(newest_block) {
            match self.bucket.size(key).await {
                Ok(_) if records.incarnations.is_empty() => {}
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error.into()),
                _ => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Finds the copies that the records do not show to be outdated.
    async fn check_directory(&self, cluster_id: u128) -> Result<(), OwnershipError> {
        let directory = *self.directory.borrow();
        match directory {
            Directory::Original => Ok(()),
            Directory::Copy => Err(NotOwner::Copy.into()),
            Directory::Unknown => {
                tracing::info!("the data directory may be a clone; watching the bucket for another owner");
                let is_running = || is_running(&self.bucket, cluster_id, &self.clock);
                // The first change may be the last request of the former leader.
                let is_copy = is_running().await? && is_running().await?;
                self.meta.confirm().await?;
                self.is_unproven.store(true, Ordering::Relaxed);
                self.directory.send_replace(if is_copy { Directory::Copy } else { Directory::Original });
                // The records are checked again.
                Err(if is_copy { NotOwner::Copy.into() } else { OwnershipError::Undecided })
            }
        }
    }

    /// Begins the next incarnation, and returns the catalog that it began with. Meta has it before the bucket does, so that the
    /// next leader recognizes it after a crash at any step.
    async fn advance(&self, records: &Records) -> Result<CatalogMark, OwnershipError> {
        let (state, before) = self.newest().await?;
        let mark = self.mark(&state).await;
        let number = before.current.map_or(0, |current| current.number) + 1;
        let next = before.next.unwrap_or(Incarnation { number, token: self.rng.u64() });
        let claim = Claim { next: Some(next), ..before };
        self.meta.change_claim(before, claim).await?;
        self.writes.observe(&self.clock, records.write(&self.bucket, next)).await?;
        // Of two states that write at the same time, at least one finds the other's record here.
        let records = Records::read(&self.bucket, state.cluster_id).await?;
        if let Err(reason) = records.check(&claim) {
            // A deposed leader sees the incarnations of its successor, who may have confirmed this one.
            self.meta.change_claim(claim, claim).await?;
            self.bucket.delete(&records.key_of(next)).await?;
            return Err(reason.into());
        }
        self.meta.change_claim(claim, mark.claim(next)).await?;
        for earlier in records.incarnations.iter().filter(|it| it.number < next.number) {
            // The probe of the bucket reports a store that deletes nothing. The next incarnation tries again.
            if let Err(error) = self.bucket.delete(&records.key_of(*earlier)).await {
                tracing::debug!(%error, "can't delete an earlier incarnation");
                break;
            }
        }
        Ok(mark)
    }
}

impl CatalogMark {
    /// The claim of an incarnation that begins with this catalog.
    fn claim(self, current: Incarnation) -> Claim {
        Claim { current: Some(current), next: None, sequence: self.sequence, settings_version: self.settings_version }
    }
}
