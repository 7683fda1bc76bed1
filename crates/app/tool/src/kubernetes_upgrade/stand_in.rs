//! Changes to the chart's S3 server: the move to a real bucket, and the change to a generated key.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bucket::{Bucket, BucketError, ErrorKind, Listed, Usability};
use ctl::BucketSettings;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use stdx::{Clock, Rng, error_chain};

use super::StatefulSet;
use crate::kubernetes_certificates::Secrets;
use crate::kubernetes_passwords::{StoreKey, accept_both_keys, store_key};

/// How many objects are in memory at a time.
const CONCURRENCY: usize = 4;
/// Larger objects are the files of blocks, whose keys have a hash of their contents. They are read in parts of this size.
const PART_BYTES: u64 = 8 << 20;
/// How long the restart of the stand-in may take, and how often that is checked.
const RESTART_LIMIT: Duration = Duration::from_secs(600);
const POLL_PAUSE: Duration = Duration::from_secs(2);

/// Copies all objects, and leaves the stand-in read-only.
///
/// Ingesters use the stand-in until they are replaced. Since it refuses their blocks, they keep them for the new bucket.
pub(super) async fn move_to(bucket: &Bucket, store: &StatefulSet, secrets: &Secrets, clock: &Clock) -> Result<()> {
    let probe = bucket.probe(&probe_name()).await;
    if !probe.is_usable() {
        bail!("objectStorage.url {}: {}", bucket.url(), probe.message);
    }
    let key = match key_in_spec(store) {
        Some(key) => key,
        None => store_key(secrets).await?,
    };
    let stand_in = open(store, &key)?;
    let what = || format!("copy the objects of {}", store.name);
    let copied = copy(&stand_in, bucket, &BTreeSet::new()).await.with_context(what)?;
    set_read_only(store, true).await?;
    let rest = match clock.timeout(RESTART_LIMIT, becomes_read_only(&stand_in, clock)).await {
        Some(()) => copy(&stand_in, bucket, &copied).await.map(drop).with_context(what),
        None => Err(anyhow!("{} has not restarted as a read-only server", store.name)),
    };
    if let Err(why) = &rest {
        set_read_only(store, false)
            .await
            .map_err(|error| anyhow!("{}; {}", error_chain(why.as_ref()), error_chain(error.as_ref())))?;
    }
    rest
}

/// Sets whether the stand-in refuses writes. A change restarts it.
pub(super) async fn set_read_only(store: &StatefulSet, is_read_only: bool) -> Result<()> {
    let (key, value) = if is_read_only { ("value", "true") } else { ("$patch", "delete") };
    let container = json!({"name": "store", "env": [{"name": "VGW_READ_ONLY", key: value}]});
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    change(store, &patch).await
}

/// Makes a stand-in that has its key in its spec accept the generated key as well, before the first pod uses that key.
pub(super) async fn accept_generated_key(store: &StatefulSet, secrets: &Secrets) -> Result<()> {
    let Some(former) = key_in_spec(store) else { return Ok(()) };
    change(store, &accept_both_keys(secrets, &former).await?).await
}

async fn change(store: &StatefulSet, patch: &Value) -> Result<()> {
    let patched = store.requests.patch(&store.path, patch).await;
    patched.with_context(|| format!("change StatefulSet {}", store.name))
}

/// The key of a stand-in that chart 0.6.0 or an earlier one has made. Later charts refer to a Secret.
fn key_in_spec(store: &StatefulSet) -> Option<StoreKey> {
    let variable = |name: &str| {
        let mut all = store.spec["template"]["spec"]["containers"][0]["env"].as_array()?.iter();
        all.find(|variable| variable["name"] == name)?["value"].as_str().map(str::to_owned)
    };
    Some(StoreKey { id: variable("ROOT_ACCESS_KEY")?, secret: variable("ROOT_SECRET_KEY")? })
}

/// Opens the bucket of the chart's `store.yaml`. The settings override the environment, which is meant for the new bucket.
fn open(store: &StatefulSet, key: &StoreKey) -> Result<Bucket> {
    let endpoint = format!("http://{}.{}.svc:9000", store.name, store.namespace);
    let settings = [
        ("aws_endpoint", endpoint.as_str()),
        ("aws_endpoint_url_s3", endpoint.as_str()),
        ("aws_region", "us-east-1"),
        ("aws_virtual_hosted_style_request", "false"),
        ("aws_access_key_id", key.id.as_str()),
        ("aws_secret_access_key", key.secret.as_str()),
    ];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    ctl::open("s3://ringwood", &BucketSettings { settings })
}

async fn becomes_read_only(stand_in: &Bucket, clock: &Clock) {
    while stand_in.probe(&probe_name()).await.usability != Usability::Unusable {
        clock.sleep(POLL_PAUSE).await;
    }
}

fn probe_name() -> String {
    format!("upgrade-{}", Rng::from_entropy().u64())
}

/// Copies the objects that are not `copied` yet, and deletes the copies of those that are gone. Returns all keys.
async fn copy(from: &Bucket, to: &Bucket, copied: &BTreeSet<String>) -> Result<BTreeSet<String>, BucketError> {
    let mut listed = from.list("").await?;
    listed.retain(|object| !object.key.starts_with("probe-") || object.key.contains('/'));
    // These change while the cluster runs, and an outdated copy would make it read-only. It writes them again.
    listed.retain(|object| !object.key.starts_with(&format!("{}/", bucket::OWNERS_FOLDER)));
    let keys: BTreeSet<String> = listed.iter().map(|object| object.key.clone()).collect();
    listed.retain(|object| !copied.contains(&object.key));
    let bytes: u64 = listed.iter().map(|object| object.size_bytes).sum();
    println!("copying {} objects with {bytes} bytes to {}", listed.len(), to.url());
    stream::iter(&listed).map(Ok).try_for_each_concurrent(CONCURRENCY, |object| copy_object(from, to, object)).await?;
    for key in copied.difference(&keys) {
        to.delete(key).await?;
    }
    Ok(keys)
}

async fn copy_object(from: &Bucket, to: &Bucket, object: &Listed) -> Result<(), BucketError> {
    let key = object.key.as_str();
    let size = object.size_bytes;
    // An interrupted upgrade may have copied it.
    if size > PART_BYTES && to.size(key).await.is_ok_and(|found| found == size) {
        return Ok(());
    }
    let mut parts = Vec::new();
    for start in (0..size).step_by(PART_BYTES as usize) {
        match from.read_range(key, start..size.min(start + PART_BYTES)).await {
            // Retention has deleted it since it was listed.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            part => parts.push(part?),
        }
    }
    if size > PART_BYTES { to.upload(key, &parts).await } else { to.create(key, parts.pop().unwrap_or_default()).await }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[tokio::test]
    async fn a_second_pass_follows_changes_and_nothing_is_overwritten() {
        let [from, to] = [(); 2].map(|()| ctl::open("memory://", &BucketSettings { settings: Vec::new() }).unwrap());
        let large: Bytes = "abc".repeat(PART_BYTES as usize / 2).into();
        from.create("a/large", large.clone()).await.unwrap();
        from.create("a/old", "old".into()).await.unwrap();
        to.create("foreign", "one".into()).await.unwrap();
        let copied = copy(&from, &to, &BTreeSet::new()).await.unwrap();

        from.delete("a/old").await.unwrap();
        from.create("a/empty", Bytes::new()).await.unwrap();
        let copied = copy(&from, &to, &copied).await.unwrap();
        let keys: Vec<_> = to.list("").await.unwrap().into_iter().map(|object| object.key).collect();
        assert_eq!(keys, ["a/empty", "a/large", "foreign"]);
        assert!(to.read("a/large", 2 * PART_BYTES).await.unwrap() == large);

        from.create("foreign", "two".into()).await.unwrap();
        assert_eq!(copy(&from, &to, &copied).await.unwrap_err().kind(), ErrorKind::AlreadyExists);
    }
}
