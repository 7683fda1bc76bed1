//! Probes the capabilities of a store.

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutMode};
use stdx::Classified;

use crate::keys::{BLOCKS, RETENTION_FOLDER};
use crate::{Bucket, BucketError, ErrorKind, Operation};

/// The first contents of the probe object.
const FIRST: Bytes =
    Bytes::from_static(b"Ringwood probes the capabilities of this bucket: this object can be deleted.\n");
/// Contents for the attempt to overwrite it, which a store with conditional writes must reject.
const SECOND: Bytes =
    Bytes::from_static(b"Ringwood probes whether this bucket overwrites objects: this object can be deleted.\n");

/// How the message begins if blocks can be stored.
const USABLE: &str = "blocks can be written";

/// Whether a store can be used for blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usability {
    /// The store supports everything that is needed.
    Good,
    /// Blocks can be stored, but another feature is missing.
    Limited,
    /// Blocks can't be stored with this configuration.
    Unusable,
    /// The store is unreachable or overloaded.
    Unavailable,
}

/// The result of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketProbe {
    /// Whether the store can be used.
    pub usability: Usability,
    /// A message for operators, with the errors of the store.
    pub message: String,
}

impl BucketProbe {
    /// Whether blocks can be stored.
    pub fn is_usable(&self) -> bool {
        matches!(self.usability, Usability::Good | Usability::Limited)
    }

    fn new(usability: Usability, message: impl Into<String>) -> Self {
        Self { usability, message: message.into() }
    }

    fn failed(what: &str, error: &BucketError) -> Self {
        let usability = if error.is_retryable() { Usability::Unavailable } else { Usability::Unusable };
        Self::new(usability, format!("{what}: {error}"))
    }
}

/// What a store lacks although blocks can be stored: each item continues the sentence "the store …".
type Lacks = Vec<String>;

impl Bucket {
    /// Sends each kind of request that shipping, queries and retention need. From then on, the bucket uses conditional writes
    /// only if the store supports them.
    ///
    /// `name` is part of the keys of its objects, and must be unique for each process.
    pub async fn probe(&self, name: &str) -> BucketProbe {
        let key = format!("probe-{name}");
        if let Err(error) = self.create(&key, FIRST).await {
            return BucketProbe::failed("blocks can't be written", &error);
        }
        let mut lacks = Lacks::new();
        let probed = async {
            self.probe_object(&key).await?;
            self.probe_missing(&key).await?;
            self.probe_listing(&key, &mut lacks).await?;
            self.probe_parts(&key, &mut lacks).await
        };
        let probed = probed.await;
        let deleted = note(self.delete(&key).await, "does not delete objects, so that old blocks stay", &mut lacks);
        if let Err(failed) = probed.and(deleted) {
            return failed;
        }
        let usability = if lacks.is_empty() { Usability::Good } else { Usability::Limited };
        lacks.extend(self.core.unconditional.get().map(|why| {
            format!(
                "has no conditional writes (If-None-Match: *), so that the catalog alone decides which upload is a block: {why}"
            )
        }));
        let message = match lacks.is_empty() {
            true => format!("{USABLE}, read and deleted"),
            false => format!("{USABLE} and read; the store {}", lacks.join("; it ")),
        };
        BucketProbe::new(usability, message)
    }

    /// Tries to create the object again with other contents, and reads it: whole, and a range.
    async fn probe_object(&self, key: &str) -> Result<(), BucketProbe> {
        let mut expected = FIRST;
        if self.core.unconditional.get().is_none() {
            match self.put(Operation::Create, key, &[SECOND], PutMode::Create).await {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(BucketProbe::failed("an existing object can't be checked", &error)),
                Ok(()) => {
                    // A write may have found that already.
                    let _ = self.core.unconditional.set("it overwrites the object".to_owned());
                    expected = SECOND;
                }
            }
        }
        let unreadable = |error| BucketProbe::failed("blocks can't be read", &error);
        let whole = self.read(key, SECOND.len() as u64).await.map_err(unreadable)?;
        let range = self.read_range(key, 1..9).await.map_err(unreadable)?;
        if whole != expected || range != expected[1..9] {
            let message = "an object does not have the contents that were written last";
            return Err(BucketProbe::new(Usability::Unusable, message));
        }
        Ok(())
    }

    /// Each upload begins by asking for objects that do not exist.
    async fn probe_missing(&self, key: &str) -> Result<(), BucketProbe> {
        let missing = format!("{BLOCKS}/{key}/missing");
        for answer in [self.read(&missing, 0).await.map(drop), self.size(&missing).await.map(drop)] {
            match answer {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => {
                    let what = "blocks can't be uploaded, because the store does not report an object as missing \
                                (S3 needs the permission s3:ListBucket for that)";
                    return Err(BucketProbe::failed(what, &error));
                }
                Ok(()) => {
                    return Err(BucketProbe::new(
                        Usability::Unusable,
                        "the store has an object that was never written",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Lists empty folders below those of retention, which may have millions of objects.
    async fn probe_listing(&self, key: &str, lacks: &mut Lacks) -> Result<(), BucketProbe> {
        let listed = async {
            self.list(&format!("{BLOCKS}/{key}")).await?;
            self.list(&format!("{RETENTION_FOLDER}/{key}")).await.map(drop)
        };
        note(listed.await, "does not list objects, so that retention and recovery fail", lacks)
    }

    /// Uploads an object in parts, and aborts another upload.
    async fn probe_parts(&self, key: &str, lacks: &mut Lacks) -> Result<(), BucketProbe> {
        let key = format!("{key}-parts");
        let uploaded = self.upload_parts(&key, &[FIRST], FIRST.len() as u64).await;
        if uploaded.is_err() {
            return note(uploaded, "refuses multipart uploads, so that large blocks stay on the ingesters", lacks);
        }
        // The deletion of the first object shows whether the store deletes.
        drop(self.delete(&key).await);
        let abort = |path: Path, _| async move { Ok(self.store.put_multipart(&path).await?.abort().await?) };
        let aborted = self.run(Operation::Upload, &key, self.timeouts(), abort).await;
        note(aborted, "does not abort multipart uploads, so that the parts of failed ones stay", lacks)
    }
}

/// Notes what a store lacks if it has refused a request. An outage says nothing about that, and ends the probe.
fn note(outcome: Result<(), BucketError>, lack: &str, lacks: &mut Lacks) -> Result<(), BucketProbe> {
    match outcome {
        Ok(()) => {}
        Err(error) if error.is_retryable() => {
            return Err(BucketProbe::failed("the store does not answer", &error));
        }
        Err(error) => lacks.push(format!("{lack}: {error}")),
    }
    Ok(())
}
