//! The flags for rules and alerts.

use std::time::Duration;

use clap::Args;
use model::{METRIC_NAME, MatchOp, Matcher};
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
    /// Maximum number of rules that are evaluated concurrently. Rules that need the results of others wait for these.
    #[arg(long = "rules.max-concurrent-evals", env = "RINGWOOD_RULES_MAX_CONCURRENT_EVALS", default_value_t = 4)]
    pub(crate) max_concurrency: usize,
    /// How far back evaluations are made up for that were missed, because no ruler or no storage was there. 0: not at all.
    #[arg(
        long = "rules.max-catch-up",
        env = "RINGWOOD_RULES_MAX_CATCH_UP",
        default_value = "1h",
        value_parser = duration
    )]
    pub(crate) max_catch_up: Duration,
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
    #[arg(long = "rules.optional-metrics", env = "RINGWOOD_RULES_OPTIONAL_METRICS", value_parser = metric_names)]
    pub(crate) optional_metrics: Option<Matcher>,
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

fn metric_names(pattern: &str) -> Result<Matcher, String> {
    Matcher::new(MatchOp::Regex, METRIC_NAME, pattern).map_err(|error| error.to_string())
}
