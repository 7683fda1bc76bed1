//! Adds the values of a backup, of a lost cluster or of a later state to those that a cluster has.

use std::collections::BTreeMap;

use bucket::Bucket;
use bytes::Bytes;
use join::Registry;

use crate::key::SETTINGS;
use crate::{Entry, Key, Listing, SettingsFolder, SharedState, Space, StateError, Version};

/// The value of a key after `saved` is restored; `None` if it does not change.
///
/// A present value stays. One value has all edge clusters, so it gets those that it lacks.
///
/// # Errors
/// [`StateError::Refused`] if a list of edge clusters is damaged.
pub fn restored(key: &Key, saved: &Bytes, present: Option<&Bytes>) -> Result<Option<Bytes>, StateError> {
    let Some(present) = present else { return Ok(Some(saved.clone())) };
    if key.space != Space::EdgeClusters {
        return Ok(None);
    }
    let decode = |value: &Bytes| Registry::decode(value).map_err(|error| StateError::Refused(error.to_string()));
    let before = decode(present)?;
    let mut registry = before.clone();
    registry.add_missing(decode(saved)?);
    Ok((registry != before).then(|| Bytes::from(registry.encode())))
}

impl SharedState {
    /// The changes that give a restored state the settings that a later state of its cluster has saved; `None` deletes a value.
    /// Both states had the values up to `common_version`. Those that were changed here since are treated as in [`restored`].
    ///
    /// # Errors
    /// See [`StateError`].
    pub async fn changes_to_later(
        &self,
        folder: SettingsFolder,
        bucket: &Bucket,
        common_version: u64,
    ) -> Result<BTreeMap<Key, Option<Bytes>>, StateError> {
        let saved = folder.read_entries(bucket).await?;
        let mut keys: Vec<Key> = saved.keys().cloned().collect();
        for space in SETTINGS {
            let mut listing = Listing::default();
            self.list(space, None, &mut listing).await?;
            keys.extend(listing.versions.into_keys().filter(|key| !saved.contains_key(key)));
        }
        let mut changes = BTreeMap::new();
        for key in keys {
            // The later state has not changed it. The objects of schedules have no versions.
            let is_unchanged = |it: &Entry| matches!(it.version, Version::InBucket(at) if at <= common_version);
            if key.space != Space::Schedules && saved.get(&key).is_some_and(is_unchanged) {
                continue;
            }
            let present = self.get(&key).await?;
            let is_common = present
                .as_ref()
                .is_none_or(|it| matches!(it.version, Version::Replicated { number, .. } if number <= common_version));
            let present = present.map(|entry| entry.value);
            let wanted = match saved.get(&key).map(|entry| &entry.value) {
                later if is_common => later.cloned(),
                Some(later) => restored(&key, later, present.as_ref())?.or_else(|| present.clone()),
                None => continue,
            };
            if wanted != present {
                changes.insert(key, wanted);
            }
        }
        Ok(changes)
    }

    /// Adds what the cluster lacks of a saved value: see [`restored`].
    ///
    /// # Errors
    /// See [`StateError`]. After a conflict, the change is repeated.
    pub async fn restore(&self, key: &Key, saved: &Bytes) -> Result<(), StateError> {
        loop {
            let present = self.get(key).await?;
            let Some(value) = restored(key, saved, present.as_ref().map(|entry| &entry.value))? else { return Ok(()) };
            let version = present.map_or(Version::Absent, |entry| entry.version);
            match self.swap(key, version, Some(value)).await {
                Err(StateError::Conflict) => {}
                swapped => return swapped.map(drop),
            }
        }
    }
}
