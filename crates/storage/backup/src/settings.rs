//! What users have set, apart from samples and their lifecycle.

use std::collections::{BTreeMap, BTreeSet};

use bucket::ErrorKind;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use model::TenantId;
use shared_state::{Key, Listing, Space, restored};

use crate::{BackupError, Env};

/// The folder of short links in the cluster's bucket.
const LINKS_FOLDER: &str = "links";
/// More than any link has.
const LINK_LIMIT_BYTES: u64 = 1 << 20;
/// How many values or links are read or written at once.
const CONCURRENCY: usize = 16;

/// Settings of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Schedules of silences, groups of batch jobs, settings and rule groups of tenants, and edge clusters, as the shared state has them.
    pub values: BTreeMap<Key, Bytes>,
    /// Short links by their ids.
    pub links: BTreeMap<String, Bytes>,
}

impl Settings {
    /// The spaces of the shared state that a backup has. The others describe the progress of one cluster's processes.
    pub const SPACES: [Space; 5] =
        [Space::Schedules, Space::BatchJobs, Space::TenantSettings, Space::RuleGroups, Space::EdgeClusters];

    /// The number of values in a space.
    pub fn count(&self, space: Space) -> usize {
        self.values.keys().filter(|key| key.space == space).count()
    }

    /// The settings of a cluster. Those that are deleted meanwhile are left out.
    pub(crate) async fn read(env: &Env) -> Result<Self, BackupError> {
        let shared = env.shared_state();
        let value = async |key: Key| shared.get(&key).await.map(|entry| entry.map(|entry| (key, entry.value)));
        let values: Vec<_> = stream::iter(keys(env).await?).map(value).buffered(CONCURRENCY).try_collect().await?;
        let link = async |id: String| match env.bucket.read(&link_key(&id), LINK_LIMIT_BYTES).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(|target| Some((id, target))),
        };
        let links: Vec<_> = stream::iter(link_ids(env).await?).map(link).buffered(CONCURRENCY).try_collect().await?;
        Ok(Self { values: values.into_iter().flatten().collect(), links: links.into_iter().flatten().collect() })
    }

    /// Those that belong to some tenants alone; all if no tenant is named. One value has the settings of all tenants.
    pub(crate) fn of_tenants(&self, tenants: &BTreeSet<TenantId>) -> Self {
        let mut wanted = self.clone();
        if !tenants.is_empty() {
            wanted.values.retain(|key, _| {
                !matches!(key.space, Space::TenantSettings | Space::EdgeClusters) && tenants.contains(&key.tenant)
            });
            wanted.links.clear();
        }
        wanted
    }

    /// Those that a cluster does not have, or has only in part.
    pub(crate) fn missing_in(&self, present: &Self) -> Result<Self, BackupError> {
        let mut missing = self.clone();
        for (key, value) in &self.values {
            if restored(key, value, present.values.get(key))?.is_none() {
                missing.values.remove(key);
            }
        }
        missing.links.retain(|id, _| !present.links.contains_key(id));
        Ok(missing)
    }

    /// The values in whose place a cluster has others. Those of batch jobs are left out, because each push changes them,
    /// and edge clusters, because they are merged.
    pub(crate) fn differing_in(&self, present: &Self) -> Self {
        let mut values = self.values.clone();
        values.retain(|key, value| {
            !matches!(key.space, Space::BatchJobs | Space::EdgeClusters)
                && present.values.get(key).is_some_and(|it| it != value)
        });
        Self { values, links: BTreeMap::new() }
    }

    /// Adds them to a cluster. What that has already is kept.
    pub(crate) async fn write(&self, env: &Env) -> Result<(), BackupError> {
        let shared = env.shared_state();
        let value = async |(key, value): (&Key, &Bytes)| shared.restore(key, value).await;
        stream::iter(&self.values).map(value).buffered(CONCURRENCY).try_collect::<()>().await?;
        let link = async |(id, target): (&String, &Bytes)| match env.bucket.create(&link_key(id), target.clone()).await
        {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            created => created,
        };
        Ok(stream::iter(&self.links).map(link).buffered(CONCURRENCY).try_collect::<()>().await?)
    }
}

async fn keys(env: &Env) -> Result<Vec<Key>, BackupError> {
    let mut keys = Vec::new();
    for space in Settings::SPACES {
        let mut listing = Listing::default();
        env.shared_state().list(space, None, &mut listing).await?;
        keys.extend(listing.versions.into_keys());
    }
    Ok(keys)
}

async fn link_ids(env: &Env) -> Result<Vec<String>, BackupError> {
    let listed = env.bucket.list(LINKS_FOLDER).await?;
    Ok(listed.iter().filter_map(|object| Some(object.key.split_once('/')?.1.to_owned())).collect())
}

fn link_key(id: &str) -> String {
    format!("{LINKS_FOLDER}/{id}")
}
