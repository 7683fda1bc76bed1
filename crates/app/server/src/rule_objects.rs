//! The PrometheusRule objects of a Kubernetes cluster.

mod enforcing;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use kubernetes::{ApiServer, Failure, Kind, Metadata, Selectors};
use model::Labels;
use monitor_watch::{Event, Prometheus, PrometheusWatch, Subject, write_events};
use promql::ParseOptions;
use ruler::{Offer, RingRules};
use rules::FileOptions;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;

use self::enforcing::{Enforcing, Resource};
use crate::edge_alertmanager_configs;
use crate::flags::ServerFlags;
use crate::process::Process;
use crate::reload::Settings;
use crate::rule_sources::{self, Offers, Origin, Source};

/// How long to wait for further changes after the first.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// The annotation of an object of a ring whose rules see the series of all rings, with the value `global`.
const SCOPE: &str = "ringwood/scope";

#[derive(Deserialize)]
struct PrometheusRule {
    metadata: Metadata,
    #[serde(default)]
    spec: Value,
}

impl Kind for PrometheusRule {
    const GROUP: &'static str = "monitoring.coreos.com";
    const VERSION: &'static str = "v1";
    const PLURAL: &'static str = "prometheusrules";
    const IS_NAMESPACED: bool = true;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}

impl PrometheusRule {
    /// The label that restricts its rules to its namespace, if one does.
    fn enforced_label<'a>(&self, prometheus: &'a Prometheus) -> Option<&'a str> {
        prometheus.enforced_label_of_rules(&self.metadata.namespace, &self.metadata.name)
    }

    fn file(&self, prometheus: &Prometheus) -> String {
        let mut file = rule_file(&self.spec);
        // A file of another type has no rules.
        if let (Some(label), Some(fields)) = (self.enforced_label(prometheus), file.as_object_mut()) {
            let enforced = json!({"label": label, "namespace": self.metadata.namespace});
            fields.insert("enforced_namespace".to_owned(), enforced);
        }
        file.to_string()
    }

    /// The file for the rulers of the centre. A ruler of 0.6 either evaluates it as restricted, or refuses it.
    fn file_for_ring(&self, prometheus: &Prometheus) -> String {
        let file = self.file(prometheus);
        self.enforced_label(prometheus).and_then(|_| rules::without_enforced_namespace(&file)).unwrap_or(file)
    }

    /// The event that tells its author why rulers skip it, if it is invalid.
    fn event(&self, syntax: ParseOptions) -> Option<Event> {
        let options = FileOptions { syntax, ..FileOptions::default() };
        let mistakes = rules::read_file(&rule_file(&self.spec).to_string(), &options).err()?;
        Some(Event {
            subject: Subject::of_kind("PrometheusRule", Self::VERSION, &self.metadata),
            reason: "InvalidConfiguration",
            message: format!("all rules of this object are skipped: {}", mistakes.first()?.message),
        })
    }
}

/// Follows the objects that the flags select. A ruler evaluates their rules; a scraper without one offers them to all rulers,
/// together with its changes to the central alerts. An invalid object gets an event.
///
/// # Errors
/// If the settings for the API server can't work.
pub(crate) fn follow(process: &Process, settings: &Arc<Settings>) -> Result<()> {
    let is_of_ring = settings.scraper().is_some() && process.flags.scrape.ring.is_named();
    if is_of_ring && process.flags.kubernetes.monitors()?.is_none() {
        settings.offering.confirm_labels();
    }
    let label = process.flags.kubernetes.rules();
    if process.flags.rules.alert_changes.is_some() && (label.is_none() || settings.ruler().is_some()) {
        offer(RingRules::default(), settings, &process.flags);
    }
    let Some(label) = label else { return Ok(()) };
    let kubernetes = match (settings.ruler(), settings.kubernetes()) {
        (Some(ruler), _) => &ruler.context.kubernetes,
        (None, Some(kubernetes)) if is_of_ring => {
            settings.offering.set_offer(Offer::Loading);
            if process.flags.cluster.gateway.is_some() {
                edge_alertmanager_configs::report(process, kubernetes)?;
            }
            kubernetes
        }
        // The command line of any other process is refused.
        _ => return Ok(()),
    };
    let selectors = Selectors { label, ..Selectors::default() };
    let objects = kubernetes.watch::<PrometheusRule>(&ApiServer::InCluster, None, &selectors);
    let objects = objects.context("--kubernetes.rules")?;
    let prometheus = process.flags.kubernetes.monitors()?.map(|config| PrometheusWatch::new(&config, kubernetes));
    let prometheus = prometheus.transpose().context("--kubernetes.prometheus")?;
    let requests = kubernetes.requests(&ApiServer::InCluster).context("--kubernetes.rules")?;
    let (events, current) = watch::channel(BTreeSet::new());
    process.tasks.spawn_until_stopped("rule-events", write_events(current, requests, process.clock.clone()));
    // A scraper does not know which features the rulers of the centre have.
    let syntax = settings.ruler().map_or(ParseOptions::ALL, |ruler| ruler.syntax);
    let settings = settings.clone();
    let clock = process.clock.clone();
    let cpu = process.pools.evaluating.clone();
    let flags = Arc::new(process.flags.clone());
    process.tasks.spawn_until_stopped("rule-objects", async move {
        let mut enforcing = Enforcing::new(prometheus);
        let mut needs_applying = true;
        loop {
            let is_changed;
            (enforcing, is_changed) = cpu.run(move || enforcing.updated()).await;
            // A scraper that may not list the objects must not make rulers drop those that they have.
            let status = objects.status();
            // Without their definition there are none, and its changes to alerts need not wait.
            let has_only_changes =
                flags.rules.alert_changes.is_some() && !status.failure.as_ref().is_some_and(Failure::is_forbidden);
            let is_listed =
                status.is_complete || status.is_settled() && (settings.ruler().is_some() || has_only_changes);
            if is_listed && (needs_applying || is_changed) {
                objects.take_changes();
                let found = objects.objects();
                let resource = enforcing.resource.clone();
                let settings = settings.clone();
                let flags = flags.clone();
                let invalid = cpu.run(move || {
                    apply(&found, &resource, &settings, &flags);
                    found.iter().filter_map(|object| object.event(syntax)).collect()
                });
                events.send_replace(invalid.await);
            }
            needs_applying = tokio::select! {
                biased;
                () = objects.changed() => true,
                () = enforcing.changed(&clock) => false,
            };
            clock.sleep(SETTLE_TIME).await;
        }
    });
    Ok(())
}

fn apply(objects: &[Arc<PrometheusRule>], resource: &Resource, settings: &Settings, flags: &ServerFlags) {
    let prometheus = match resource {
        Resource::Known(prometheus) => prometheus,
        Resource::Loading => return,
        Resource::Unreadable(why) => {
            tracing::error!(why, "can't apply the PrometheusRule objects of the Kubernetes cluster");
            if let Some(ruler) = settings.ruler() {
                let offer = rule_sources::Offer { warnings: vec![why.clone()], ..Default::default() };
                ruler.rules.offer(Origin::Objects, [(flags.scrape.tenant.clone(), offer)].into());
            }
            return;
        }
    };
    if let Some(ruler) = settings.ruler() {
        ruler.rules.offer(Origin::Objects, by_tenant(objects, prometheus, flags));
        tracing::info!(count = objects.len(), "applied the PrometheusRule objects of the Kubernetes cluster");
        return;
    }
    let name = |object: &Arc<PrometheusRule>| object.metadata.key().to_string();
    let files = objects.iter().map(|object| (name(object), object.file_for_ring(prometheus))).collect();
    let global =
        objects.iter().filter(|object| object.metadata.annotations.get(SCOPE).is_some_and(|scope| scope == "global"));
    offer(RingRules { files, global: global.map(name).collect(), ..RingRules::default() }, settings, flags);
}

fn offer(mut rules: RingRules, settings: &Settings, flags: &ServerFlags) {
    if flags.scrape.exports_labels() {
        rules.enforce_labels();
    }
    let changes = flags.rules.alert_changes.clone().unwrap_or_default();
    settings.offering.set_offer(Offer::Loaded(rules.with_alert_changes(&changes)));
}

/// Only its namespace decides the tenant of an object: whoever may write the object could set a label or an annotation.
fn by_tenant(objects: &[Arc<PrometheusRule>], prometheus: &Prometheus, flags: &ServerFlags) -> Offers {
    let mut named: Vec<_> = objects.iter().map(|it| (format!("PrometheusRule {}", it.metadata.key()), it)).collect();
    named.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut offers = Offers::new();
    let own = &flags.scrape.tenant;
    for (name, object) in named {
        let tenant = flags.rules.namespace_tenants.iter().find_map(|rule| rule.of(&object.metadata.namespace));
        match tenant.unwrap_or_else(|| Ok(own.clone())) {
            Ok(tenant) => {
                let source = Source::File {
                    name,
                    text: object.file(prometheus).into(),
                    scope: Labels::empty(),
                    is_enforced: false,
                };
                offers.entry(tenant).or_default().sources.push(source);
            }
            Err(why) => {
                let warning = format!("{name} is left out: --rules.namespace-tenant: {why}");
                offers.entry(own.clone()).or_default().warnings.push(warning);
            }
        }
    }
    offers
}

/// The rule file of an object. Like prometheus-operator with its definition, this drops empty fields and those that Prometheus lacks,
/// such as Thanos' `partial_response_strategy`.
fn rule_file(spec: &Value) -> Value {
    let mut file = spec.clone();
    keep_fields(&mut file, &["groups"]);
    for group in items(&mut file, "groups") {
        keep_fields(group, &["name", "interval", "query_offset", "limit", "labels", "rules"]);
        for rule in items(group, "rules") {
            keep_fields(rule, &["record", "alert", "expr", "for", "keep_firing_for", "labels", "annotations"]);
        }
    }
    file
}

fn keep_fields(object: &mut Value, names: &[&str]) {
    if let Value::Object(fields) = object {
        fields.retain(|name, value| names.contains(&name.as_str()) && !value.is_null() && *value != "");
    }
}

fn items<'a>(object: &'a mut Value, name: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    object.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::rule_file;

    #[test]
    fn empty_fields_and_those_of_thanos_are_dropped() {
        let rule = json!({"alert": "A", "expr": 1, "for": "", "labels": {"team": ""}, "record": ""});
        let group = json!({"interval": "", "name": "a", "partial_response_strategy": "warn", "rules": [rule]});
        let expected = r#"{"groups":[{"name":"a","rules":[{"alert":"A","expr":1,"labels":{"team":""}}]}]}"#;
        assert_eq!(rule_file(&json!({"groups": [group]})).to_string(), expected);
    }
}
