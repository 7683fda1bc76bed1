//! The rule groups of each tenant, from all places that have some.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use go_compat::quote;
use model::{Labels, RingName, TenantId};
use ruler::StoredGroup;
use rules::{AlertChange, Defaults, Group};

use crate::rule_files;

/// A place with rules, apart from `rule_files`. If a tenant has too many groups, those of later places are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// `--rules.for-all-tenants`.
    Defaults,
    /// `--rules.tenants-path`.
    Files,
    /// The PrometheusRule objects beside this ruler.
    Objects,
    /// Those that come with the scrapers of rings.
    Rings,
    /// The configuration API.
    Api,
}

/// Rules that are not parsed yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Source {
    /// A rule file, whose rules see the series with the labels in `scope`.
    File {
        name: String,
        text: Arc<str>,
        scope: Labels,
        /// Whether these labels have replaced the own values of series.
        is_enforced: bool,
    },
    Stored(Arc<StoredGroup>),
    /// The groups of `rule_files` that are for all tenants.
    Defaults,
    /// What a site changes in the alerts of `rule_files`, by their names.
    AlertChanges {
        site: RingName,
        changes: BTreeMap<String, AlertChange>,
    },
}

impl Source {
    fn scope(&self) -> Option<&Labels> {
        match self {
            Self::File { scope, .. } => Some(scope),
            Self::Stored(_) | Self::Defaults | Self::AlertChanges { .. } => None,
        }
    }
}

/// What one place has for one tenant.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Offer {
    pub(crate) sources: Vec<Source>,
    /// Why some are missing or out of date.
    pub(crate) warnings: Vec<String>,
    /// Warnings that are only for users: a ring that does not answer at the moment may have no rules at all.
    pub(crate) doubts: Vec<String>,
}

/// What one place has for all tenants.
pub(crate) type Offers = BTreeMap<TenantId, Offer>;

/// What all places have.
#[derive(Default)]
pub(crate) struct Sources(BTreeMap<Origin, Offers>);

impl Sources {
    pub(crate) fn of(&self, origin: Origin) -> Offers {
        self.0.get(&origin).cloned().unwrap_or_default()
    }

    /// Replaces what a place has. Returns the tenants for which that is a change, each with whether its rules have changed.
    pub(crate) fn set(&mut self, origin: Origin, offers: Offers) -> BTreeMap<TenantId, bool> {
        let known = self.0.entry(origin).or_default();
        let nothing = Offer::default();
        let mut changed = BTreeMap::new();
        for tenant in known.keys().chain(offers.keys()) {
            let [old, new] = [&*known, &offers].map(|offers| offers.get(tenant).unwrap_or(&nothing));
            if old != new {
                changed.insert(tenant.clone(), old.sources != new.sources);
            }
        }
        *known = offers;
        changed
    }

    /// The tenants for which some place has something.
    pub(crate) fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.0.values().flat_map(BTreeMap::keys)
    }

    pub(crate) fn warnings(&self, tenant: &TenantId) -> impl Iterator<Item = &String> {
        self.offers(tenant).flat_map(|offer| offer.warnings.iter().chain(&offer.doubts))
    }

    /// The warnings without the doubts.
    pub(crate) fn certain_warnings(&self, tenant: &TenantId) -> impl Iterator<Item = &String> {
        self.offers(tenant).flat_map(|offer| &offer.warnings)
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId) -> impl Iterator<Item = &Source> {
        self.offers(tenant).flat_map(|offer| &offer.sources)
    }

    /// Adds the groups of a tenant to those of files and objects, and to those of the API. Returns why some are left out.
    pub(crate) fn add_groups(
        &self,
        tenant: &TenantId,
        defaults: &Defaults,
        [groups, of_api]: [&mut Vec<Group>; 2],
    ) -> Vec<String> {
        let mut mistakes = Vec::new();
        // Each ring brings a copy of its rules, so each scope has an allowance of its own.
        let mut allowances: BTreeMap<Option<&Labels>, re2::Allowance> = BTreeMap::new();
        for source in self.of_tenant(tenant) {
            let allowance = allowances.entry(source.scope()).or_default();
            let mut regexes = *allowance;
            let found = match source {
                Source::File { name, text, scope, is_enforced } => {
                    let bind = if *is_enforced { Group::within_enforced } else { Group::within };
                    rule_files::parse(name, text, defaults, Some(&mut regexes))
                        .map(|found| found.into_iter().map(|group| bind(group, scope)).collect())
                }
                Source::Stored(stored) => {
                    stored.prepare(defaults, &mut regexes).map(|group| vec![group]).map_err(|why| vec![why.to_string()])
                }
                Source::Defaults | Source::AlertChanges { .. } => continue,
            };
            if found.is_ok() {
                *allowance = regexes;
            }
            match found {
                Ok(found) if matches!(source, Source::Stored(_)) => of_api.extend(found),
                Ok(found) => groups.extend(found),
                Err(found) => mistakes.extend(found),
            }
        }
        // A namespace of the API may have the name of a file.
        let mut seen = BTreeSet::new();
        let mut is_first = |Group { file, name, .. }: &Group| {
            let is_first = seen.insert((file.clone(), name.clone()));
            if !is_first {
                mistakes.push(format!(
                    "{file}: group {} is not evaluated: another one has this file and name",
                    quote(name)
                ));
            }
            is_first
        };
        groups.retain(&mut is_first);
        of_api.retain(is_first);
        mistakes
    }

    fn offers(&self, tenant: &TenantId) -> impl Iterator<Item = &Offer> {
        self.0.values().filter_map(move |offers| offers.get(tenant))
    }
}
