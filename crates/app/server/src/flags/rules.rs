//! The flags for rules and alerts.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use model::{METRIC_NAME, MatchOp, Matcher, Selector, TenantId};
use ruler::AlertChanges;
use shared_flags::duration;

/// The flags for rules and alerts.
#[derive(Clone, Debug, Args)]
pub(crate) struct RuleFlags {
    /// Maximum time without evaluations after which the state of alerts is restored.
    #[arg(
        long = "rules.alert.for-outage-tolerance",
        env = "RINGWOOD_RULES_ALERT_FOR_OUTAGE_TOLERANCE",
        default_value = "1h",
        value_parser = duration
    )]
    pub(crate) outage_tolerance: Duration,
    /// Minimum time between an outage and the firing of a restored alert, if its `for` is at least this long.
    #[arg(
        long = "rules.alert.for-grace-period",
        env = "RINGWOOD_RULES_ALERT_FOR_GRACE_PERIOD",
        default_value = "10m",
        value_parser = duration
    )]
    pub(crate) grace_period: Duration,
    /// Minimum time to wait before an alert is sent again to the Alertmanagers.
    #[arg(
        long = "rules.alert.resend-delay",
        env = "RINGWOOD_RULES_ALERT_RESEND_DELAY",
        default_value = "1m",
        value_parser = duration
    )]
    pub(crate) resend_delay: Duration,
    /// Maximum number of rules of one tenant that are evaluated concurrently. Rules that need the results of others wait for these.
    #[arg(long = "rules.max-concurrent-evals", env = "RINGWOOD_RULES_MAX_CONCURRENT_EVALS", default_value_t = 4)]
    pub(crate) max_concurrency: usize,
    /// The same for all tenants together, apart from that of `--scrape.tenant`.
    #[arg(
        long = "rules.max-total-concurrent-evals",
        env = "RINGWOOD_RULES_MAX_TOTAL_CONCURRENT_EVALS",
        default_value_t = 64
    )]
    pub(crate) max_total_concurrency: usize,
    /// Serve the configuration API of Mimir's ruler, and evaluate the groups that tenants store through it. Rulers need this flag, too.
    #[arg(long = "rules.enable-config-api", env = "RINGWOOD_RULES_ENABLE_CONFIG_API")]
    pub(crate) enables_config_api: bool,
    /// Directory with the rule files of tenants, as TENANT/FILE.yml. It is read with each reload.
    #[arg(long = "rules.tenants-path", env = "RINGWOOD_RULES_TENANTS_PATH")]
    pub(crate) tenants_path: Option<PathBuf>,
    /// The tenant of the PrometheusRule objects in the namespaces that match a regular expression. `{namespace}` in the tenant stands for
    /// the namespace. May be repeated: the first match counts, and other objects belong to `--scrape.tenant`.
    #[arg(
        long = "rules.namespace-tenant",
        env = "RINGWOOD_RULES_NAMESPACE_TENANT",
        value_name = "REGEX=TENANT",
        value_parser = NamespaceTenant::parse
    )]
    pub(crate) namespace_tenants: Vec<NamespaceTenant>,
    /// Evaluate the PrometheusRule objects of rings that have another tenant than `--scrape.tenant`, each in the tenant of its ring.
    #[arg(long = "rules.rings-of-all-tenants", env = "RINGWOOD_RULES_RINGS_OF_ALL_TENANTS")]
    pub(crate) has_rings_of_all_tenants: bool,
    /// Regular expression for the paths of those `rule_files` that are also evaluated in each other tenant that has a named ring.
    #[arg(long = "rules.for-all-tenants", env = "RINGWOOD_RULES_FOR_ALL_TENANTS", value_name = "FILES", value_parser = names)]
    pub(crate) for_all_tenants: Option<Matcher>,
    /// Regular expression for the paths of those `rule_files` whose alerts a ring may change for the site that has its name.
    #[arg(long = "rules.sites-may-change", env = "RINGWOOD_RULES_SITES_MAY_CHANGE", value_name = "FILES", value_parser = names)]
    pub(crate) sites_may_change: Option<Matcher>,
    /// Regular expression for the paths of those `rule_files` whose recorded series get the external labels of their site's ring.
    #[arg(long = "rules.with-site-labels", env = "RINGWOOD_RULES_WITH_SITE_LABELS", value_name = "FILES", value_parser = names)]
    pub(crate) with_site_labels: Option<Matcher>,
    /// For the scrapers of a named ring: changes to the central alerts about its site, such as
    /// {"A": {"disabled": true}, "B": {"for": "30m", "severity": "info"}}. Rulers need `--rules.sites-may-change`.
    #[arg(long = "rules.alert-changes", env = "RINGWOOD_RULES_ALERT_CHANGES", value_name = "JSON")]
    pub(crate) alert_changes: Option<AlertChanges>,
    /// How far back evaluations are made up for that were missed, because no ruler or no storage was there. 0: not at all.
    #[arg(
        long = "rules.max-catch-up",
        env = "RINGWOOD_RULES_MAX_CATCH_UP",
        default_value = "1h",
        value_parser = duration
    )]
    pub(crate) max_catch_up: Duration,
    /// Label that names the site of a series. Rules that preserve it are evaluated by site, and a new cluster places
    /// series by it. Empty: no rule is divided.
    #[arg(long = "rules.site-label", env = "RINGWOOD_RULES_SITE_LABEL", default_value = "cluster", value_parser = site_label)]
    pub(crate) site_label: String,
    /// How long the rules of a site that delivers nothing wait for its samples, and its firing alerts are kept. 0: rules never wait.
    #[arg(
        long = "rules.late-site-limit",
        env = "RINGWOOD_RULES_LATE_SITE_LIMIT",
        default_value = "1h",
        value_parser = duration
    )]
    pub(crate) late_site_limit: Duration,
    /// Selector for the series `up` of pushing sites or targets that rules never wait for, such as {cluster=~"laptop-.*"}. May be
    /// repeated.
    #[arg(long = "rules.never-wait-for", env = "RINGWOOD_RULES_NEVER_WAIT_FOR", value_name = "SELECTOR", value_parser = selector)]
    pub(crate) never_waited_for: Vec<Selector>,
    /// Maximum number of alerts that wait for an Alertmanager. Above it, the oldest are dropped.
    #[arg(
        long = "alertmanager.notification-queue-capacity",
        env = "RINGWOOD_ALERTMANAGER_NOTIFICATION_QUEUE_CAPACITY",
        default_value_t = 10_000
    )]
    pub(crate) queue_capacity: usize,
    /// Maximum number of alerts in a request to an Alertmanager.
    #[arg(
        long = "alertmanager.notification-batch-size",
        env = "RINGWOOD_ALERTMANAGER_NOTIFICATION_BATCH_SIZE",
        default_value_t = 256
    )]
    pub(crate) batch_size: usize,
    /// Regular expression for the names of metrics that may have no series. Rules that select others without series get a warning.
    #[arg(long = "rules.optional-metrics", env = "RINGWOOD_RULES_OPTIONAL_METRICS", value_parser = names)]
    pub(crate) optional_metrics: Option<Matcher>,
    /// Regular expression for the paths of rule files in which all metrics may have no series.
    #[arg(long = "rules.optional-metrics-in", env = "RINGWOOD_RULES_OPTIONAL_METRICS_IN", value_name = "FILES", value_parser = names)]
    pub(crate) optional_metrics_in: Option<Matcher>,
    /// Maximum number of series in the result of a rule. A rule with more fails. 0: no limit.
    #[arg(long = "rules.max-results", env = "RINGWOOD_RULES_MAX_RESULTS", default_value_t = 999_999)]
    pub(crate) max_results: usize,
    /// Let users of the API and of the web pages evaluate recording rules over the past.
    #[arg(long = "rules.enable-backfill", env = "RINGWOOD_RULES_ENABLE_BACKFILL")]
    pub(crate) enables_backfill: bool,
    /// Extend silences whose comment begins with `[until resolved]` for as long as they mute an alert.
    #[arg(long = "alertmanager.renew-silences", env = "RINGWOOD_ALERTMANAGER_RENEW_SILENCES")]
    pub(crate) renews_silences: bool,
}

impl RuleFlags {
    /// The label that names sites, also if no group is divided.
    pub(crate) fn label_of_sites(&self) -> ring::SiteLabel {
        ring::SiteLabel::new(&self.site_label)
    }

    /// Whether rules may belong to other tenants than that of the process.
    pub(crate) fn has_other_tenants(&self) -> bool {
        self.enables_config_api
            || self.tenants_path.is_some()
            || !self.namespace_tenants.is_empty()
            || self.has_rings_of_all_tenants
            || self.for_all_tenants.is_some()
    }
}

/// A value of `--rules.namespace-tenant`.
#[derive(Clone, Debug)]
pub(crate) struct NamespaceTenant {
    namespaces: Matcher,
    tenant: String,
}

impl NamespaceTenant {
    const PLACEHOLDER: &str = "{namespace}";

    fn parse(text: &str) -> Result<Self> {
        let (pattern, tenant) = text.rsplit_once('=').context("expected REGEX=TENANT, such as team-.*={namespace}")?;
        shared_flags::tenant(&tenant.replace(Self::PLACEHOLDER, "a"))?;
        let namespaces = Matcher::new(MatchOp::Regex, "namespace", pattern)?;
        Ok(Self { namespaces, tenant: tenant.to_owned() })
    }

    /// The tenant of a namespace, if that matches. It may be invalid.
    pub(crate) fn of(&self, namespace: &str) -> Option<Result<TenantId>> {
        self.namespaces
            .matches(namespace)
            .then(|| shared_flags::tenant(&self.tenant.replace(Self::PLACEHOLDER, namespace)))
    }
}

fn names(pattern: &str) -> Result<Matcher> {
    Ok(Matcher::new(MatchOp::Regex, METRIC_NAME, pattern)?)
}

fn selector(text: &str) -> Result<Selector> {
    Ok(Selector(promql::parse_selector(text, &promql::ParseOptions::default())?.into()))
}

fn site_label(name: &str) -> Result<String> {
    let is_reserved = name.starts_with("__") || ["alertname", "alertstate", "le"].contains(&name);
    ensure!(!is_reserved, "the label {name} has another meaning");
    Ok(name.to_owned())
}
