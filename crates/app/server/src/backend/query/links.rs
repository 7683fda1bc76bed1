//! Short links in the bucket.

use std::time::Duration;

use api::{BackendError, MAX_LINK_BYTES};
use bucket::{Bucket, ErrorKind};
use stdx::{ByteSize, ErrorClass};
use tokio::sync::Mutex;

const FOLDER: &str = "links";
/// How long the bucket is retried while a person waits.
const DEADLINE: Duration = Duration::from_secs(5);
/// The limit for the links of all processes and tenants. Every client may add links, so a new link never displaces an old one.
const MAX_TOTAL: ByteSize = ByteSize::mib(16);
/// A shorter link counts as this size, which also limits the number of objects.
const MIN_COUNTED_BYTES: u64 = 1 << 10;

/// The short links of the cluster.
pub(crate) struct Links {
    bucket: Bucket,
    /// Held from counting the links until the new one is stored. So each process exceeds the limit by at most one link.
    adding: Mutex<()>,
}

impl Links {
    pub(crate) fn new(bucket: &Bucket) -> Self {
        Self { bucket: bucket.with_deadline(DEADLINE), adding: Mutex::new(()) }
    }

    pub(super) async fn save(&self, id: &str, target: &str) -> Result<(), BackendError> {
        if self.load(id).await?.is_some() {
            return Ok(());
        }
        let _adding = self.adding.lock().await;
        let stored = self.bucket.list(FOLDER).await.map_err(BackendError::of)?;
        let sizes = stored.iter().map(|link| link.size_bytes).chain([target.len() as u64]);
        if sizes.map(|size| size.max(MIN_COUNTED_BYTES)).sum::<u64>() > MAX_TOTAL.bytes() {
            let why = format!(
                "short links have reached their limit of {} in total: share the full URL, or ask an operator to delete \
                 old objects below {FOLDER}/ in the bucket",
                MAX_TOTAL.rounded()
            );
            return Err(BackendError::new(ErrorClass::Input, why));
        }
        match self.bucket.create(&key(id), target.to_owned().into()).await {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(BackendError::of(error)),
            _ => Ok(()),
        }
    }

    pub(super) async fn load(&self, id: &str) -> Result<Option<String>, BackendError> {
        match self.bucket.read(&key(id), MAX_LINK_BYTES as u64).await {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(BackendError::of(error)),
        }
    }
}

fn key(id: &str) -> String {
    format!("{FOLDER}/{id}")
}

#[cfg(test)]
mod tests {
    use bucket::BucketConfig;
    use stdx::{Classified, Clock, Rng};
    use telemetry::Registry;

    use super::*;

    #[tokio::test]
    async fn the_links_of_all_processes_share_one_limit() {
        let config = BucketConfig::new("memory://");
        let bucket = Bucket::open(config, Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap();
        let earlier = vec![b'a'; usize::try_from(MAX_TOTAL.bytes() - 2 * MIN_COUNTED_BYTES).unwrap()];
        bucket.create(&key("earlier"), earlier.into()).await.unwrap();
        let [first, second] = [Links::new(&bucket), Links::new(&bucket)];
        first.save("a", "query?a").await.unwrap();
        second.save("b", "query?b").await.unwrap();

        let refusal = first.save("c", "query?c").await.unwrap_err();
        assert_eq!(refusal.class(), ErrorClass::Input);
        assert!(refusal.to_string().contains("limit of 16.0 MiB"), "{refusal}");
        assert_eq!(first.load("c").await.unwrap(), None);
        second.save("a", "query?a").await.unwrap();
        assert_eq!(second.load("a").await.unwrap().as_deref(), Some("query?a"));

        bucket.delete(&key("b")).await.unwrap();
        first.save("c", "query?c").await.unwrap();
    }
}
