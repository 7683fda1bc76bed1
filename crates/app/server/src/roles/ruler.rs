//! The role `ruler`: evaluates its share of the rule groups, and sends alerts.
//!
//! Needs the querier, the engine, the distributor and service discovery. Starts the ruler, the notifier with the discovery of
//! Alertmanagers, and the tasks that renew and schedule silences.

mod default_rules;
mod earlier_alerts;
mod in_meta;
mod receivers;
pub(super) mod ring_rules;
mod silences;
mod storage;
mod tenant_files;
mod tenants;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use config::Loaded;
use config::alerting::Alertmanager;
use config::relabel::compile;
use discovery::{Context, Discovered, Discoverer};
use engine::Engine;
use frontend::PastDays;
use model::{Labels, LabelsBuilder, NameScheme, TenantId};
use notifier::{Notifier, Notifiers};
use parking_lot::Mutex;
use promql::ParseOptions;
use ruler::{EngineOf, Ruler};
use rules::Group;
use stdx::{CpuPool, Tasks};
use tokio::sync::watch;

use self::default_rules::DefaultRules;
use self::silences::Silences;
use self::tenants::{Configuration, TenantRules};
use crate::addresses::{external_address, http_address, member_name};
use crate::process::Process;
use crate::rule_files;
use crate::rule_sources::Offers;
use crate::services::Services;

/// A running ruler, with its Alertmanagers.
pub(crate) struct RulerRole {
    pub(crate) query_log: watch::Sender<Option<ruler::QueryLog>>,
    pub(crate) ruler: Arc<Ruler>,
    pub(crate) rules: Arc<TenantRules>,
    pub(crate) notifiers: Notifiers,
    pub(crate) silences: Silences,
    /// The discovery of Alertmanagers.
    pub(crate) context: Context,
    discoverers: Mutex<BTreeMap<String, Discovery>>,
    /// The external URL, without a slash at its end.
    external_url: String,
    /// The syntax that expressions may use.
    pub(crate) syntax: ParseOptions,
    tenants_path: Option<PathBuf>,
    queue_capacity: usize,
    batch_size: usize,
}

/// The rule files of a configuration that is not active yet.
pub(crate) struct RuleFiles {
    of_config: Vec<Group>,
    of_tenants: Offers,
}

/// The discovery of a group of Alertmanagers.
struct Discovery {
    discoverer: Discoverer,
    /// The task that passes on what is discovered.
    passing: Tasks,
}

impl RulerRole {
    pub(super) fn start(process: &Process, services: &Services) -> Arc<Self> {
        let flags = &process.flags;
        let clock = &process.clock;
        let registry = &process.registry;
        let tasks = &process.tasks;
        let client = &services.client;
        let rules = &flags.rules;
        let own = &flags.scrape.tenant;
        let config = ruler::Config {
            name: member_name(flags),
            incarnation: process.rng.u64(),
            address: http_address(flags),
            tenant: own.clone(),
            max_concurrency: rules.max_concurrency,
            max_total_concurrency: rules.max_total_concurrency,
            has_other_tenants: rules.has_other_tenants(),
            max_results: rules.max_results,
            max_catch_up: rules.max_catch_up,
            resend_delay: rules.resend_delay,
            outage_tolerance: rules.outage_tolerance,
            grace_period: rules.grace_period,
            optional_metrics: rules.optional_metrics.clone(),
            optional_metrics_in: rules.optional_metrics_in.clone(),
            site_label: rules.site_label.clone(),
            late_site_limit: rules.late_site_limit,
            never_waited_for: rules.never_waited_for.clone(),
        };
        let notifiers = Notifiers::new(Notifier::new(clock.clone(), registry, tasks), own.clone());
        let state = process.shared_state(client);
        let silences = Silences::new(process, notifiers.clone(), state.clone());
        let query_log = watch::Sender::new(None);
        let environment = ruler::Environment {
            query_log: query_log.subscribe(),
            cluster: Arc::new(client.clone()),
            sink: services.distributor().clone(),
            state: state.clone(),
            engine: engines(process, services),
            query_memory: process.sizes.query,
            past_days: PastDays::new(
                process.sizes.results_cache,
                &process.query_memory,
                clock.clone(),
                process.pools.evaluating.clone(),
            ),
            result_memory: process.sizes.rule_results,
            settings: services.tenants.clone(),
            storage: storage::of_rules(services.querier().clone(), process.refusal_of_samples.subscribe()),
            import: process.import.clone(),
            receivers_missing: receivers::missing(client),
            notifiers: notifiers.clone(),
            clock: clock.clone(),
            registry: registry.clone(),
            tasks: tasks.clone(),
        };
        let ruler = Arc::new(Ruler::start(config, environment));
        earlier_alerts::keep(process, &state, ruler.clone(), notifiers.common().clone());
        let of_tenants = TenantRules::new(
            ruler.clone(),
            own.clone(),
            services.tenants.clone(),
            silences.clone(),
            DefaultRules::new(flags),
            registry,
        );
        let of_tenants = Arc::new(of_tenants);
        in_meta::follow_settings(process, services, of_tenants.clone());
        in_meta::follow_groups(process, services, of_tenants.clone());
        in_meta::follow_ring_tenants(process, ruler.ring_tenants(), of_tenants.clone());
        Arc::new(Self {
            query_log,
            ruler,
            rules: of_tenants,
            notifiers,
            silences,
            context: services.discovery.clone(),
            discoverers: Mutex::default(),
            external_url: external_address(flags).trim_end_matches('/').to_owned(),
            syntax: services.engine.options().features.parse,
            tenants_path: rules.tenants_path.clone(),
            queue_capacity: rules.queue_capacity,
            batch_size: rules.batch_size,
        })
    }

    /// Why rules of a tenant are left out or out of date, and why its alerts do not arrive.
    pub(crate) fn warnings(&self, tenant: &TenantId) -> Vec<String> {
        [self.rules.warnings(tenant), self.notifiers.problems(tenant)].concat()
    }

    /// The settings that name rule files, each with whether rules were found there.
    pub(crate) fn file_settings(&self, loaded: &Loaded) -> Vec<(&'static str, bool)> {
        let of_config =
            (!loaded.config.rule_files.is_empty()).then(|| ("rule_files", self.rules.has_configured_groups()));
        let has_files = || self.rules.files().values().any(|offer| !offer.sources.is_empty());
        of_config.into_iter().chain(self.tenants_path.as_ref().map(|_| ("rules.tenants-path", has_files()))).collect()
    }

    /// Reads the rule files of a configuration, and those of tenants.
    ///
    /// # Errors
    /// All mistakes in the former. Those in the files of a tenant are warnings for that tenant.
    pub(crate) fn load(&self, loaded: &Loaded) -> Result<RuleFiles> {
        let patterns = loaded.config.rule_files.iter().map(|pattern| pattern.as_str());
        let defaults = rule_files::defaults(loaded, self.syntax);
        let of_tenants =
            self.tenants_path.as_ref().map(|path| tenant_files::read(path, &defaults, &self.rules.files()));
        Ok(RuleFiles {
            of_config: rule_files::load(patterns, &defaults)?,
            of_tenants: of_tenants.transpose()?.unwrap_or_default(),
        })
    }

    /// Applies a configuration with its rule files.
    ///
    /// # Errors
    /// If the settings of an Alertmanager can't be used.
    pub(crate) fn apply(&self, files: RuleFiles, loaded: &Loaded) -> Result<()> {
        let global = &loaded.config.global;
        let alerting = &loaded.config.alerting;
        let names = global.names();
        let external_labels = global.external_labels();
        let settings = notifier::Settings {
            external_labels: external_labels.clone(),
            alert_relabel: compile(&alerting.alert_relabel_configs, names).context("alerting")?,
            queue_capacity: self.queue_capacity,
            batch_size: self.batch_size,
        };
        let named: Vec<(String, &Alertmanager)> =
            (0..).zip(&alerting.alertmanagers).map(|(index, config)| (format!("config-{index}"), config)).collect();
        let groups_of_alertmanagers = named.iter().map(|(name, config)| group_of(name, config, names));
        let alertmanagers = groups_of_alertmanagers.collect::<Result<_, _>>().context("alerting")?;
        self.notifiers.common().apply(settings, alertmanagers)?;
        self.discover(&named);
        let configuration = Configuration {
            groups: files.of_config,
            defaults: rule_files::defaults(loaded, self.syntax),
            context: rules::Context { external_labels, external_url: self.external_url.clone() },
        };
        self.rules.configure(configuration, files.of_tenants);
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
            let work = pass_on(self.notifiers.common().clone(), name.clone(), discoverer.discovered());
            passing.spawn_until_stopped("alertmanagers", work);
            discoverers.insert(name.clone(), Discovery { discoverer, passing });
        }
        before.into_values().for_each(|removed| removed.passing.stop());
    }
}

/// The rules of other tenants than `--scrape.tenant` have threads of their own, so that they wait neither for those of another tenant
/// nor for queries. A pool without work has no threads.
fn engines(process: &Process, services: &Services) -> EngineOf {
    let own = process.flags.scrape.tenant.clone();
    let engine = services.engine.clone();
    let clock = process.clock.clone();
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get).div_ceil(2);
    let threads = threads.min(process.flags.rules.max_concurrency.max(1));
    Box::new(move |tenant| match *tenant == own {
        true => engine.clone(),
        false => Engine::new(engine.options().clone(), clock.clone(), CpuPool::new(threads)),
    })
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
