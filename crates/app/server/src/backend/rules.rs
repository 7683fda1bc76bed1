//! The rule groups of all rulers, and the Alertmanagers of this one.

mod alertmanager;
mod backfill;

use std::collections::BTreeMap;

use api::{
    Alert, AlertingRule, AlertmanagerRequest, Alertmanagers, Backfilled, Rule, RuleGroup, RuleGroups, RulesBackend,
    Scope, WriteError,
};
use bytes::Bytes;
use cluster_state::ScraperId;
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::WorkerRing;
use model::{TenantId, TimeRange, Timestamp};
use ruler::{GroupStatus, Health, RuleStatus};
use series::QueryError;

use super::ProcessBackend;
use crate::roles::ruler::RulerRole;

impl RulesBackend for ProcessBackend {
    fn rule_groups<'a>(&'a self, tenant: &'a TenantId, scope: Scope) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        self.all_rule_groups(tenant, scope).map(Ok).boxed()
    }

    fn rule_objects(&self, known: &str) -> String {
        self.settings.offering.answer(known)
    }

    fn backfill<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: &'a str,
        range: TimeRange,
    ) -> BoxFuture<'a, Result<Backfilled, WriteError>> {
        self.backfill_rules(tenant, metric, range).boxed()
    }

    fn alertmanagers(&self, tenant: Option<&TenantId>) -> Alertmanagers {
        let ruler = tenant.map_or(self.settings.ruler(), |tenant| self.ruler_of(tenant).ok());
        let found = ruler.map(|ruler| ruler.notifier.alertmanagers());
        found
            .map_or_else(Alertmanagers::default, |found| Alertmanagers { active: found.active, dropped: found.dropped })
    }

    fn alertmanager<'a>(
        &'a self,
        tenant: &'a TenantId,
        request: AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), String>> {
        self.ask_alertmanager(tenant, request).boxed()
    }
}

impl ProcessBackend {
    /// The rules of a tenant, if this process evaluates them.
    fn ruler_of(&self, tenant: &TenantId) -> Result<&RulerRole, String> {
        if *tenant != self.flags.scrape.tenant {
            return Err(format!("the rules of this process, and their alerts, belong to another tenant than {tenant}"));
        }
        self.settings.ruler().ok_or_else(|| "this process is no ruler: it has no rules and no Alertmanager".to_owned())
    }

    /// All groups, each with the status that its owner has.
    async fn all_rule_groups(&self, tenant: &TenantId, scope: Scope) -> RuleGroups {
        if *tenant != self.flags.scrape.tenant {
            return RuleGroups::default();
        }
        let ruler = self.settings.ruler();
        let own = ruler.map_or_else(Vec::new, |role| role.ruler.groups());
        let own = own.iter().map(group_of);
        let mut groups: BTreeMap<(String, String), RuleGroup> =
            own.map(|group| ((group.file.clone(), group.name.clone()), group)).collect();
        if scope == Scope::Process {
            let warnings = ruler.map_or_else(Vec::new, RulerRole::warnings);
            return RuleGroups { groups: groups.into_values().collect(), warnings };
        }
        let ring = WorkerRing::Rulers.of_tenant(tenant, self.client.state().feature_level);
        let is_other = |id: &ScraperId| id.ring == ring && !(ruler.is_some() && id.name == self.scraper.name);
        let ask = |address: String| async move { self.peers.rule_groups(&address, tenant).await };
        let (answers, mut warnings) = self.ask_others(is_other, ask).await;
        warnings.extend(ruler.into_iter().flat_map(RulerRole::warnings));
        warnings.extend(answers.iter().flat_map(|answer| answer.warnings.clone()));
        for group in answers.into_iter().flat_map(|answer| answer.groups) {
            let known = groups.entry((group.file.clone(), group.name.clone())).or_default();
            if known.name.is_empty() || group.last_evaluation > known.last_evaluation {
                *known = group;
            }
        }
        RuleGroups { groups: groups.into_values().collect(), warnings }
    }
}

fn group_of(status: &GroupStatus) -> RuleGroup {
    let group = &status.group;
    RuleGroup {
        name: group.name.clone(),
        file: group.file.clone(),
        rules: group
            .rules
            .iter()
            .zip(&status.rules)
            .map(|(rule, own)| rule_of(rule, own, status.findings_of(rule)))
            .collect(),
        interval: group.interval,
        limit: group.limit as u64,
        evaluation_time: status.evaluation_time,
        last_evaluation: status.last_evaluation_ms.map(Timestamp),
    }
}

fn rule_of(rule: &rules::Rule, status: &RuleStatus, findings: &[String]) -> Rule {
    let alerting = rule.alerting().map(|alerting| AlertingRule {
        state: status.state.map_or("unknown", rules::AlertState::as_str).to_owned(),
        hold: alerting.hold,
        keep_firing_for: alerting.keep_firing_for,
        annotations: alerting.annotations.clone(),
        alerts: Some(status.alerts.iter().map(alert_of).collect()),
    });
    let health = match status.health {
        Health::Unknown => "unknown",
        Health::Good => "ok",
        Health::Bad => "err",
    };
    Rule {
        name: rule.name.clone(),
        query: rule.query.clone(),
        labels: rule.labels.clone(),
        health: health.to_owned(),
        warnings: findings.to_vec(),
        last_error: status.last_error.clone(),
        evaluation_time: status.evaluation_time,
        last_evaluation: status.last_evaluation_ms.map(Timestamp),
        alerting,
    }
}

fn alert_of(alert: &rules::Alert) -> Alert {
    Alert {
        labels: alert.labels.clone(),
        annotations: alert.annotations.clone(),
        state: alert.state.as_str().to_owned(),
        active_at: Timestamp(alert.active_at_ms),
        keep_firing_since: alert.keep_firing_since_ms.map(Timestamp),
        value: go_compat::format_float_exponent(alert.value),
    }
}
