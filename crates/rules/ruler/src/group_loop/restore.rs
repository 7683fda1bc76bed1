//! Continues the alerts of rules that another ruler, a former process or another subgroup has evaluated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use rules::{Alerts, Rule};
use shared_state::{Found, SharedState, StateError};

use super::subgroup_state::SubgroupState;
use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::groups::plan::Plan;
use crate::groups::schedule::Tick;
use crate::output::saved;
use crate::output::saved::{Loaded, Saved};
use crate::reading::sets::SetQueries;
use crate::services::Services;
use crate::state::from_series;
use crate::state::rule_state::RuleState;
use crate::waits::import_wait::ImportedAlerts;

/// The longest time that a group waits for meta.
const LONGEST_WAIT: Duration = Duration::from_secs(5);
/// How many rules of a group are saved at once.
const CONCURRENCY: usize = 32;

/// The alerts of a group at a tick.
#[derive(Clone, Copy)]
pub(crate) struct Continuity<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) order: &'a Order,
    pub(crate) tick: Tick,
    pub(crate) services: &'a Services,
}

impl<'a> Continuity<'a> {
    /// The alerting rules with their states in some subgroups.
    fn alerting<'p>(
        self,
        subgroups: impl IntoIterator<Item = &'p mut SubgroupState>,
    ) -> Vec<(&'a Rule, &'p mut RuleState)> {
        let states = subgroups.into_iter().flat_map(|subgroup| &mut subgroup.rules);
        let states =
            states.filter_map(|(id, state)| Some((&self.plan.group.rules[*self.plan.positions.get(id)?], state)));
        states.filter(|(rule, _)| rule.alerting().is_some()).collect()
    }

    fn meta(self) -> SharedState {
        self.services.alert_store.state.with_limit(self.order.group.interval.min(LONGEST_WAIT))
    }

    fn load(self, found: &Found, rule: &Rule, subgroup: &Subgroup) -> Option<Loaded> {
        saved::load(found, rule, subgroup, self.order, self.tick.at.tick_ms, &self.services.alert_store)
    }

    /// The subgroups of all known sites, whether or not this group is divided.
    fn known_sites(self) -> Vec<Subgroup> {
        self.services.sites.now().division.sites.iter().cloned().map(Subgroup::Site).collect()
    }

    /// The saved alerts of a rule in a subgroup. An undivided rule also gets the alerts that it has saved for sites while it was divided.
    fn load_all(self, found: &Found, rule: &Rule, subgroup: &Subgroup) -> Option<Loaded> {
        let own = self.load(found, rule, subgroup);
        if rule.undivided.is_none() {
            return own;
        }
        let of_sites = self.known_sites().into_iter().filter_map(|site| self.load(found, rule, &site));
        of_sites.fold(own, |rest, of_site| Some(of_site.moved_into(rest)))
    }

    /// Restores the alerts of those rules that have not done so yet. A rule for which that fails is not evaluated, and tries again.
    pub(crate) async fn restore(self, subgroups: &mut BTreeMap<Subgroup, SubgroupState>) {
        let mut waiting = self.alerting(subgroups.values_mut());
        waiting.retain(|(_, state)| state.reads_saved_alerts());
        if waiting.is_empty() {
            return;
        }
        let mut wanted: Vec<(&Rule, &Subgroup)> =
            waiting.iter().flat_map(|(rule, state)| [(*rule, state.subgroup()), (*rule, &Subgroup::Rest)]).collect();
        let sites = self.known_sites();
        let undivided = waiting.iter().filter(|(rule, _)| rule.undivided.is_some());
        wanted.extend(undivided.flat_map(|(rule, _)| sites.iter().map(|site| (*rule, site))));
        let found = saved::read(wanted.into_iter(), &self.meta(), &self.services.storage.tenant).await;
        let outcome: Result<(), Failure> = match found {
            Ok(found) => {
                let queries = SetQueries::new(from_series::queries(&self.services.storage), &self.order.division, None);
                let work = waiting.into_iter().map(|(rule, state)| self.restore_rule(rule, state, &found, &queries));
                join_all(work.collect::<Vec<_>>()).await.into_iter().collect()
            }
            Err(error) => Err(Failure::temporary(error.to_string())),
        };
        if let Err(error) = outcome {
            let group = &self.plan.group;
            tracing::warn!(file = group.file, group = group.name, %error, "can't restore the state of alerts");
        }
    }

    async fn restore_rule(
        self,
        rule: &Rule,
        state: &mut RuleState,
        found: &Found,
        queries: &SetQueries,
    ) -> Result<(), Failure> {
        let Self { order, services, tick, .. } = self;
        let subgroup = state.subgroup().clone();
        let from_series = async || {
            let _permit = services.permits.present.acquire().await;
            from_series::restore(
                rule,
                order,
                tick.at,
                services,
                &queries.for_subgroups(rule, std::slice::from_ref(&subgroup))?,
            )
            .await
        };
        // A site that is new has its alerts in the rest.
        let of_rest = || {
            let Loaded { mut alerts, tick_ms, .. } = self.load(found, rule, &Subgroup::Rest)?;
            alerts.take_if(|labels| order.division.subgroup_of(labels) != subgroup);
            Some(Loaded { saved: Saved::unsaved(&subgroup), alerts, tick_ms })
        };
        let imported = services.import.alerts(tick, services.alert_store.outage_tolerance);
        if let Some(mut loaded) = self.load_all(found, rule, &subgroup).or_else(of_rest) {
            if loaded.alerts.has_unnamed() {
                match from_series().await {
                    Ok(of_series) => loaded.alerts.name_like(of_series),
                    Err(error) => tracing::warn!(
                        rule = rule.name,
                        %error,
                        "can't read the labels of saved alerts; those that have ended will expire in Alertmanager"
                    ),
                }
            }
            state.resume(loaded);
        } else if imported == ImportedAlerts::Pending {
            // The rule waits for the import, and tries again at the next tick.
        } else if imported == ImportedAlerts::Stored
            || found.upgraded_ago.is_some_and(|ago| ago <= services.alert_store.outage_tolerance)
            || order.configured.has_twin(rule)
        {
            // Prometheus and earlier releases have left only series, and the key of a rule with a twin changes with its expression.
            state.begin_with(from_series().await?);
        } else {
            state.begin_with(Alerts::default());
        }
        Ok(())
    }

    /// Saves those alerts of the rest that belong to a site for that site, and forgets them.
    pub(crate) async fn give_to_sites(self, rest: &mut SubgroupState) {
        let Self { order, services, .. } = self;
        let mut saving = Vec::new();
        for (rule, state) in self.alerting([rest]) {
            let mut by_site: BTreeMap<Subgroup, Vec<_>> = BTreeMap::new();
            for alert in
                state.alerts_mut().take_if(|labels| order.division.subgroup_of_alert(rule, labels) != Subgroup::Rest)
            {
                by_site.entry(order.division.subgroup_of(&alert.labels)).or_default().push(alert);
            }
            let tick_ms = state.alerts_tick_ms().max(self.tick.previous().as_ms());
            saving.extend(by_site.into_iter().map(|(site, alerts)| async move {
                // The site's own alerts win, as when it is restored: a hand-over can leave older ones in the saved rest.
                let found = saved::read([(rule, &site)].into_iter(), &self.meta(), &services.storage.tenant).await?;
                if self.load(&found, rule, &site).is_some() {
                    return Ok(());
                }
                Saved::unsaved(&site)
                    .save(rule, &Alerts::from_iter(alerts), tick_ms, order, &services.alert_store)
                    .await
            }));
        }
        self.write("can't hand alerts over to their sites", saving).await;
    }

    /// Adds the alerts of sites that are no subgroups any more to the rest. Returns false if they can't be read.
    pub(crate) async fn take_from_sites(self, rest: &mut SubgroupState, sites: &BTreeSet<Subgroup>) -> bool {
        let rules = self.alerting([rest]);
        let wanted: Vec<_> = rules.iter().flat_map(|(rule, _)| sites.iter().map(|site| (*rule, site))).collect();
        let is_restored = rules.iter().all(|(_, state)| !state.needs_restoring());
        let found = saved::read(wanted.into_iter(), &self.meta(), &self.services.storage.tenant).await;
        let Ok(found) = found else { return false };
        if !is_restored {
            return false;
        }
        let mut deleting = Vec::new();
        for (rule, state) in rules {
            for Loaded { saved, alerts, .. } in sites.iter().filter_map(|site| self.load(&found, rule, site)) {
                state.alerts_mut().absorb(alerts);
                deleting.push(async move { saved.delete(&self.services.alert_store).await });
            }
        }
        self.write("the saved alerts of a former site stay until they expire", deleting).await;
        true
    }

    /// Saves the alerts of the rules that were evaluated at the tick. What fails is saved with the next one.
    pub(crate) async fn save(self, subgroups: &mut BTreeMap<Subgroup, SubgroupState>) {
        let rules =
            self.alerting(subgroups.values_mut()).into_iter().filter(|(_, state)| state.has_something_to_save());
        let saving = rules.map(|(rule, state)| state.save(rule, self.tick, self.order, &self.services.alert_store));
        self.write("can't save the state of alerts", saving.collect()).await;
    }

    /// Runs changes of the shared state for a limited time, and logs a failure.
    async fn write(self, problem: &str, changes: Vec<impl Future<Output = Result<(), StateError>>>) {
        if changes.is_empty() {
            return;
        }
        let writing = async {
            let outcomes: Vec<_> = stream::iter(changes).buffer_unordered(CONCURRENCY).collect().await;
            outcomes.into_iter().collect()
        };
        let group = &self.plan.group;
        let limit = LONGEST_WAIT.min(group.interval / 2);
        let error = match self.services.clock.timeout(limit, writing).await {
            Some(Ok::<(), StateError>(())) => return,
            Some(Err(error)) => error.to_string(),
            None => format!("meta has not answered within {limit:?}"),
        };
        tracing::warn!(file = group.file, group = group.name, error, "{problem}");
    }
}
