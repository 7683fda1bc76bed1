//! The rule groups of all rulers, and the Alertmanagers of this one.

mod alertmanager;
mod backfill;
mod merging;
mod stored;

use std::collections::BTreeMap;

use api::{
    Alert, AlertState, AlertingRule, AlertmanagerError, AlertmanagerRequest, Alertmanagers, BackendError, Backfilled,
    Rule, RuleClass, RuleConfigError, RuleConfigRequest, RuleGroup, RuleGroups, RuleHealth, RulesBackend, Scope,
    SiteSet, WriteError,
};
use bytes::Bytes;
use cluster_state::ScraperId;
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::WorkerRing;
use model::{Matcher, TenantId, TimeRange, Timestamp};
use ruler::{GroupStatus, Health, RuleStatus, SitesStatus};
use rules::Reason;
use series::QueryError;

use super::ProcessBackend;
use crate::roles::ruler::RulerRole;

impl RulesBackend for ProcessBackend {
    fn rule_groups<'a>(&'a self, tenant: &'a TenantId, scope: Scope) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        self.all_rule_groups(tenant, scope).map(Ok).boxed()
    }

    fn rule_config<'a>(
        &'a self,
        tenant: &'a TenantId,
        user: api::RuleConfigUser<'a>,
        request: RuleConfigRequest<'a>,
    ) -> BoxFuture<'a, Result<Option<String>, RuleConfigError>> {
        self.ask_store(tenant, user, request).boxed()
    }

    fn rule_objects(&self, known: &str) -> String {
        self.settings.offering.answer(known)
    }

    fn backfill<'a>(
        &'a self,
        tenant: &'a TenantId,
        matchers: &'a [Matcher],
        metric: &'a str,
        range: TimeRange,
    ) -> BoxFuture<'a, Result<Backfilled, WriteError>> {
        self.backfill_rules(tenant, matchers, metric, range).boxed()
    }

    fn alertmanagers(&self, tenant: Option<&TenantId>) -> Alertmanagers {
        let tenant = tenant.unwrap_or(&self.flags.scrape.tenant);
        let found = self.ruler_of(tenant).ok().map(|ruler| ruler.notifiers.of(tenant).alertmanagers());
        found
            .map_or_else(Alertmanagers::default, |found| Alertmanagers { active: found.active, dropped: found.dropped })
    }

    fn shares_alertmanagers(&self, tenant: &TenantId) -> bool {
        self.flags.rules.has_other_tenants() && self.ruler_of(tenant).is_ok_and(|role| !role.notifiers.has_urls(tenant))
    }

    fn alertmanager<'a>(
        &'a self,
        tenant: &'a TenantId,
        request: AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), AlertmanagerError>> {
        self.ask_alertmanager(tenant, request).boxed()
    }
}

impl ProcessBackend {
    /// The rules of a tenant, if this process evaluates them.
    fn ruler_of(&self, tenant: &TenantId) -> Result<&RulerRole, BackendError> {
        match self.settings.ruler() {
            Some(role) if role.ruler.has_tenant(tenant) => Ok(role),
            Some(_) => Err(BackendError::setup(format!(
                "the rules of this process, and their alerts, belong to another tenant than {tenant}"
            ))),
            None => Err(BackendError::setup("this process is no ruler: it has no rules and no Alertmanager")),
        }
    }

    /// All groups, each with the status that its owners have.
    async fn all_rule_groups(&self, tenant: &TenantId, scope: Scope) -> RuleGroups {
        let ruler = self.settings.ruler();
        let own_warnings = ruler.map_or_else(Vec::new, |role| role.warnings(tenant));
        let own = ruler.map_or_else(Vec::new, |role| role.ruler.groups(tenant));
        let own = own.iter().map(|status| group_of(status, &self.scraper.name));
        let mut groups: BTreeMap<(String, String), RuleGroup> =
            own.map(|group| ((group.file.clone(), group.name.clone()), group)).collect();
        if scope == Scope::Process {
            return RuleGroups { groups: groups.into_values().collect(), warnings: own_warnings };
        }
        // The rulers of this process' tenant may have rules of all tenants, and a tenant may have rulers of its own.
        let rings = [&self.flags.scrape.tenant, tenant].map(|tenant| WorkerRing::Rulers.of_tenant(tenant));
        let is_this = |id: &ScraperId| ruler.is_some() && id.ring == rings[0] && id.name == self.scraper.name;
        let is_other = |id: &ScraperId| rings.contains(&id.ring) && !is_this(id);
        let ask = |ruler| self.peers.rule_groups(ruler, tenant);
        let (answers, mut warnings) = self.ask_others(is_other, ask).await;
        warnings.extend(own_warnings);
        warnings.extend(answers.iter().flat_map(|answer| answer.warnings.clone()));
        for group in answers.into_iter().flat_map(|answer| answer.groups) {
            merging::add(groups.entry((group.file.clone(), group.name.clone())).or_default(), group);
        }
        let groups: Vec<RuleGroup> = groups.into_values().collect();
        if warnings.is_empty() {
            warnings.extend(self.unknown_to_rulers(tenant, &groups).await);
        }
        RuleGroups { groups, warnings }
    }
}

fn group_of(status: &GroupStatus, ruler: &str) -> RuleGroup {
    let group = &status.group;
    let set_of =
        |SitesStatus { owned, late, failing }| SiteSet { ruler: ruler.to_owned(), sites: owned, late, failing };
    RuleGroup {
        name: group.name.clone(),
        file: group.file.clone(),
        matchers: group.restriction.to_string(),
        is_read_only: !group.is_stored,
        rules: group
            .rules
            .iter()
            .zip(&status.rules)
            .enumerate()
            .map(|(at, (rule, own))| rule_of(rule, own, status.findings_of(rule), status.classes.get(at)))
            .collect(),
        interval: group.interval,
        limit: group.limit as u64,
        evaluation_time: status.evaluation_time,
        last_evaluation: status.last_evaluation_ms.map(Timestamp),
        site_sets: status.sites.clone().map(set_of).into_iter().collect(),
        undivided: status.undivided.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}

fn rule_of(rule: &rules::Rule, status: &RuleStatus, findings: &[String], class: Option<&Reason>) -> Rule {
    let alerting = rule.alerting().map(|alerting| AlertingRule {
        state: status.state.map_or(AlertState::Unknown, state_of),
        hold: alerting.hold,
        keep_firing_for: alerting.keep_firing_for,
        annotations: alerting.annotations.clone(),
        alerts: Some(status.alerts.iter().map(alert_of).collect()),
    });
    let health = match status.health {
        Health::Unknown => RuleHealth::Unknown,
        Health::Good => RuleHealth::Ok,
        Health::Bad => RuleHealth::Err,
    };
    Rule {
        name: rule.name.clone(),
        query: rule.query.clone(),
        labels: rule.labels.clone(),
        health,
        warnings: findings.to_vec(),
        last_error: status.last_error.clone(),
        evaluation_time: status.evaluation_time,
        last_evaluation: status.last_evaluation_ms.map(Timestamp),
        alerting,
        class: class.map(|reason| RuleClass { is_on_time: reason.is_on_time(), reason: reason.to_string() }),
        omitted_results: status.omitted.clone(),
    }
}

fn alert_of(alert: &rules::Alert) -> Alert {
    Alert {
        labels: alert.labels.clone(),
        annotations: alert.annotations.clone(),
        state: state_of(alert.state),
        active_at: Timestamp(alert.active_at_ms),
        keep_firing_since: alert.keep_firing_since_ms.map(Timestamp),
        value: go_compat::format_float_exponent(alert.value),
    }
}

fn state_of(state: rules::AlertState) -> AlertState {
    match state {
        rules::AlertState::Inactive => AlertState::Inactive,
        rules::AlertState::Pending => AlertState::Pending,
        rules::AlertState::Firing => AlertState::Firing,
    }
}
