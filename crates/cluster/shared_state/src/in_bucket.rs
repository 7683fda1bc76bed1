//! Values as objects in the bucket: the saved settings, and all shared state of releases below feature level 5.
//!
//! Objects are never overwritten, so a change creates the next version, and then deletes the older ones. Schedules have no
//! versions: their name is a hash of their content.

use std::collections::{BTreeMap, BTreeSet};

use bucket::{Bucket, BucketError, ErrorKind, OWNERS_FOLDER};
use bytes::Bytes;
use model::TenantId;

use crate::key::{Key, SETTINGS, Space};
use crate::state::{Entry, StateError, Version};
use crate::value::MAX_READ_BYTES;

/// How often a value is read while others replace it.
const ATTEMPTS: usize = 20;

/// The objects of a cluster.
pub(crate) struct InBucket {
    pub(crate) bucket: Bucket,
    pub(crate) cluster: u128,
    pub(crate) settings: SettingsFolder,
}

/// The prefix of the settings that clusters save in folders of their own.
const SETTINGS_FOLDER: &str = "settings";

/// Where settings are saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingsFolder {
    /// In the folders that all clusters of the bucket shared below feature level 6. They are only read.
    Common,
    /// In the folder of the cluster with this id.
    Of(u128),
}

impl SettingsFolder {
    /// The settings that a new cluster begins with: those of its predecessor. `None` if several clusters have used the bucket.
    pub(crate) async fn inherited(bucket: &Bucket, cluster: u128) -> Result<Option<Self>, BucketError> {
        // A copy of a bucket may lack the records of owners.
        let owners = [bucket.folders(OWNERS_FOLDER).await?, bucket.folders(SETTINGS_FOLDER).await?].concat();
        let others = owners.iter().filter_map(|name| u128::from_str_radix(name, 16).ok()).filter(|id| *id != cluster);
        Ok(match Vec::from_iter(others.collect::<BTreeSet<_>>())[..] {
            [] => Some(Self::Common),
            [other] => {
                let own = bucket.list(Self::Of(other).prefix().trim_end_matches('/')).await?;
                Some(if own.is_empty() { Self::Common } else { Self::Of(other) })
            }
            _ => None,
        })
    }

    /// Reads the settings that are saved there.
    ///
    /// # Errors
    /// If a request fails, or a value is too large.
    pub async fn read(self, bucket: &Bucket) -> Result<BTreeMap<Key, Bytes>, StateError> {
        Ok(self.read_entries(bucket).await?.into_iter().map(|(key, entry)| (key, entry.value)).collect())
    }

    pub(crate) async fn read_entries(self, bucket: &Bucket) -> Result<BTreeMap<Key, Entry>, StateError> {
        // The id names only the folders of other spaces.
        let objects = InBucket { bucket: bucket.clone(), cluster: 0, settings: self };
        let mut values = BTreeMap::new();
        for space in SETTINGS {
            for key in objects.list(space, None).await?.into_keys() {
                let entry = objects.get(&key).await?;
                values.extend(entry.map(|entry| (key, entry)));
            }
        }
        Ok(values)
    }

    fn prefix(self) -> String {
        match self {
            Self::Common => String::new(),
            Self::Of(cluster) => format!("{SETTINGS_FOLDER}/{cluster:032x}/"),
        }
    }
}

/// A version of a value.
pub(crate) struct Object {
    pub(crate) key: Key,
    pub(crate) version: u64,
    /// Its key in the bucket.
    pub(crate) path: String,
    pub(crate) size_bytes: u64,
}

impl InBucket {
    pub(crate) async fn get(&self, key: &Key) -> Result<Option<Entry>, StateError> {
        for _ in 0..ATTEMPTS {
            let Some(newest) = self.versions(key).await?.pop() else { return Ok(None) };
            let version = Version::InBucket(newest.version);
            if newest.size_bytes > MAX_READ_BYTES {
                return Err(StateError::Damaged(version, format!("{} in the bucket is too large", newest.path)));
            }
            match self.bucket.read(&newest.path, MAX_READ_BYTES).await {
                // A newer version has replaced it.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                read => return Ok(Some(Entry { version, value: read? })),
            }
        }
        Err(StateError::Unavailable(format!("other processes replace {key} all the time")))
    }

    /// The newest version of each value.
    pub(crate) async fn list(
        &self,
        space: Space,
        tenant: Option<&TenantId>,
    ) -> Result<BTreeMap<Key, Version>, BucketError> {
        let objects = self.objects(space, tenant.map_or("", TenantId::as_str)).await?;
        Ok(objects.into_iter().map(|object| (object.key, Version::InBucket(object.version))).collect())
    }

    /// The objects of a space below a path in its folder; those of one value with ascending versions.
    pub(crate) async fn objects(&self, space: Space, below: &str) -> Result<Vec<Object>, BucketError> {
        let Some(folder) = self.folder(space) else { return Ok(Vec::new()) };
        let listed = self.bucket.list(format!("{folder}/{below}").trim_end_matches('/')).await?;
        let objects = listed.into_iter().filter_map(|object| {
            let (tenant, rest) = object.key.strip_prefix(&folder)?.strip_prefix('/')?.split_once('/')?;
            let (name, version) = match separator(space) {
                Some(separator) => rest.rsplit_once(separator)?,
                None => (rest, "1"),
            };
            let key = Key { space, tenant: TenantId::new(tenant)?, name: name.to_owned() };
            Some(Object { key, version: version.parse().ok()?, size_bytes: object.size_bytes, path: object.key })
        });
        Ok(objects.collect())
    }

    /// The key of a version in the bucket; `None` if the bucket has nothing of this space.
    pub(crate) fn path(&self, Key { space, tenant, name }: &Key, version: u64) -> Option<String> {
        let version = separator(*space).map_or_else(String::new, |separator| format!("{separator}{version:020}"));
        Some(format!("{}/{tenant}/{name}{version}", self.folder(*space)?))
    }

    async fn versions(&self, key: &Key) -> Result<Vec<Object>, BucketError> {
        let own = format!("{}/{}", key.tenant, key.name);
        let has_folder = separator(key.space) == Some('/');
        let folder = own.rsplit_once('/').filter(|_| !has_folder).map_or(&*own, |(parent, _)| parent);
        let mut objects = self.objects(key.space, folder).await?;
        objects.retain(|object| object.key == *key);
        Ok(objects)
    }

    fn folder(&self, space: Space) -> Option<String> {
        let of_cluster = |folder| Some(format!("{folder}/{:032x}", self.cluster));
        match space {
            Space::BatchJobs => of_cluster("pushed"),
            Space::RemoteWrite => of_cluster("remote-write"),
            Space::RingRules => of_cluster("ring-rules"),
            Space::Schedules => Some(self.settings.prefix() + "silence-schedules"),
            Space::TenantSettings => Some(self.settings.prefix() + "tenant-settings"),
            Space::RuleGroups => Some(self.settings.prefix() + "rule-groups"),
            Space::EdgeClusters => Some(self.settings.prefix() + "edge-clusters"),
            Space::Alerts | Space::MetricUsage | Space::Events => None,
        }
    }
}

/// What stands between the name and the version of an object; `None` if it has no version.
fn separator(space: Space) -> Option<char> {
    match space {
        Space::BatchJobs | Space::RingRules | Space::TenantSettings | Space::RuleGroups | Space::EdgeClusters => {
            Some('/')
        }
        Space::RemoteWrite => Some('-'),
        Space::Schedules | Space::Alerts | Space::MetricUsage | Space::Events => None,
    }
}
