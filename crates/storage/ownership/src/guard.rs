//! The check before each write to the bucket, and each deletion.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bucket::{Bucket, Denial, ErrorKind, WriteGuard};
use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::ownership::owner_client::OwnerClient;
use proto::ownership::{CheckRequest, Claim, Incarnation};
use stdx::{Clock, Instant};

use crate::{Ownership, OwnershipError, Records, WATCH_LIMIT};

/// How long a confirmation is used: far shorter than an operator's command watches before it takes the data away.
const CONFIRMED_FOR: Duration = Duration::from_secs(5);
/// How long a denial is used, so that the requests that have waited for it do not repeat the check.
const DENIED_FOR: Duration = Duration::from_millis(500);
/// How long to wait for the decision of the leader of meta, which may have to watch the bucket twice.
const DECISION_LIMIT: Duration = WATCH_LIMIT.saturating_mul(2);
/// How often the records are read while incarnations follow each other.
const ATTEMPTS: usize = 10;
/// The pause between two questions.
const PAUSE: Duration = Duration::from_millis(200);
/// The timeout of a request to meta: longer than an election takes.
const REQUEST_LIMIT: Duration = Duration::from_secs(15);

/// Checks that a cluster owns its data, and that this process has its bucket.
pub struct Guard {
    client: Client,
    bucket: Bucket,
    clock: Clock,
    /// Whether the store has listed the records once.
    can_list: AtomicBool,
    last: tokio::sync::Mutex<Option<Verdict>>,
}

struct Verdict {
    result: Result<(), Denial>,
    valid_until: Instant,
}

impl Guard {
    /// The guard for the cluster of a client. `bucket` has no guard.
    pub fn new(client: &Client, bucket: &Bucket, clock: &Clock) -> Self {
        Self {
            client: client.clone(),
            bucket: bucket.clone(),
            clock: clock.clone(),
            can_list: AtomicBool::new(false),
            last: Default::default(),
        }
    }

    /// The bucket, in which nothing is written or deleted unless [`Self::confirm`] has just succeeded.
    pub fn into_bucket(self) -> Bucket {
        self.bucket.clone().with_guard(Arc::new(self))
    }

    /// Checks that the leader of meta is the owner, and that this bucket has its incarnation and no later one.
    ///
    /// # Errors
    /// [`OwnershipError::NotOwner`] if not; others if that can't be found out.
    pub async fn confirm(&self) -> Result<(), OwnershipError> {
        let mut claim = self.owner_claim().await?;
        for _ in 0..ATTEMPTS {
            let records = Records::read(&self.bucket, self.client.state().cluster_id).await?;
            let Err(reason) = records.check(&claim) else { return Ok(()) };
            // The next incarnation may have begun while the records were read.
            let before = std::mem::replace(&mut claim, self.owner_claim().await?);
            if before == claim {
                return Err(reason.into());
            }
            if records.check(&claim).is_ok() {
                return Ok(());
            }
        }
        Err(OwnershipError::Undecided)
    }

    /// Waits for the decision of the leader of meta.
    ///
    /// # Errors
    /// If it has not decided within a minute.
    pub async fn decision(&self) -> Result<(Ownership, Claim), OwnershipError> {
        let end = self.clock.now() + DECISION_LIMIT;
        loop {
            if self.client.state().params.is_some() {
                let ask = |leader| async move { OwnerClient::new(leader).check(CheckRequest {}).await };
                let reply = self.client.ask_leader(REQUEST_LIMIT, ask).await?;
                match Ownership::from_proto(&reply) {
                    Ownership::Undecided => {}
                    decided => return Ok((decided, reply.claim.unwrap_or_default())),
                }
            }
            if self.clock.now() >= end {
                return Err(OwnershipError::Undecided);
            }
            self.clock.sleep(PAUSE).await;
        }
    }

    /// Makes the cluster the owner, with an incarnation that was [recorded](Records::write), and confirms that.
    ///
    /// # Errors
    /// If the bucket has a later incarnation, or a request fails.
    pub async fn hand_over(&self, incarnation: Incarnation) -> Result<(), OwnershipError> {
        let ask = |leader| async move { OwnerClient::new(leader).hand_over(incarnation).await };
        self.client.ask_leader(REQUEST_LIMIT, ask).await?;
        self.confirm().await
    }

    /// A store that refuses to list can still take blocks. It has no owner, so no leader of meta replaces or deletes anything there.
    async fn allows_changes(&self) -> Result<(), OwnershipError> {
        if !self.can_list.load(Ordering::Relaxed) {
            match Records::read(&self.bucket, self.client.state().cluster_id).await {
                Err(error) if error.kind() == ErrorKind::Rejected => return Ok(()),
                listed => listed?,
            };
            self.can_list.store(true, Ordering::Relaxed);
        }
        self.confirm().await
    }

    async fn owner_claim(&self) -> Result<Claim, OwnershipError> {
        match self.decision().await? {
            (Ownership::ReadOnly(reason), _) => Err(reason.into()),
            (_, claim) => Ok(claim),
        }
    }
}

impl WriteGuard for Guard {
    fn check(&self) -> BoxFuture<'_, Result<(), Denial>> {
        async {
            let mut last = self.last.lock().await;
            loop {
                if let Some(verdict) = last.as_ref().filter(|verdict| self.clock.now() < verdict.valid_until) {
                    return verdict.result.clone();
                }
                let result = self.allows_changes().await.map_err(|error| match error {
                    OwnershipError::NotOwner(reason) => Denial::Refused(Arc::new(reason)),
                    OwnershipError::Bucket(error) if error.kind() == ErrorKind::Rejected => {
                        Denial::Refused(Arc::new(OwnershipError::Bucket(error)))
                    }
                    error => Denial::Unknown(Arc::new(error)),
                });
                let valid_for = if result.is_ok() { CONFIRMED_FOR } else { DENIED_FOR };
                *last = Some(Verdict { result, valid_until: self.clock.now() + valid_for });
            }
        }
        .boxed()
    }
}
