//! The replicated values: a part of meta's state machine.

use std::ops::Bound;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use model::TenantId;
use proto::state::change::Change;
use proto::state::{self, GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use stdx::ByteSize;

use crate::key::{Key, SETTINGS, SPACES, Space, first_level_of};
use crate::table_error::TableError;
use crate::value::{MAX_WEIGHT, plain_bytes, weight};

/// The largest request or reply. Values that are taken over from the bucket may exceed the limit of new ones.
pub const MESSAGE_BYTES: usize = 48 << 20;
/// The most that the values of one tenant in one space may count with.
pub(crate) const TENANT_WEIGHT: u64 = 32 << 20;
/// The same for all tenants. Each replica of meta has all values in memory, and writes them with each snapshot.
pub(crate) const SPACE_WEIGHT: u64 = 256 << 20;
/// What a value counts with for its key and its place in the table.
const ENTRY_WEIGHT: u64 = 256;
/// The number of keys in a page of a listing.
const PAGE: usize = if cfg!(test) { 3 } else { 5_000 };

/// All values. Changes are a pure function of the table and the command, and clones are cheap.
#[derive(Clone, Debug, Default)]
pub struct Table {
    last_version: u64,
    entries: OrdMap<Place, Stored>,
    /// The spaces that are not taken over from the bucket yet.
    pending: OrdSet<Space>,
    /// See [`state::Table::upgraded_ms`].
    upgraded_ms: Option<i64>,
    /// The following fields are derived from the others.
    expiring: OrdSet<(i64, Place)>,
    weights: OrdMap<(Space, String), u64>,
    /// The weight of each space, and a version that is not older than its last change.
    spaces: [(u64, u64); SPACES.len()],
}

/// A key in a form that has a lower bound for each space and tenant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    space: Space,
    tenant: String,
    name: String,
}

#[derive(Clone, Debug)]
struct Stored {
    version: u64,
    value: Bytes,
    expires_ms: i64,
}

impl Stored {
    fn weight(&self) -> u64 {
        weight(&self.value).unwrap_or(0) + ENTRY_WEIGHT
    }
}

impl Table {
    /// The table of a new cluster. It takes over the settings that an earlier cluster has saved in the bucket.
    pub fn of_new_cluster() -> Self {
        Self { pending: SETTINGS.into_iter().collect(), ..Self::at_version(1) }
    }

    /// The table of a cluster that has kept its shared state in the bucket so far.
    pub fn of_upgraded_cluster() -> Self {
        Self { pending: SPACES.into_iter().collect(), upgraded_ms: Some(0), ..Self::at_version(1) }
    }

    /// Takes over only the spaces of a feature level, as the replicas of that level did when they applied the same command.
    #[must_use]
    pub fn at_level(self, level: u32) -> Self {
        Self { pending: self.pending.into_iter().filter(|space| first_level_of(*space) <= level).collect(), ..self }
    }

    fn at_version(last_version: u64) -> Self {
        Self { last_version, spaces: [(0, last_version); SPACES.len()], ..Self::default() }
    }

    /// Whether a space is still to be taken over from the bucket. It can't be used until then.
    pub fn is_pending(&self, space: Space) -> bool {
        self.pending.contains(&space)
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.upgraded_ms.is_some()
    }

    /// A number that changes with each change of a space.
    pub fn version_of(&self, space: Space) -> u64 {
        self.spaces[space as usize].1
    }

    /// A number that rises with each change of a setting, and that the version of no present setting exceeds.
    pub fn settings_version(&self) -> u64 {
        crate::key::SETTINGS.into_iter().map(|space| self.version_of(space)).max().unwrap_or(0)
    }

    /// Applies a command.
    ///
    /// # Errors
    /// Why it is refused: it is invalid, or exceeds a limit.
    pub fn apply(&mut self, change: state::Change) -> Result<SwapReply, TableError> {
        let now_ms = change.now_ms;
        if self.upgraded_ms == Some(0) {
            self.upgraded_ms = Some(now_ms);
        }
        while let Some((_, place)) = self.expiring.get_min().filter(|(expires_ms, _)| *expires_ms < now_ms).cloned() {
            self.set(place, None);
        }
        match change.change.ok_or(TableError::NoContent)? {
            Change::Swap(request) => return self.swap(request, now_ms),
            Change::TakeOver(request) => {
                let place = place_of(&request)?;
                if self.is_pending(place.space) {
                    self.set(place, Some((request.value, 0)));
                }
            }
            Change::TakenOver(space) => drop(self.pending.remove(&space_of(space)?)),
        }
        Ok(SwapReply::default())
    }

    /// Checks a swap against this table, without changing it.
    ///
    /// # Errors
    /// As [`Self::apply`].
    pub fn check(&self, request: &SwapRequest) -> Result<SwapReply, TableError> {
        let place = place_of(request)?;
        let current = self.entries.get(&place);
        let version = current.map_or(0, |current| current.version);
        // A request is repeated if its answer is lost.
        let is_done = current.map_or(request.value.is_empty(), |current| current.value == request.value);
        if version != request.expected_version && !is_done {
            return Ok(SwapReply { is_conflict: true, version });
        }
        if !request.value.is_empty() {
            self.check_limits(&place, &request.value, current.map_or(0, Stored::weight))?;
        }
        Ok(SwapReply { is_conflict: false, version })
    }

    fn swap(&mut self, request: SwapRequest, now_ms: i64) -> Result<SwapReply, TableError> {
        let checked = self.check(&request)?;
        if checked.version != request.expected_version {
            return Ok(checked);
        }
        let expires_ms = if request.keep_for_ms > 0 { now_ms.saturating_add(request.keep_for_ms) } else { 0 };
        let place = place_of(&request)?;
        let version = self.set(place, (!request.value.is_empty()).then_some((request.value, expires_ms)));
        Ok(SwapReply { is_conflict: false, version })
    }

    /// A value that does not grow is always accepted, so that whatever exceeds a limit can be made smaller.
    fn check_limits(&self, place: &Place, value: &[u8], weight_before: u64) -> Result<(), TableError> {
        let Place { space, tenant, .. } = place;
        let own = weight(value).ok_or(TableError::InvalidValue)?;
        let Some(growth) = (own + ENTRY_WEIGHT).checked_sub(weight_before).filter(|growth| *growth > 0) else {
            return Ok(());
        };
        if own > MAX_WEIGHT {
            let plain = ByteSize(plain_bytes(value).unwrap_or(0));
            let compressed = ByteSize(value.len() as u64);
            return Err(TableError::ValueTooLarge { space: *space, plain, compressed });
        }
        if self.weights.get(&(*space, tenant.clone())).unwrap_or(&0) + growth > TENANT_WEIGHT {
            return Err(TableError::TenantFull { space: *space, tenant: tenant.clone() });
        }
        if self.spaces[*space as usize].0 + growth > SPACE_WEIGHT {
            return Err(TableError::SpaceFull(*space));
        }
        Ok(())
    }

    /// Sets or deletes a value with its expiry. Returns its version, which is 0 without a value.
    fn set(&mut self, place: Place, value: Option<(Bytes, i64)>) -> u64 {
        self.last_version += 1;
        self.spaces[place.space as usize].1 = self.last_version;
        if let Some(old) = self.entries.remove(&place) {
            self.expiring.remove(&(old.expires_ms, place.clone()));
            self.reweigh(&place, |weight| weight - old.weight());
        }
        let Some((value, expires_ms)) = value else { return 0 };
        // The value is a slice of a message that may be much larger.
        self.insert(place, Stored { version: self.last_version, value: Bytes::copy_from_slice(&value), expires_ms });
        self.last_version
    }

    fn insert(&mut self, place: Place, stored: Stored) {
        if stored.expires_ms != 0 {
            self.expiring.insert((stored.expires_ms, place.clone()));
        }
        self.reweigh(&place, |weight| weight + stored.weight());
        self.entries.insert(place, stored);
    }

    fn reweigh(&mut self, place: &Place, change: impl Fn(u64) -> u64) {
        let Place { space, tenant, .. } = place;
        let total = &mut self.spaces[*space as usize].0;
        *total = change(*total);
        let owner = (*space, tenant.clone());
        match change(self.weights.get(&owner).copied().unwrap_or(0)) {
            0 => self.weights.remove(&owner),
            weight => self.weights.insert(owner, weight),
        };
    }

    /// The values with the requested names, as far as they fit into a message.
    pub fn get(&self, request: &GetRequest, now_ms: i64) -> GetReply {
        let upgraded_ago_ms = self.upgraded_ms.map(|upgraded_ms| now_ms - upgraded_ms);
        let mut reply = GetReply { upgraded_ago_ms, ..GetReply::default() };
        let mut bytes = 0;
        for name in &request.names {
            let place = Place { space: request.space(), tenant: request.tenant.clone(), name: name.clone() };
            if let Some(stored) = self.entries.get(&place) {
                bytes += stored.value.len() as u64 + ENTRY_WEIGHT;
                if bytes > MAX_WEIGHT && !reply.entries.is_empty() {
                    break;
                }
                reply.entries.push(entry_of(&place, stored));
            }
            reply.answered += 1;
        }
        reply
    }

    /// The version of a value, and its compressed content.
    pub fn value(&self, key: &Key) -> Option<(u64, &Bytes)> {
        let place = Place { space: key.space, tenant: key.tenant.as_str().to_owned(), name: key.name.clone() };
        self.entries.get(&place).map(|stored| (stored.version, &stored.value))
    }

    /// A page of the keys of those tenants that `is_allowed` accepts.
    pub fn list(&self, request: &ListRequest, is_allowed: impl Fn(&str) -> bool) -> ListReply {
        let version = self.version_of(request.space());
        if version == request.known_version {
            return ListReply { version, ..ListReply::default() };
        }
        let (tenant, name) = request.after.as_ref().map_or((&*request.tenant, ""), |key| (&key.tenant, &key.name));
        let later = self.after(Place { space: request.space(), tenant: tenant.to_owned(), name: name.to_owned() });
        let wanted = later.take_while(|(place, _)| request.tenant.is_empty() || place.tenant == request.tenant);
        let page = wanted.filter(|(place, _)| is_allowed(&place.tenant)).take(PAGE);
        let entries: Vec<_> =
            page.map(|(at, stored)| state::Entry { value: Bytes::new(), ..entry_of(at, stored) }).collect();
        ListReply { version, next: entries.get(PAGE - 1).and_then(|last| last.key.clone()), entries }
    }

    /// All values of a space, compressed, with their versions.
    pub(crate) fn values(&self, space: Space) -> impl Iterator<Item = (Key, u64, &Bytes)> {
        let first = Place { space, tenant: String::new(), name: String::new() };
        self.after(first).filter_map(move |(Place { tenant, name, .. }, stored)| {
            Some((Key { space, tenant: TenantId::new(tenant)?, name: name.clone() }, stored.version, &stored.value))
        })
    }

    /// The entries after a place in its space.
    fn after(&self, place: Place) -> impl Iterator<Item = (&Place, &Stored)> {
        let space = place.space;
        self.entries
            .range((Bound::Excluded(place), Bound::Unbounded))
            .take_while(move |(place, _)| place.space == space)
    }

    /// For each space, the fraction that is used of its nearest limit: that of the largest tenant, or that of all tenants.
    pub fn usage(&self) -> impl Iterator<Item = (Space, f64)> {
        SPACES.into_iter().map(|space| {
            let of_tenants = self.weights.iter().filter(|((of, _), _)| *of == space).map(|(_, weight)| *weight);
            let largest = of_tenants.max().unwrap_or(0) as f64 / TENANT_WEIGHT as f64;
            (space, largest.max(self.spaces[space as usize].0 as f64 / SPACE_WEIGHT as f64))
        })
    }

    /// The table for a snapshot.
    pub fn to_proto(&self) -> state::Table {
        state::Table {
            last_version: self.last_version,
            entries: self.entries.iter().map(|(place, stored)| entry_of(place, stored)).collect(),
            pending: self.pending.iter().map(|space| (*space).into()).collect(),
            upgraded_ms: self.upgraded_ms,
        }
    }

    /// The table of a snapshot.
    ///
    /// # Errors
    /// What is invalid.
    pub fn from_proto(message: state::Table) -> Result<Self, TableError> {
        let pending = message.pending.into_iter().map(space_of).collect::<Result<_, _>>()?;
        let mut table = Self { pending, upgraded_ms: message.upgraded_ms, ..Self::at_version(message.last_version) };
        for state::Entry { key, version, value, expires_ms } in message.entries {
            table.insert(place(key.as_ref())?, Stored { version, value, expires_ms });
        }
        Ok(table)
    }
}

fn entry_of(place: &Place, stored: &Stored) -> state::Entry {
    let key = state::Key { space: place.space.into(), tenant: place.tenant.clone(), name: place.name.clone() };
    state::Entry { key: Some(key), version: stored.version, value: stored.value.clone(), expires_ms: stored.expires_ms }
}

fn place_of(request: &SwapRequest) -> Result<Place, TableError> {
    place(request.key.as_ref())
}

fn place(key: Option<&state::Key>) -> Result<Place, TableError> {
    let Key { space, tenant, name } = Key::from_proto(key).ok_or(TableError::InvalidKey)?;
    Ok(Place { space, tenant: tenant.as_str().to_owned(), name })
}

fn space_of(number: i32) -> Result<Space, TableError> {
    Space::try_from(number).map_err(|_| TableError::UnknownSpace(number))
}
