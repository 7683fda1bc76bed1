//! The role `ruler`: evaluates its share of the rule groups, and sends alerts.
//!
//! Needs the querier, the engine, the distributor and service discovery. Starts the ruler, the notifier with the discovery of
//! Alertmanagers, and the tasks that renew and schedule silences.

pub(super) mod ring_rules;

use std::collections::BTreeMap;
use std::sync::Arc;

use alertmanager::{Schedules, renew_silences};
use config::Loaded;
use config::alerting::Alertmanager;
use config::relabel::compile;
use discovery::{Context, Discovered, Discoverer};
use model::{Labels, LabelsBuilder, NameScheme, RingName};
use notifier::Notifier;
use parking_lot::Mutex;
use promql::ParseOptions;
use ruler::{RingRules, Ruler};
use rules::{Defaults, Group};
use stdx::Tasks;
use tokio::sync::watch;

use crate::addresses::{external_address, http_address, member_name};
use crate::process::Process;
use crate::rule_files;
use crate::services::Services;

/// A running ruler, with its Alertmanagers.
pub(crate) struct RulerRole {
    pub(crate) ruler: Arc<Ruler>,
    pub(crate) notifier: Notifier,
    pub(crate) schedules: Schedules,
    /// The discovery of Alertmanagers.
    pub(crate) context: Context,
    discoverers: Mutex<BTreeMap<String, Discovery>>,
    /// The external URL, without a slash at its end.
    external_url: String,
    /// The syntax that expressions may use.
    syntax: ParseOptions,
    queue_capacity: usize,
    batch_size: usize,
    objects: Mutex<RuleObjects>,
}

/// The PrometheusRule objects of Kubernetes clusters.
#[derive(Default)]
struct RuleObjects {
    /// The groups of `rule_files` as of the last reload, beside which the objects are evaluated.
    of_files: Vec<Group>,
    /// The objects that come with the scrapers of rings.
    rings: BTreeMap<RingName, Arc<RingRules>>,
    /// Why these may be out of date.
    ring_warnings: Vec<String>,
    /// The rule files of the objects beside this ruler, by name.
    files: BTreeMap<String, String>,
    /// The mistakes in those that are left out.
    rejected: Vec<String>,
}

/// The discovery of a group of Alertmanagers.
struct Discovery {
    discoverer: Discoverer,
    /// The task that passes on what is discovered.
    passing: Tasks,
}

impl RulerRole {
    pub(super) fn start(process: &Process, services: &Services) -> Arc<Self> {
        let (flags, clock, registry, tasks) = (&process.flags, &process.clock, &process.registry, &process.tasks);
        let (client, engine, rules) = (&services.client, &services.engine, &flags.rules);
        let config = ruler::Config {
            name: member_name(flags),
            incarnation: process.rng.u64(),
            address: http_address(flags),
            tenant: flags.scrape.tenant.clone(),
            max_concurrency: rules.max_concurrency,
            max_results: rules.max_results,
            max_catch_up: rules.max_catch_up,
            resend_delay: rules.resend_delay,
            outage_tolerance: rules.outage_tolerance,
            grace_period: rules.grace_period,
            optional_metrics: rules.optional_metrics.clone(),
        };
        let notifier = Notifier::new(clock.clone(), registry, tasks);
        if rules.renews_silences {
            tasks.spawn_until_stopped("silences", renew_silences(notifier.clone(), clock.clone(), rules.resend_delay));
        }
        let state = process.shared_state(client);
        let schedules = Schedules::new(state.clone(), flags.scrape.tenant.clone(), notifier.clone(), clock.clone());
        tasks.spawn_until_stopped("silence-schedules", schedules.clone().run(process.rng.fork()));
        let (querier, tenant) = (services.querier().clone(), flags.scrape.tenant.clone());
        let environment = ruler::Environment {
            cluster: Arc::new(client.clone()),
            sink: services.distributor().clone(),
            state,
            engine: engine.clone(),
            query_memory: flags.query.memory_limit,
            storage: move |consistency, batch| match batch {
                Some(metrics) => querier.storage_for(&tenant, consistency, metrics),
                None => querier.storage(&tenant, consistency),
            },
            notifier: notifier.clone(),
            clock: clock.clone(),
            registry: registry.clone(),
            tasks: tasks.clone(),
        };
        Arc::new(Self {
            ruler: Arc::new(Ruler::start(config, environment)),
            notifier,
            schedules,
            context: services.discovery.clone(),
            discoverers: Mutex::default(),
            external_url: external_address(flags).trim_end_matches('/').to_owned(),
            syntax: engine.options().features.parse,
            queue_capacity: rules.queue_capacity,
            batch_size: rules.batch_size,
            objects: Mutex::default(),
        })
    }

    /// Replaces the PrometheusRule objects.
    pub(crate) fn set_objects(&self, files: BTreeMap<String, String>) {
        self.objects.lock().files = files;
    }

    /// Replaces the groups of `rule_files`.
    pub(crate) fn set_files(&self, groups: Vec<Group>) {
        self.objects.lock().of_files = groups;
    }

    /// Replaces the objects of rings. Returns whether they have changed.
    pub(crate) fn set_rings(&self, rings: BTreeMap<RingName, Arc<RingRules>>, warnings: Vec<String>) -> bool {
        let mut objects = self.objects.lock();
        objects.ring_warnings = warnings;
        std::mem::replace(&mut objects.rings, rings) != objects.rings
    }

    /// Why rules are left out or out of date, and why alerts do not arrive.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let objects = self.objects.lock();
        [objects.rejected.clone(), objects.ring_warnings.clone(), self.notifier.problems()].concat()
    }

    /// Applies a configuration with its rule files and the PrometheusRule objects.
    ///
    /// # Errors
    /// Settings of Alertmanagers that can't be used.
    pub(crate) fn reload(&self, loaded: &Loaded) -> Result<(), String> {
        let mut objects = self.objects.lock();
        let mut groups = objects.of_files.clone();
        let defaults = self.defaults(loaded);
        let before = std::mem::take(&mut objects.rejected);
        let mut rejected = Vec::new();
        let own = objects.files.iter().map(|(name, text)| (name.clone(), text, Labels::empty()));
        let of_rings = objects.rings.iter().flat_map(|(ring, rules)| {
            rules.files.iter().map(move |(name, text)| (format!("{name} of ring {ring}"), text, rules.scope_of(name)))
        });
        for (name, text, scope) in own.chain(of_rings) {
            match rule_files::parse(&format!("PrometheusRule {name}"), text, &defaults) {
                Ok(found) => groups.extend(found.into_iter().map(|group| group.within(&scope))),
                Err(mistakes) => rejected.extend(mistakes),
            }
        }
        for why in rejected.iter().filter(|why| !before.contains(why)) {
            tracing::warn!(why, "a PrometheusRule object is invalid, and left out");
        }
        objects.rejected = rejected;
        self.apply(groups, loaded)
    }

    /// Reads the rule files of a configuration.
    ///
    /// # Errors
    /// All mistakes in them.
    pub(crate) fn load(&self, loaded: &Loaded) -> Result<Vec<Group>, String> {
        let patterns = loaded.config.rule_files.iter().map(|pattern| pattern.as_str());
        rule_files::load(patterns, &self.defaults(loaded))
    }

    fn defaults(&self, loaded: &Loaded) -> Defaults {
        let global = &loaded.config.global;
        Defaults {
            interval: global.evaluation_interval,
            query_offset: global.rule_query_offset,
            syntax: self.syntax,
            names: global.names(),
        }
    }

    /// Applies a configuration with its groups.
    ///
    /// # Errors
    /// If the settings of an Alertmanager can't be used.
    fn apply(&self, groups: Vec<Group>, loaded: &Loaded) -> Result<(), String> {
        let (global, alerting) = (&loaded.config.global, &loaded.config.alerting);
        let (names, external_labels) = (global.names(), global.external_labels());
        let fail = |error: relabel::Error| format!("alerting: {error}");
        let settings = notifier::Settings {
            external_labels: external_labels.clone(),
            alert_relabel: compile(&alerting.alert_relabel_configs, names).map_err(fail)?,
            queue_capacity: self.queue_capacity,
            batch_size: self.batch_size,
        };
        let named: Vec<(String, &Alertmanager)> =
            (0..).zip(&alerting.alertmanagers).map(|(index, config)| (format!("config-{index}"), config)).collect();
        let groups_of_alertmanagers = named.iter().map(|(name, config)| group_of(name, config, names));
        let alertmanagers = groups_of_alertmanagers.collect::<Result<_, _>>().map_err(fail)?;
        self.notifier.apply(settings, alertmanagers)?;
        self.discover(&named);
        self.ruler.apply(groups, rules::Context { external_labels, external_url: self.external_url.clone() });
        Ok(())
    }

    fn discover(&self, named: &[(String, &Alertmanager)]) {
        let mut discoverers = self.discoverers.lock();
        let mut before = std::mem::take(&mut *discoverers);
        for (name, config) in named {
            let mechanisms = config.discovery.mechanisms();
            let discoverer = match before.remove(name) {
                Some(Discovery { mut discoverer, passing }) => {
                    passing.stop();
                    discoverer.reload(mechanisms);
                    discoverer
                }
                None => Discoverer::start(name, mechanisms, self.context.clone()),
            };
            let passing = self.context.tasks.child();
            let work = pass_on(self.notifier.clone(), name.clone(), discoverer.discovered());
            passing.spawn_until_stopped("alertmanagers", work);
            discoverers.insert(name.clone(), Discovery { discoverer, passing });
        }
        before.into_values().for_each(|removed| removed.passing.stop());
    }
}

fn group_of(name: &str, config: &Alertmanager, names: NameScheme) -> Result<notifier::AlertmanagerSet, relabel::Error> {
    Ok(notifier::AlertmanagerSet {
        name: name.to_owned(),
        client: config.http.client(),
        timeout: config.timeout,
        scheme: config.scheme.clone(),
        path_prefix: config.path_prefix.clone(),
        relabel: compile(&config.relabel_configs, names)?,
        alert_relabel: compile(&config.alert_relabel_configs, names)?,
    })
}

/// Tells the notifier which Alertmanagers are discovered.
async fn pass_on(notifier: Notifier, group: String, mut discovered: watch::Receiver<Discovered>) {
    loop {
        let found = discovered.borrow_and_update().clone();
        if found.is_complete || !found.groups.is_empty() {
            let targets = found.groups.iter().flat_map(|group| {
                group.targets.iter().map(|target| with_defaults(target, &group.labels)).collect::<Vec<_>>()
            });
            notifier.set_targets(&group, targets.collect());
        }
        if discovered.changed().await.is_err() {
            return;
        }
    }
}

fn with_defaults(target: &Labels, of_group: &Labels) -> Labels {
    let mut labels = LabelsBuilder::from(of_group);
    for (name, value) in target.iter() {
        labels.set(name, value);
    }
    labels.build()
}
