//! Adds the values of a backup or of a lost cluster to those that a cluster has.

use bytes::Bytes;
use join::Registry;

use crate::{Key, SharedState, Space, StateError, Version};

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
