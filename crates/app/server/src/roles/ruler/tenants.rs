//! Gives the ruler the groups of each tenant, within the tenant's limits. A change for one tenant does not touch the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::TenantId;
use parking_lot::Mutex;
use ruler::{Limits, Ruler};
use rules::{Context, Defaults, Group};
use telemetry::Registry;
use tenant_settings::Tenants;

use super::default_rules::DefaultRules;
use super::silences::Silences;
use crate::rule_limits::limits_of;
use crate::rule_sources::{Offers, Origin, Source, Sources};

/// What the configuration file says about rules.
pub(super) struct Configuration {
    /// The groups of `rule_files`.
    pub(super) groups: Vec<Group>,
    pub(super) defaults: Defaults,
    pub(super) context: Context,
}

/// The rules of all tenants.
pub(crate) struct TenantRules {
    ruler: Arc<Ruler>,
    /// `--scrape.tenant`.
    own: TenantId,
    settings: Tenants,
    silences: Silences,
    default_rules: DefaultRules,
    /// Is held while rules are parsed.
    inputs: Mutex<Inputs>,
    applied: Arc<Mutex<BTreeMap<TenantId, Applied>>>,
}

#[derive(Default)]
struct Inputs {
    configuration: Option<Configuration>,
    sources: Sources,
    /// Until the settings are known, the alerts of other tenants might go to the wrong Alertmanagers.
    has_settings: bool,
}

/// What was applied for a tenant.
#[derive(Default)]
struct Applied {
    limits: Limits,
    alertmanagers: Vec<String>,
    /// Why groups are left out or changed.
    mistakes: Vec<String>,
    /// The number of groups that exceed a limit. They are the last mistakes.
    limited: usize,
    /// Those of its sources.
    warnings: Vec<String>,
    certain_warnings: Vec<String>,
}

impl Applied {
    /// Why rules are left out or out of date, apart from limits.
    fn faults(&self) -> impl Iterator<Item = &String> {
        self.mistakes[..self.mistakes.len() - self.limited].iter().chain(&self.certain_warnings)
    }
}

impl TenantRules {
    pub(super) fn new(
        ruler: Arc<Ruler>,
        own: TenantId,
        settings: Tenants,
        silences: Silences,
        default_rules: DefaultRules,
        registry: &Registry,
    ) -> Self {
        let applied = Arc::<Mutex<BTreeMap<TenantId, Applied>>>::default();
        let measured = applied.clone();
        let help = "Number of rule groups that are left out or slowed down by a limit of their tenant";
        registry.register_measured("rule_groups_limited", help, ["tenant"], move || {
            measured.lock().iter().map(|(tenant, applied)| ([tenant.to_string()], applied.limited as f64)).collect()
        });
        let measured = applied.clone();
        let help = "Number of mistakes for which rules of a tenant are left out or out of date";
        registry.register_measured("rule_mistakes", help, ["tenant"], move || {
            measured
                .lock()
                .iter()
                .map(|(tenant, applied)| ([tenant.to_string()], applied.faults().count() as f64))
                .collect()
        });
        Self { ruler, own, settings, silences, default_rules, inputs: Mutex::default(), applied }
    }

    /// Why rules of a tenant are left out or out of date.
    pub(super) fn warnings(&self, tenant: &TenantId) -> Vec<String> {
        self.applied.lock().get(tenant).map_or_else(Vec::new, |it| [&it.mistakes[..], &it.warnings].concat())
    }

    /// Why rules of any tenant are left out or out of date, apart from limits.
    pub(crate) fn faults(&self) -> Vec<(TenantId, String)> {
        let all = self.applied.lock();
        all.iter().flat_map(|(tenant, applied)| applied.faults().map(|why| (tenant.clone(), why.clone()))).collect()
    }

    /// Whether `rule_files` has any groups.
    pub(super) fn has_configured_groups(&self) -> bool {
        self.inputs.lock().configuration.as_ref().is_some_and(|it| !it.groups.is_empty())
    }

    /// What the files of tenants had at the last reload.
    pub(super) fn files(&self) -> Offers {
        self.inputs.lock().sources.of(Origin::Files)
    }

    /// Applies a configuration, and the files of tenants that were read with it.
    pub(super) fn configure(&self, configuration: Configuration, files: Offers) {
        let mut inputs = self.inputs.lock();
        inputs.configuration = Some(configuration);
        inputs.sources.set(Origin::Files, files);
        self.all_tenants(&inputs).iter().for_each(|tenant| self.apply(tenant, &inputs));
    }

    /// Replaces what a place has.
    pub(crate) fn offer(&self, origin: Origin, offers: Offers) {
        let mut inputs = self.inputs.lock();
        for (tenant, has_other_rules) in inputs.sources.set(origin, offers) {
            match self.applied.lock().get_mut(&tenant) {
                Some(applied) if !has_other_rules => {
                    applied.warnings = inputs.sources.warnings(&tenant).cloned().collect();
                    applied.certain_warnings = inputs.sources.certain_warnings(&tenant).cloned().collect();
                    continue;
                }
                _ => {}
            }
            self.apply(&tenant, &inputs);
        }
    }

    /// Applies the current settings of tenants.
    pub(super) fn apply_settings(&self) {
        let mut inputs = self.inputs.lock();
        inputs.has_settings = true;
        for tenant in self.all_tenants(&inputs) {
            let settings = self.settings.of(&tenant);
            let is_current = |applied: &Applied| {
                applied.limits == limits_of(&settings) && applied.alertmanagers == settings.ruler_alertmanager_urls()
            };
            let is_current = self.applied.lock().get(&tenant).is_some_and(is_current);
            if !is_current {
                self.apply(&tenant, &inputs);
            }
        }
    }

    fn all_tenants(&self, inputs: &Inputs) -> BTreeSet<TenantId> {
        inputs.sources.tenants().chain(self.applied.lock().keys()).chain([&self.own]).cloned().collect()
    }

    fn apply(&self, tenant: &TenantId, inputs: &Inputs) {
        let is_own = *tenant == self.own;
        let Some(configuration) = inputs.configuration.as_ref().filter(|_| is_own || inputs.has_settings) else {
            return;
        };
        let settings = self.settings.of(tenant);
        let limits = limits_of(&settings);
        let alertmanagers = settings.ruler_alertmanager_urls();
        let mut groups = match inputs.sources.of_tenant(tenant).any(|source| *source == Source::Defaults) {
            _ if is_own => configuration.groups.clone(),
            true => self.default_rules.of_other_tenant(&configuration.groups),
            false => Vec::new(),
        };
        self.default_rules.add_site_labels(&mut groups);
        let mut mistakes = self.default_rules.change(&mut groups, inputs.sources.of_tenant(tenant));
        // The groups that the operator gives to another tenant must displace none of its own.
        let given = if is_own { 0 } else { groups.len() };
        let mut of_api = Vec::new();
        mistakes.extend(inputs.sources.add_groups(tenant, &configuration.defaults, [&mut groups, &mut of_api]));
        let mut counted = groups.split_off(given);
        // The API counts only its own groups, and one that it has accepted must displace no other.
        let exceeded = [limits.enforce(&mut counted), limits.enforce(&mut of_api)].concat();
        groups.extend(counted.into_iter().chain(of_api));
        let limited = exceeded.len();
        let has_rules = is_own || !groups.is_empty();
        mistakes.extend(exceeded);
        self.ruler.apply(tenant, groups, configuration.context.clone(), &alertmanagers);
        if has_rules {
            self.silences.start(tenant)
        } else {
            self.silences.stop(tenant)
        }
        let warnings: Vec<String> = inputs.sources.warnings(tenant).cloned().collect();
        let mut all = self.applied.lock();
        let before = all.remove(tenant).unwrap_or_default();
        let known: BTreeSet<&String> = before.mistakes.iter().chain(&before.warnings).collect();
        for why in mistakes.iter().chain(&warnings).filter(|why| !known.contains(why)) {
            tracing::warn!(%tenant, why, "rules are not evaluated as they are written");
        }
        if has_rules || !mistakes.is_empty() || !warnings.is_empty() {
            let certain_warnings = inputs.sources.certain_warnings(tenant).cloned().collect();
            all.insert(
                tenant.clone(),
                Applied { limits, alertmanagers, mistakes, limited, warnings, certain_warnings },
            );
        }
    }
}
