//! The alerts of a rule as shared state, from which the next ruler continues.

mod format;

use std::time::Duration;

use futures::future::try_join_all;
use model::{TenantId, Timestamp};
use rules::{Alerts, Restoring, Rule};
use shared_state::{Entry, Found, Key, SharedState, Space, StateError, Version};
use simd::xxhash::xxh3_64;

use self::format::{Times, decode, encode, essence};
use crate::groups::configured::{Configured, Identity};
use crate::groups::division::Subgroup;
use crate::groups::order::Order;

/// The rate at which alerts are saved while only their values and annotations change. Few alerts are saved at every tick.
const BYTES_PER_SECOND: u64 = 1 << 10;
/// How much of the alerts of a rule is saved with labels and annotations.
const WHOLE_BYTES: usize = 256 << 10;
/// The longest time between two saves of active alerts.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// The shortest one for a site, of which there may be hundreds.
const SITE_PAUSE: Duration = Duration::from_secs(120);

/// Where the alerts of a tenant are saved, and for how long they can be restored.
pub(crate) struct AlertStore {
    pub(crate) state: SharedState,
    pub(crate) tenant: TenantId,
    pub(crate) outage_tolerance: Duration,
    pub(crate) grace_period: Duration,
}

impl AlertStore {
    /// How the alerts of a rule are restored.
    pub(crate) fn restoring(&self, rule: &Rule, order: &Order) -> Restoring {
        Restoring {
            outage_tolerance: self.outage_tolerance,
            grace_period: self.grace_period,
            interval: order.group.interval,
            is_ambiguous: order.configured.is_ambiguous(rule, &order.group.scope),
        }
    }
}

/// What was saved of a rule's alerts.
#[derive(Debug, Default)]
pub(crate) struct Saved {
    subgroup: Subgroup,
    /// `None` if there is no value.
    place: Option<Place>,
    /// The [`essence`] of the saved alerts.
    essence: u64,
    /// The tick in the value that this ruler has saved.
    tick: Timestamp,
    /// Whether that tick stays until the alerts change their states.
    holds_tick: bool,
    /// The tick from which active alerts are saved again although their essence is the same.
    due_ms: i64,
    /// The values of sites whose alerts have moved into this subgroup. They are deleted once this subgroup has saved those alerts.
    moved: Vec<Saved>,
}

/// The hash in the key of a value, and its version.
#[derive(Clone, Copy, Debug)]
struct Place {
    hash: u128,
    version: Version,
}

/// The alerts that a former ruler has saved.
pub(crate) struct Loaded {
    pub(crate) saved: Saved,
    pub(crate) alerts: Alerts,
    /// The tick after which they were saved.
    pub(crate) tick_ms: i64,
}

impl Loaded {
    /// Adds the alerts of a site to the saved alerts of the rest, if the rest has any.
    pub(crate) fn moved_into(self, rest: Option<Self>) -> Self {
        let without_alerts =
            || Self { saved: Saved::unsaved(&Subgroup::Rest), alerts: Alerts::default(), tick_ms: self.tick_ms };
        let mut rest = rest.unwrap_or_else(without_alerts);
        rest.alerts.absorb(self.alerts);
        rest.saved.moved.push(self.saved);
        rest
    }
}

/// Reads whatever is saved for these rules and subgroups.
pub(crate) async fn read<'a>(
    wanted: impl Iterator<Item = (&'a Rule, &'a Subgroup)>,
    state: &SharedState,
    tenant: &TenantId,
) -> Result<Found, StateError> {
    let names_of = |(rule, subgroup)| {
        let identity = Identity::for_rule(rule);
        [identity.general, identity.exact].map(|hash| name_of(hash, subgroup))
    };
    let mut names: Vec<String> = wanted.flat_map(names_of).collect();
    // Alerts are saved for their site before they leave the rest, whose name sorts first. So one of the two has them.
    names.sort_unstable();
    names.dedup();
    state.get_many(Space::Alerts, tenant, names).await
}

/// The alerts of a rule and a subgroup for the tick `now_ms`, if some are saved.
pub(crate) fn load(
    found: &Found,
    rule: &Rule,
    subgroup: &Subgroup,
    order: &Order,
    now_ms: i64,
    store: &AlertStore,
) -> Option<Loaded> {
    let identity = Identity::for_rule(rule);
    let own = order.configured.key_of(rule, identity);
    // The rule had the other key if a rule with its name and labels has been added or removed since.
    [own, identity.general, identity.exact].into_iter().find_map(|hash| {
        let Entry { version, value } = found.entries.get(&name_of(hash, subgroup))?;
        let Some((times, exact, alerts)) = decode(value) else {
            tracing::error!(rule = rule.name, "the saved alerts of a rule are damaged");
            return None;
        };
        if hash != own && exact != identity.exact {
            return None;
        }
        // Ticks before the one at which the next save was due may have been evaluated.
        let last_ms = times.tick_ms.max(times.due_ms.min(now_ms) - order.group.interval.as_millis() as i64);
        let alerts = Alerts::resume(rule, alerts, last_ms, now_ms, &store.restoring(rule, order));
        let saved = Saved { place: Some(Place { hash, version: *version }), ..Saved::unsaved(subgroup) };
        Some(Loaded { saved, alerts, tick_ms: times.tick_ms })
    })
}

impl Saved {
    /// Nothing is saved for a subgroup.
    pub(crate) fn unsaved(subgroup: &Subgroup) -> Self {
        Self { subgroup: subgroup.clone(), ..Self::default() }
    }

    pub(crate) fn exists(&self) -> bool {
        self.place.is_some()
    }

    /// Whether only values and annotations have changed since the last save.
    pub(crate) fn has_states_of(&self, alerts: &Alerts) -> bool {
        self.essence == essence(alerts)
    }

    /// Lets the next save happen at the latest some time after the last one.
    pub(crate) fn shorten_pause(&mut self, longest: Duration) {
        self.due_ms = self.due_ms.min(self.tick.saturating_add(longest).as_ms());
    }

    /// Sets whether the saved tick stays until the alerts change their states. The next ruler takes the alerts for delivered at that tick.
    pub(crate) fn hold_tick(&mut self, holds_tick: bool) {
        self.holds_tick = holds_tick;
    }

    /// Saves the alerts as of a tick, if that is needed.
    pub(crate) async fn save(
        &mut self,
        rule: &Rule,
        alerts: &Alerts,
        tick_ms: i64,
        order: &Order,
        store: &AlertStore,
    ) -> Result<(), StateError> {
        let is_empty = alerts.confirmed().next().is_none();
        if alerts.has_unnamed() || is_empty && self.place.is_none() {
            return Ok(());
        }
        let identity = Identity::for_rule(rule);
        let essence = essence(alerts);
        let hash = order.configured.key_of(rule, identity);
        let was_ahead = self.due_ms > tick_ms + LONGEST_PAUSE.as_millis() as i64 + rules::WRONG_CLOCK_MS;
        let is_due = (tick_ms >= self.due_ms || was_ahead) && alerts.active().next().is_some();
        if !is_due && essence == self.essence && self.place.is_some_and(|place| place.hash == hash) {
            return Ok(());
        }
        let longest = LONGEST_PAUSE.min(store.outage_tolerance / 2);
        let shortest = self.subgroup.site().map_or(Duration::ZERO, |_| SITE_PAUSE);
        let pause = |bytes: usize| Duration::from_secs(bytes as u64 / BYTES_PER_SECOND).max(shortest).min(longest);
        let tick = if self.holds_tick && essence == self.essence { self.tick } else { Timestamp(tick_ms) };
        let (value, due_ms) = encode(alerts, identity.exact, WHOLE_BYTES, |bytes| Times {
            tick_ms: tick.as_ms(),
            due_ms: tick_ms + pause(bytes).as_millis() as i64,
        });
        let interval = order.group.interval;
        let keep_for = store.outage_tolerance + longest + interval;
        let writer =
            Writer { store, subgroup: &self.subgroup, tick_ms, interval_ms: interval.as_millis() as i64, keep_for };
        let (former, current) = match self.place {
            Some(place) if place.hash == hash => (None, place.version),
            former => (former, Version::Absent),
        };
        let Some(version) = writer.write(hash, current, (!is_empty).then_some(value)).await? else { return Ok(()) };
        let place = (version != Version::Absent).then_some(Place { hash, version });
        let saved = Self { place, essence, tick, due_ms, ..Self::unsaved(&self.subgroup) };
        let moved = std::mem::replace(self, saved).moved;
        try_join_all(moved.iter().map(|of_site| of_site.delete(store)).collect::<Vec<_>>()).await?;
        let Some(former) = former else { return Ok(()) };
        delete(former, &self.subgroup, store).await
    }

    /// Deletes the alerts, which another subgroup has taken over.
    pub(crate) async fn delete(&self, store: &AlertStore) -> Result<(), StateError> {
        let Some(place) = self.place else { return Ok(()) };
        delete(place, &self.subgroup, store).await
    }

    /// Deletes the alerts of a removed rule, unless another rule continues them. If the rule is added again, it begins without alerts.
    pub(crate) async fn discard(
        &self,
        rule: &Rule,
        configured: &Configured,
        store: &AlertStore,
    ) -> Result<(), StateError> {
        let Some(place) = self.place.filter(|place| !configured.reads_key(rule, place.hash)) else { return Ok(()) };
        delete(place, &self.subgroup, store).await
    }
}

async fn delete(Place { hash, version }: Place, subgroup: &Subgroup, store: &AlertStore) -> Result<(), StateError> {
    match store.state.swap(&key_of(hash, subgroup, store), version, None).await {
        // A conflict means that another rule has that key.
        Ok(_) | Err(StateError::Conflict) => Ok(()),
        Err(error) => Err(error),
    }
}

struct Writer<'a> {
    store: &'a AlertStore,
    subgroup: &'a Subgroup,
    tick_ms: i64,
    interval_ms: i64,
    keep_for: Duration,
}

impl Writer<'_> {
    /// Returns the new version; `None` if another ruler has saved a later tick, unless its clock was wrong.
    async fn write(
        &self,
        hash: u128,
        expected: Version,
        value: Option<Vec<u8>>,
    ) -> Result<Option<Version>, StateError> {
        let state = &self.store.state;
        let key = key_of(hash, self.subgroup, self.store);
        let value = value.map(Into::into);
        match state.swap_expiring(&key, expected, value.clone(), self.keep_for).await {
            Err(StateError::Conflict) => {}
            swapped => return swapped.map(Some),
        }
        // Two rulers evaluate a group during its hand-over.
        let current = state.get(&key).await?;
        let other_tick_ms = current.as_ref().and_then(|entry| decode(&entry.value)).map(|(times, ..)| times.tick_ms);
        let latest_ms = self.tick_ms + self.interval_ms + rules::WRONG_CLOCK_MS;
        if other_tick_ms.is_some_and(|other_ms| self.tick_ms < other_ms && other_ms <= latest_ms) {
            return Ok(None);
        }
        match state.swap_expiring(&key, current.map_or(Version::Absent, |it| it.version), value, self.keep_for).await {
            Err(StateError::Conflict) => Ok(None),
            swapped => swapped.map(Some),
        }
    }
}

fn key_of(hash: u128, subgroup: &Subgroup, store: &AlertStore) -> Key {
    Key { space: Space::Alerts, tenant: store.tenant.clone(), name: name_of(hash, subgroup) }
}

fn name_of(hash: u128, subgroup: &Subgroup) -> String {
    match subgroup {
        Subgroup::Rest => format!("{hash:032x}"),
        Subgroup::Site(site) => format!("{hash:032x}-{:016x}", xxh3_64(site.as_bytes())),
    }
}
