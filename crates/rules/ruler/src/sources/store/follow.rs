//! A ruler's copy of the stored groups of all tenants.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TenantId;
use shared_state::{Key, Listing, SharedState, Space, StateError, Version};

use super::group::StoredGroup;
use super::owner::Rights;

/// The values of a tenant by their names; an error if one is damaged.
type Values = BTreeMap<String, (Version, Result<Arc<StoredGroup>, Damage>)>;

/// Why a stored group can't be read.
#[derive(Debug, thiserror::Error)]
enum Damage {
    #[error("stored rule groups: {0}")]
    Value(#[source] StateError),
    #[error("the stored rule group {name} is damaged: {source}")]
    Json { name: String, source: serde_json::Error },
}

/// The stored groups of one tenant.
#[derive(Debug, Default)]
pub struct StoredOfTenant {
    /// The groups, sorted by namespace and name.
    pub groups: Vec<Arc<StoredGroup>>,
    /// For users: why groups are missing.
    pub warnings: Vec<String>,
}

/// The stored groups of all tenants, as of the last update.
pub struct StoredGroups {
    state: SharedState,
    listing: Listing,
    /// Whether `tenants` lacks changes of the listing.
    is_behind: bool,
    tenants: BTreeMap<TenantId, Values>,
}

impl StoredGroups {
    /// A copy without groups.
    pub fn new(state: SharedState) -> Self {
        Self { state, listing: Listing::default(), is_behind: false, tenants: BTreeMap::new() }
    }

    /// Reads what has changed. Returns whether something may have. Without a change, that takes one short request.
    ///
    /// # Errors
    /// If meta does not answer. The groups that were read stay.
    pub async fn update(&mut self) -> Result<bool, StateError> {
        self.is_behind |= self.state.list(Space::RuleGroups, None, &mut self.listing).await?;
        if !self.is_behind {
            return Ok(false);
        }
        let mut listed: BTreeMap<&TenantId, BTreeMap<&String, Version>> = BTreeMap::new();
        for (key, version) in &self.listing.versions {
            listed.entry(&key.tenant).or_default().insert(&key.name, *version);
        }
        self.tenants.retain(|tenant, _| listed.contains_key(tenant));
        for (tenant, versions) in listed {
            let values = self.tenants.entry(tenant.clone()).or_default();
            values.retain(|name, _| versions.contains_key(name));
            let changed = versions.into_iter().filter(|(name, new)| values.get(*name).is_none_or(|(old, _)| old < new));
            let names = changed.map(|(name, _)| name.clone()).collect();
            values.extend(read(&self.state, tenant, names).await?);
        }
        self.is_behind = false;
        Ok(true)
    }

    /// Gives the groups the present rights of their owners.
    ///
    /// # Errors
    /// If meta does not answer, or refuses a change. A refusal does not keep other groups from being changed.
    pub async fn apply(&self, rights: &Rights<'_>) -> Result<(), StateError> {
        let mut outcome = Ok(());
        for (tenant, values) in &self.tenants {
            for (name, (version, group)) in values {
                let Some(group) = group.as_ref().ok().and_then(|it| rights.applied_to(tenant, it)) else { continue };
                let key = Key { space: Space::RuleGroups, tenant: tenant.clone(), name: name.clone() };
                match self.state.swap(&key, *version, Some(group.encode().into())).await {
                    Ok(_) => tracing::info!(
                        %tenant,
                        namespace = group.namespace,
                        group = group.name,
                        matchers = group.matchers,
                        is_paused = group.removed_owner().is_some(),
                        "a rule group follows the rights of its owner"
                    ),
                    // The next update reads the other change.
                    Err(StateError::Conflict) => {}
                    Err(error @ StateError::Refused(_)) => outcome = Err(error),
                    Err(error) => return Err(error),
                }
            }
        }
        outcome
    }

    /// The groups of each tenant that has some.
    pub fn by_tenant(&self) -> BTreeMap<TenantId, StoredOfTenant> {
        let of_tenant = |values: &Values| {
            let mut stored = StoredOfTenant::default();
            for (_, value) in values.values() {
                match value {
                    Ok(group) => stored.groups.push(group.clone()),
                    Err(why) => stored.warnings.push(why.to_string()),
                }
            }
            stored.groups.sort_by(|a, b| (&a.namespace, &a.name).cmp(&(&b.namespace, &b.name)));
            stored
        };
        self.tenants.iter().map(|(tenant, values)| (tenant.clone(), of_tenant(values))).collect()
    }
}

/// Reads values. One that is damaged keeps no other from being read.
async fn read(state: &SharedState, tenant: &TenantId, names: Vec<String>) -> Result<Values, StateError> {
    let mut values = Values::new();
    let mut batches = vec![names];
    while let Some(names) = batches.pop() {
        match (state.get_many(Space::RuleGroups, tenant, names.clone()).await, names.as_slice()) {
            (Ok(found), _) => values.extend(found.entries.into_iter().map(|(name, entry)| {
                let group = StoredGroup::decode(&entry.value).map(Arc::new);
                let group = group.map_err(|source| Damage::Json { name: name.clone(), source });
                (name, (entry.version, group))
            })),
            (Err(error @ StateError::Damaged(version, _)), [name]) => {
                values.insert(name.clone(), (version, Err(Damage::Value(error))));
            }
            (Err(StateError::Damaged(..)), _) => batches.extend(names.iter().map(|name| vec![name.clone()])),
            (Err(error), _) => return Err(error),
        }
    }
    Ok(values)
}
