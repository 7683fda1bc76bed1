//! Keeps pruning away from the files of a backup whose document is not written yet.
//!
//! Each side writes its lock before it looks for those of the other, so at least one of the two sees a lock. The store may forbid
//! deletions, so a lock also ends by a second object, or by its age.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use bucket::{BucketError, Listed};
use bytes::Bytes;
use futures::future::{Either, select};

use crate::{BackupError, Repository};

const LOCKS_FOLDER: &str = "locks";
/// The end of the key that releases a lock which can't be deleted.
const RELEASED: &str = "released";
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

/// The lock of this process. Objects never change, so each renewal is another one.
struct Lock<'a> {
    repository: &'a Repository,
    /// The start of the keys of its objects.
    name: String,
    /// The number of objects that were written.
    written: u64,
    /// How many of the first of them are deleted.
    deleted: u64,
}

impl Repository {
    /// Does work under a lock. Returns `None` without doing it if there is a lock for the other purpose.
    pub(crate) async fn locked<T>(
        &self,
        purpose: Purpose,
        work: impl Future<Output = Result<T, BackupError>>,
    ) -> Result<Option<T>, BackupError> {
        let name = format!("{}{:016x}", purpose.prefix(), self.rng.u64());
        let mut lock = Lock { repository: self, name, written: 0, deleted: 0 };
        lock.write().await?;
        let outcome = match self.is_contested(purpose, &lock.name).await {
            Ok(false) => match select(pin!(work), pin!(lock.renew())).await {
                Either::Left((done, _)) => done.map(Some),
                Either::Right((Err(error), _)) => Err(error.into()),
            },
            Ok(true) => Ok(None),
            Err(error) => Err(error.into()),
        };
        let released = lock.release().await;
        outcome.and_then(|done| Ok(released.map(|()| done)?))
    }

    /// Whether there is a current lock for the other purpose. Deletes expired ones if it may. Ages are judged by the clock of the store.
    async fn is_contested(&self, purpose: Purpose, own_name: &str) -> Result<bool, BucketError> {
        let locks = self.bucket.list(LOCKS_FOLDER).await?;
        let now_ms = locks.iter().find(|lock| name_of(lock) == own_name).map_or(i64::MIN, |own| own.modified_ms);
        let (expired, current): (Vec<_>, Vec<_>) =
            locks.iter().partition(|lock| now_ms.saturating_sub(lock.modified_ms) > EXPIRY_MS);
        for lock in expired {
            if !self.try_to_delete(&lock.key).await {
                break;
            }
        }
        let released: BTreeSet<&str> = locks.iter().filter(|lock| lock.key.ends_with(RELEASED)).map(name_of).collect();
        Ok(current
            .into_iter()
            .any(|lock| !lock.key.starts_with(&purpose.prefix()) && !released.contains(name_of(lock))))
    }
}

impl Lock<'_> {
    async fn write(&mut self) -> Result<(), BucketError> {
        self.written += 1;
        self.create(&self.written.to_string()).await
    }

    async fn renew(&mut self) -> Result<Infallible, BucketError> {
        loop {
            self.repository.clock.sleep(RENEWAL).await;
            self.write().await?;
            self.delete_up_to(self.written - 1).await;
        }
    }

    async fn release(mut self) -> Result<(), BucketError> {
        self.delete_up_to(self.written).await;
        if self.deleted == self.written { Ok(()) } else { self.create(RELEASED).await }
    }

    async fn create(&self, ending: &str) -> Result<(), BucketError> {
        self.repository.bucket.create(&format!("{}.{ending}", self.name), Bytes::from_static(b"\n")).await
    }

    async fn delete_up_to(&mut self, last: u64) {
        while self.deleted < last && self.repository.try_to_delete(&format!("{}.{}", self.name, self.deleted + 1)).await
        {
            self.deleted += 1;
        }
    }
}

/// The lock that an object belongs to.
fn name_of(object: &Listed) -> &str {
    object.key.split_once('.').map_or(&object.key, |(name, _)| name)
}
