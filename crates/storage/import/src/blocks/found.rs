//! Finds the blocks of a store, and their tenants.

use std::collections::{BTreeMap, BTreeSet};

use model::{BlockId, TenantId};
use tsdb::BlockMeta;

use super::store::{Store, is_outage};
use crate::Plan;
use crate::error::{BoxError, SourceError, TenantsError};

/// A block of a store.
pub(super) struct Found {
    /// The prefix of its keys, which is empty or ends with a slash.
    pub(super) folder: String,
    /// The sizes of its files, by the rest of their keys.
    pub(super) files: BTreeMap<String, u64>,
    pub(super) meta: BlockMeta,
    /// The tenant that gets its samples.
    pub(super) tenant: TenantId,
    pub(super) is_marked_for_deletion: bool,
}

impl Found {
    /// The name of the block with this prefix in messages.
    pub(super) fn name(folder: &str) -> String {
        format!("the block {}", folder.trim_end_matches('/')).trim_end().to_owned()
    }
}

/// The keys of a store, by what they belong to. `parent` is the folder that has a block: empty, or a tenant.
#[derive(Default)]
struct Listing {
    /// The files of the blocks, by parent and prefix.
    blocks: BTreeMap<(String, String), BTreeMap<String, u64>>,
    /// The prefixes of blocks with a deletion mark in `markers`.
    marked: BTreeSet<String>,
    /// The parents with a tenant deletion mark.
    deleted_parents: BTreeSet<String>,
}

impl Listing {
    fn of(keys: Vec<(String, u64)>) -> Self {
        let mut listing = Self::default();
        let has = |name: &str| keys.iter().any(|(key, _)| key == name);
        if has("meta.json") && has("index") {
            listing.blocks.insert(Default::default(), keys.into_iter().collect());
            return listing;
        }
        for (key, size) in keys {
            let parts: Vec<&str> = key.split('/').collect();
            let prefix = |count: usize| parts[..count].iter().map(|part| format!("{part}/")).collect::<String>();
            if let [parent @ .., "markers", name] = &parts[..] {
                if *name == "tenant-deletion-mark.json" {
                    listing.deleted_parents.insert(parent.join("/"));
                }
                listing.marked.extend(
                    name.strip_suffix("-deletion-mark.json").map(|id| format!("{}{id}/", prefix(parent.len()))),
                );
            } else if let ["__markers__", tenant, "tenant-deletion-mark.json"] = &parts[..] {
                // Cortex keeps the marks of tenants outside their folders.
                listing.deleted_parents.insert((*tenant).to_owned());
            } else if let Some(at) = parts[..parts.len() - 1].iter().rposition(|part| BlockId::parse(part).is_some()) {
                listing
                    .blocks
                    .entry((parts[..at].join("/"), prefix(at + 1)))
                    .or_default()
                    .insert(parts[at + 1..].join("/"), size);
            }
        }
        listing
    }
}

/// The blocks of the wanted tenants. Those that can't be used are added to the notes or the failures of the plan.
pub(super) fn find(plan: &mut Plan, store: &Store, has_wal: bool) -> Result<Vec<Found>, SourceError> {
    let failed = |source| SourceError::Io { name: store.name(), source };
    let mut listing = Listing::of(store.list(has_wal).map_err(failed)?);
    if listing.blocks.is_empty() && !has_wal {
        return Err(SourceError::NoBlocks { name: store.name() });
    }
    let parents =
        choose_parents(plan, &listing).map_err(|source| SourceError::Tenants { name: store.name(), source })?;
    listing.blocks.retain(|(parent, _), _| parents.contains(parent));
    let (complete, partial): (Vec<_>, Vec<_>) =
        listing.blocks.into_iter().partition(|(_, files)| files.contains_key("meta.json"));
    let metas = store
        .read_all(complete.iter().map(|((_, folder), _)| format!("{folder}meta.json")).collect())
        .map_err(failed)?;
    let mut found = Vec::new();
    for (((parent, folder), files), bytes) in complete.into_iter().zip(metas) {
        let is_marked_for_deletion = files.contains_key("deletion-mark.json") || listing.marked.contains(&folder);
        let meta = match bytes {
            Err(error) if is_outage(&error) => return Err(failed(error)),
            Err(error) => Err(BoxError::from(error)),
            Ok(bytes) => BlockMeta::parse(&bytes).map_err(BoxError::from),
        };
        match meta {
            Ok(meta) if !parent.is_empty() && meta.external_labels.is_none() => {
                let name = store.name().trim_end_matches('/').to_owned();
                return Err(SourceError::Subfolder { name, folder: parent });
            }
            Ok(meta) => {
                let tenant = plan.options.tenant.clone().or_else(|| TenantId::new(&parent)).unwrap_or_default();
                found.push(Found { folder, files, meta, tenant, is_marked_for_deletion });
            }
            Err(_) if is_marked_for_deletion => {}
            Err(reason) => plan.failures.push(format!("{} is damaged: meta.json: {reason}", Found::name(&folder))),
        }
    }
    // Prometheus creates and deletes a block under another name, whereas a bucket gets `meta.json` last and loses it first.
    let is_bucket =
        matches!(store, Store::Bucket(..)) || found.iter().any(|block| block.meta.external_labels.is_some());
    for ((_, folder), _) in partial {
        if is_bucket && !has_wal {
            plan.notes.push(format!(
                "{} is skipped: it has no meta.json, so it is being uploaded or deleted",
                Found::name(&folder)
            ));
        } else {
            plan.failures.push(format!("{} is damaged: it has no meta.json", Found::name(&folder)));
        }
    }
    Ok(found)
}

/// The folders whose blocks are read: the top one if it has any, and otherwise those of tenants.
fn choose_parents(plan: &mut Plan, listing: &Listing) -> Result<BTreeSet<String>, TenantsError> {
    let all: BTreeSet<String> = listing.blocks.keys().map(|(parent, _)| parent.clone()).collect();
    let wanted: BTreeSet<String> = plan.options.source_tenants.iter().map(TenantId::to_string).collect();
    if let Some(missing) = wanted.difference(&all).next() {
        return Err(TenantsError::Missing(missing.clone()));
    }
    let is_read = |parent: &String| match wanted.is_empty() {
        false => wanted.contains(parent),
        true if all.contains("") => parent.is_empty(),
        true => TenantId::new(parent).is_some(),
    };
    let (mut chosen, others): (BTreeSet<String>, BTreeSet<String>) = all.iter().cloned().partition(is_read);
    if wanted.is_empty() && !others.is_empty() {
        // The snapshots of a data directory are copies of its blocks.
        let has_samples = listing.blocks.iter().any(|((parent, _), files)| {
            others.contains(parent) && !parent.starts_with("snapshots/") && files.contains_key("index")
        });
        let unread = TenantsError::Unread(others.into_iter().collect());
        if chosen.is_empty() {
            return Err(unread);
        }
        if has_samples { &mut plan.failures } else { &mut plan.notes }.push(unread.to_string());
    }
    for deleted in &listing.deleted_parents {
        if chosen.remove(deleted) {
            let name = if deleted.is_empty() { "of this folder" } else { deleted };
            plan.notes.push(format!("the tenant {name} is skipped: it is marked for deletion"));
        }
    }
    match &plan.options.tenant {
        Some(tenant) if chosen.len() > 1 => {
            Err(TenantsError::Mixed { tenants: chosen.into_iter().collect(), into: tenant.clone() })
        }
        _ => Ok(chosen),
    }
}
