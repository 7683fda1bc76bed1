//! Keeps pruning away from the files of a backup whose document is not written yet.
//!
//! Each side writes its lock before it looks for those of the other, so at least one of the two sees a lock.

use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use bucket::BucketError;
use bytes::Bytes;
use futures::future::{Either, select};

use crate::{BackupError, Repository};

const LOCKS_FOLDER: &str = "locks";
/// The time between two renewals of a lock.
const RENEWAL: Duration = Duration::from_secs(60);
/// The age at which a lock is that of a killed process.
const EXPIRY_MS: i64 = 10 * 60_000;

/// What a lock is for. Any number of processes may do the same at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Backup,
    Prune,
}

impl Purpose {
    fn prefix(self) -> String {
        format!("{LOCKS_FOLDER}/{}-", if self == Self::Backup { "backup" } else { "prune" })
    }
}

impl Repository {
    /// Does work under a lock. Returns `None` without doing it if there is a lock for the other purpose.
    pub(crate) async fn locked<T>(
        &self,
        purpose: Purpose,
        work: impl Future<Output = Result<T, BackupError>>,
    ) -> Result<Option<T>, BackupError> {
        let mut key = self.write_lock(purpose).await?;
        let outcome = match self.is_contested(purpose, &key).await {
            Ok(false) => match select(pin!(work), pin!(self.renew(purpose, &mut key))).await {
                Either::Left((done, _)) => done.map(Some),
                Either::Right((Err(error), _)) => Err(error.into()),
            },
            Ok(true) => Ok(None),
            Err(error) => Err(error.into()),
        };
        let released = self.bucket.delete(&key).await;
        outcome.and_then(|done| Ok(released.map(|()| done)?))
    }

    async fn write_lock(&self, purpose: Purpose) -> Result<String, BucketError> {
        let key = format!("{}{:016x}", purpose.prefix(), self.rng.u64());
        self.bucket.create(&key, Bytes::from_static(b"\n")).await.map(|()| key)
    }

    /// Whether there is a current lock for the other purpose. Deletes expired ones. Ages are judged by the clock of the store.
    async fn is_contested(&self, purpose: Purpose, own_key: &str) -> Result<bool, BucketError> {
        let locks = self.bucket.list(LOCKS_FOLDER).await?;
        let now_ms = locks.iter().find(|lock| lock.key == own_key).map_or(i64::MIN, |own| own.modified_ms);
        let (expired, current): (Vec<_>, Vec<_>) =
            locks.iter().partition(|lock| now_ms.saturating_sub(lock.modified_ms) > EXPIRY_MS);
        for lock in expired {
            self.bucket.delete(&lock.key).await?;
        }
        Ok(current.iter().any(|lock| !lock.key.starts_with(&purpose.prefix())))
    }

    /// Objects never change, so a lock is renewed by a new one.
    async fn renew(&self, purpose: Purpose, key: &mut String) -> Result<Infallible, BucketError> {
        loop {
            self.clock.sleep(RENEWAL).await;
            let former = std::mem::replace(key, self.write_lock(purpose).await?);
            self.bucket.delete(&former).await?;
        }
    }
}
