//! The rule groups that users store through the API, as shared state. See `docs/formats/rule-groups.md`.

mod error;
mod follow;
mod group;
mod owner;

use std::collections::{BTreeMap, BTreeSet};

use model::TenantId;
use re2::Allowance;
use rules::{Defaults, SingleGroup};
use shared_state::{Key, Listing, SharedState, Space, StateError, Version};
use simd::xxhash::xxh3_128;
use stdx::CpuPool;

use self::error::MAX_NAME_BYTES;
pub use self::error::{InvalidGroup, NotEvaluated, StoreError};
pub use self::follow::{StoredGroups, StoredOfTenant};
pub use self::group::StoredGroup;
use self::group::read;
pub use self::owner::{Rights, RuleUser};
use super::limits::Limits;

/// How often a change is tried while others change the same group.
const ATTEMPTS: usize = 10;

/// The stored groups of one tenant, as one user sees them.
pub struct RuleStore {
    /// Has the groups.
    pub state: SharedState,
    /// Parses and writes YAML.
    pub cpu: CpuPool,
    /// The tenant.
    pub tenant: TenantId,
    /// The user.
    pub user: RuleUser,
}

impl RuleStore {
    /// The groups of one namespace or of all, as YAML, followed by those `of_files` whose names are not taken.
    ///
    /// # Errors
    /// [`StoreError::Damaged`], [`StoreError::State`].
    pub async fn list(
        &self,
        namespace: Option<&str>,
        of_files: Vec<(String, SingleGroup)>,
    ) -> Result<String, StoreError> {
        let mut groups = self.visible(namespace).await?;
        let write = move || {
            groups.sort_by(|a, b| a.name.cmp(&b.name));
            let mut namespaces: BTreeMap<String, Vec<SingleGroup>> = BTreeMap::new();
            for StoredGroup { namespace, name, yaml, .. } in groups {
                let damaged = |source| StoreError::Damaged { namespace: namespace.clone(), name, source };
                let group = SingleGroup::from_yaml(&yaml).map_err(damaged)?;
                namespaces.entry(namespace).or_default().push(group);
            }
            for (file, group) in of_files {
                let groups = namespaces.entry(file).or_default();
                if groups.iter().all(|other| other.spec.name != group.spec.name) {
                    groups.push(group);
                }
            }
            Ok(SingleGroup::all_to_yaml(&namespaces))
        };
        self.cpu.run(write).await
    }

    /// One group as YAML.
    ///
    /// # Errors
    /// [`StoreError::NotFound`], [`StoreError::State`].
    pub async fn get(&self, namespace: &str, name: &str) -> Result<String, StoreError> {
        let (_, group) = self.read(&self.key(name_of(namespace, name))).await?;
        group.filter(|group| self.user.sees(group)).map(|group| group.yaml).ok_or(StoreError::NotFound)
    }

    /// Adds or replaces the group in a document, and returns its name. A group keeps its matchers, and a user with exactly
    /// these becomes its owner. `in_files` are the names that groups of files have in this namespace.
    ///
    /// # Errors
    /// See [`StoreError`].
    pub async fn put(
        &self,
        namespace: &str,
        document: Vec<u8>,
        defaults: Defaults,
        limits: Limits,
        in_files: &[&str],
    ) -> Result<String, StoreError> {
        check_name("namespace", namespace)?;
        let (name, yaml) = self.cpu.run(move || check(&document, &defaults, &limits)).await?;
        if in_files.contains(&name.as_str()) {
            return Err(InvalidGroup::ReadOnly(name).into());
        }
        let key = self.key(name_of(namespace, &name));
        let mut group =
            StoredGroup { namespace: namespace.to_owned(), name, matchers: String::new(), yaml, owner: None };
        let mut replaced = None;
        for _ in 0..ATTEMPTS {
            let (version, former) = self.read(&key).await?;
            group.matchers = self.user.matchers.to_string();
            group.owner = self.user.as_owner();
            match &former {
                Some(former) if !self.user.sees(former) => return Err(StoreError::Taken),
                Some(former) => self.user.continue_as(former, &mut group),
                None => {}
            }
            if let Some(owner) = group.removed_owner() {
                return Err(InvalidGroup::RemovedOwner(owner.to_owned()).into());
            }
            // If another request has replaced the group since the last attempt, this one counts as the earlier of the two.
            let is_overtaken = replaced.is_some() && former.is_some() && former != replaced;
            if is_overtaken || former.as_ref() == Some(&group) {
                return Ok(group.name);
            }
            replaced = former;
            if version == Version::Absent && limits.max_groups > 0 {
                self.check_room(&key, &group, &limits).await?;
            }
            let swapped = self.state.swap(&key, version, Some(group.encode().into())).await.map(drop);
            if swapped != Err(StateError::Conflict) {
                return Ok(swapped.map(|()| group.name)?);
            }
        }
        Err(StateError::Conflict.into())
    }

    /// Deletes a group.
    ///
    /// # Errors
    /// [`StoreError::NotFound`], [`StoreError::State`].
    pub async fn delete(&self, namespace: &str, name: &str) -> Result<(), StoreError> {
        self.delete_key(&self.key(name_of(namespace, name))).await
    }

    /// Deletes the groups of a namespace that the user sees.
    ///
    /// # Errors
    /// [`StoreError::NotFound`], [`StoreError::State`]. Some of the groups may be deleted then.
    pub async fn delete_namespace(&self, namespace: &str) -> Result<(), StoreError> {
        let mut outcome = Err(StoreError::NotFound);
        for name in self.names(Some(namespace)).await? {
            match self.delete_key(&self.key(name)).await {
                Ok(()) => outcome = Ok(()),
                Err(StoreError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
        outcome
    }

    /// How many stored groups of the tenant are not among these, which are given by namespace and name. Groups without rules do
    /// not count: the status of a ruler leaves them out.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn count_others(&self, known: &[(&str, &str)]) -> Result<usize, StateError> {
        let known: BTreeSet<String> = known.iter().map(|(namespace, name)| name_of(namespace, name)).collect();
        let others = self.names(None).await?.into_iter().filter(|name| !known.contains(name)).collect();
        let found = self.state.get_many(Space::RuleGroups, &self.tenant, others).await?.entries;
        let is_empty = |value: &[u8]| {
            let group = StoredGroup::decode(value).ok().and_then(|it| SingleGroup::from_yaml(&it.yaml).ok());
            group.is_some_and(|group| group.spec.rules.is_empty())
        };
        let has_none = found.is_empty();
        let count = move || found.values().filter(|entry| !is_empty(&entry.value)).count();
        Ok(self.cpu.run_unless(has_none, count).await)
    }

    /// Refuses a new group if the tenant has too many. Concurrent requests may all pass; rulers then leave out the last groups.
    /// A group is never removed again because of that, since another request may have been told that it is stored.
    async fn check_room(&self, key: &Key, group: &StoredGroup, limits: &Limits) -> Result<(), StoreError> {
        let others = self.names(None).await?.iter().filter(|name| **name != key.name).count();
        let refused = |why| StoreError::Invalid(InvalidGroup::Limit(group.name.clone(), why));
        limits.check_groups(others + 1).map_err(refused)
    }

    async fn delete_key(&self, key: &Key) -> Result<(), StoreError> {
        for _ in 0..ATTEMPTS {
            let (version, group) = self.read(key).await?;
            let is_visible = group.map_or(self.user.matchers.is_empty(), |group| self.user.sees(&group));
            if version == Version::Absent || !is_visible {
                return Err(StoreError::NotFound);
            }
            match self.state.swap(key, version, None).await {
                Err(StateError::Conflict) => {}
                swapped => return Ok(swapped.map(drop)?),
            }
        }
        Err(StateError::Conflict.into())
    }

    /// A damaged group has a version, but no content. Rulers report it.
    async fn read(&self, key: &Key) -> Result<(Version, Option<StoredGroup>), StateError> {
        match self.state.get(key).await {
            Ok(Some(entry)) => Ok((entry.version, StoredGroup::decode(&entry.value).ok())),
            Ok(None) => Ok((Version::Absent, None)),
            Err(StateError::Damaged(version, _)) => Ok((version, None)),
            Err(error) => Err(error),
        }
    }

    /// Without damaged groups, which rulers report.
    async fn visible(&self, namespace: Option<&str>) -> Result<Vec<StoredGroup>, StateError> {
        let found = self.state.get_many(Space::RuleGroups, &self.tenant, self.names(namespace).await?).await?;
        let groups = found.entries.values().filter_map(|entry| StoredGroup::decode(&entry.value).ok());
        Ok(groups.filter(|group| self.user.sees(group)).collect())
    }

    async fn names(&self, namespace: Option<&str>) -> Result<Vec<String>, StateError> {
        let mut listing = Listing::default();
        let prefix = namespace.map_or_else(String::new, hash_of);
        self.state.list(Space::RuleGroups, Some(&self.tenant), &mut listing).await?;
        Ok(listing.versions.into_keys().map(|key| key.name).filter(|name| name.starts_with(&prefix)).collect())
    }

    fn key(&self, name: String) -> Key {
        Key { space: Space::RuleGroups, tenant: self.tenant.clone(), name }
    }
}

/// The name and the YAML of a valid group.
fn check(document: &[u8], defaults: &Defaults, limits: &Limits) -> Result<(String, String), InvalidGroup> {
    let group = read(document, defaults)?;
    let spec = &group.spec;
    check_name("group", &spec.name)?;
    let refused = |why| InvalidGroup::Limit(spec.name.clone(), why);
    limits.check_rules(spec.rules.len()).map_err(refused)?;
    if !spec.interval.is_zero() {
        limits.check_interval(spec.interval).map_err(refused)?;
    }
    group.prepare("", defaults, &mut Allowance::default()).map_err(|mistake| InvalidGroup::Mistakes(vec![mistake]))?;
    Ok((spec.name.clone(), group.to_yaml()))
}

fn check_name(what: &'static str, name: &str) -> Result<(), InvalidGroup> {
    if name.len() > MAX_NAME_BYTES {
        return Err(InvalidGroup::LongName(what, name.len()));
    }
    // Clients remove such segments from paths, so the group could not be deleted.
    if matches!(name, "." | "..") {
        return Err(InvalidGroup::ReservedName(what, name.to_owned()));
    }
    Ok(())
}

fn name_of(namespace: &str, name: &str) -> String {
    format!("{}-{}", hash_of(namespace), hash_of(name))
}

fn hash_of(text: &str) -> String {
    format!("{:032x}", xxh3_128(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_regular_expressions_count_together() {
        let zero = std::time::Duration::ZERO;
        let defaults = Defaults {
            interval: zero,
            query_offset: zero,
            syntax: promql::ParseOptions::default(),
            names: model::NameScheme::Utf8,
        };
        let yaml = |rules| format!("name: g\nrules:\n{}", "- {record: r, expr: 'x{a=~`\\pL{1,100}`}'}\n".repeat(rules));
        let [small, large] = [1, 12].map(|rules| check(yaml(rules).as_bytes(), &defaults, &Limits::default()));
        assert!(large.unwrap_err().to_string().contains("with the rules before it"));
        let (name, yaml) = small.unwrap();
        let group = StoredGroup { namespace: String::new(), name, matchers: String::new(), yaml, owner: None };
        let mut regexes = Allowance::default();
        assert!((0..12).any(|_| group.prepare(&defaults, &mut regexes).is_err()));
    }

    #[test]
    fn the_format_is_stable() {
        let golden = r#"{"namespace":"shop","name":"g","matchers":"{team=\"a\"}","yaml":"name: g\nrules: []\n"}"#;
        assert_eq!(StoredGroup::decode(golden.as_bytes()).unwrap().encode(), golden);
        assert!(StoredGroup::decode(golden.replacen('{', r#"{"later":1,"#, 1).as_bytes()).is_err());
        assert_eq!(name_of("", ""), "99aa06d3014798d86001c324468d497f-99aa06d3014798d86001c324468d497f");
    }
}
