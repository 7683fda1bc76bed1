//! The checks of `ctl doctor` and of the web pages.

use proto::health::Check;

/// What is known about a check.
pub(crate) struct Advice {
    pub(crate) check: Check,
    /// The name of its runbook, and mostly of an alert.
    pub(crate) id: &'static str,
    /// The command to run next.
    pub(crate) next: &'static str,
}

const fn advice(check: Check, id: &'static str, next: &'static str) -> Advice {
    Advice { check, id, next }
}

/// All checks. Causes come before their symptoms, and what can wait comes last.
pub(crate) const CHECKS: &[Advice] = &[
    advice(
        Check::CertificateExpired,
        "RingwoodCertificateExpiring",
        "openssl x509 -noout -dates -issuer -in CERTIFICATE",
    ),
    advice(Check::ConnectionRefused, "RingwoodDown", "ringwood ctl doctor --cluster.peers=INGESTERS"),
    advice(Check::ClusterReplaced, "RingwoodClusterReplaced", "ringwood ctl recover bucket --dry-run"),
    advice(Check::LockedOut, "RingwoodClusterReplaced", "restart the process"),
    advice(Check::ProcessFailed, "RingwoodDown", "ringwood ctl events --kind=node"),
    advice(Check::CrashLooping, "RingwoodCrashLooping", "kubectl describe pod POD, or systemctl status ringwood"),
    advice(Check::ZoneDown, "RingwoodDown", "ringwood ctl nodes"),
    advice(Check::NodeDown, "RingwoodDown", "ringwood ctl events --kind=node"),
    advice(Check::ProcessDown, "RingwoodDown", "ringwood ctl events --kind=node"),
    advice(Check::RoleMissing, "RingwoodWorkMissing", "ringwood ctl events --kind=node"),
    advice(Check::ClockSkew, "RingwoodClockSkew", "timedatectl status"),
    advice(Check::DiskFilling, "RingwoodDiskFilling", "df -h"),
    advice(Check::FilesShort, "RingwoodFilesShort", "cat /proc/PID/limits"),
    advice(Check::MemoryShort, "RingwoodMemoryShort", "ringwood tool query ringwood_memory_used_bytes"),
    advice(Check::SeriesExploding, "RingwoodSeriesExploding", "open the web page Cardinality"),
    advice(Check::MemoryBudgetReached, "RingwoodMemoryBudgetReached", "open the web page Cardinality"),
    advice(Check::LogSlow, "RingwoodLogSlow", "iostat -x 5"),
    advice(Check::LinkFailing, "RingwoodFollowerLagging", "ringwood ctl nodes"),
    advice(Check::BucketNotOwned, "RingwoodBucketNotOwned", "ringwood ctl catalog rebuild --dry-run"),
    advice(Check::BucketsDiffer, "RingwoodBucketsDiffer", "ringwood ctl status"),
    advice(Check::BucketFailing, "RingwoodBucketFailing", "ringwood ctl status"),
    advice(Check::ReplicaDamaged, "RingwoodReplicaDamaged", "ringwood ctl shards"),
    advice(Check::Panicked, "RingwoodDown", "ringwood ctl doctor --bundle=bundle.tar.gz"),
    advice(Check::ShardWithoutLeader, "RingwoodShardWithoutLeader", "ringwood ctl shards"),
    advice(Check::ReadsFailing, "RingwoodReadsFailing", "ringwood ctl status"),
    advice(Check::FollowerLagging, "RingwoodFollowerLagging", "ringwood ctl shards"),
    advice(Check::ShippingStuck, "RingwoodShippingStuck", "ringwood ctl shards"),
    advice(Check::ConfigReloadFailed, "RingwoodConfigReloadFailed", "ringwood ctl events --kind=reload"),
    advice(Check::TenantsFileInvalid, "RingwoodTenantsFileInvalid", "ringwood ctl events --kind=reload"),
    advice(Check::TlsFilesInvalid, "RingwoodTlsFilesInvalid", "journalctl --unit=ringwood, or kubectl logs POD"),
    advice(Check::DiscoveryFailing, "RingwoodDiscoveryFailing", "journalctl --unit=ringwood, or kubectl logs POD"),
    advice(Check::RingSilent, "RingwoodRingSilent", "ringwood ctl clusters list"),
    advice(Check::RingFallsBehind, "RingwoodRingFallsBehind", "ringwood ctl clusters list"),
    advice(Check::TenantLimitReached, "RingwoodTenantLimitReached", "ringwood ctl tenant show"),
    advice(Check::SeriesRefused, "RingwoodSeriesRefused", "ringwood ctl events --kind=limit"),
    advice(Check::ScrapeLimitHit, "RingwoodScrapeLimitHit", "ringwood tool query 'up == 0'"),
    advice(Check::ScrapeBufferFilling, "RingwoodScrapeBufferFilling", "ringwood ctl clusters list"),
    advice(Check::CompactionInputDamaged, "RingwoodCompactionInputDamaged", "ringwood ctl status"),
    advice(Check::CompactionFailing, "RingwoodCompactionFailing", "ringwood ctl status"),
    advice(Check::RulesInvalid, "RingwoodRulesInvalid", "open the web page Rules"),
    advice(
        Check::RulesFailing,
        "RingwoodRulesFailing",
        "ringwood tool query 'increase(ringwood_rule_evaluation_failures_total[5m]) > 0'",
    ),
    advice(
        Check::RuleGroupsPaused,
        "RingwoodRuleGroupsPaused",
        "ringwood tool query 'ringwood_rule_groups_paused > 0'",
    ),
    advice(Check::RulesMissed, "RingwoodRulesMissed", "ringwood tool query ringwood_rule_group_last_duration_seconds"),
    advice(Check::NotificationsFailing, "RingwoodNotificationsFailing", "amtool cluster show"),
    advice(
        Check::PushesRefused,
        "RingwoodPushesRefused",
        "ringwood tool query 'rate(ringwood_api_rejected_samples_total[5m])'",
    ),
    advice(Check::SitesCollide, "RingwoodSitesCollide", "compare the external_labels of the sites"),
    advice(Check::RemoteWriteFailing, "RingwoodRemoteWriteFailing", "journalctl --unit=ringwood, or kubectl logs POD"),
    advice(Check::WorkMissing, "RingwoodWorkMissing", "ringwood ctl events --kind=reload"),
    advice(Check::PushesStopped, "RingwoodWorkMissing", "kubectl logs POD, for the sender at that site"),
    advice(Check::ScrapesMissed, "RingwoodScrapesMissed", "ringwood tool query 'topk(5, scrape_duration_seconds)'"),
    advice(Check::SamplesRejected, "RingwoodSamplesRejected", "open the web page Targets"),
    advice(Check::EntryNotApplied, "RingwoodEntryNotApplied", "ringwood ctl drop list"),
    advice(Check::QueriesLimited, "RingwoodQueriesLimited", "open the web page Queries"),
    advice(Check::BackupFailing, "RingwoodBackupFailing", "ringwood ctl events --kind=backup"),
    advice(Check::AbandonedHistory, "RingwoodAbandonedHistory", "ringwood ctl recover bucket --dry-run"),
    advice(
        Check::RetentionNeedsConfirmation,
        "RingwoodRetentionNeedsConfirmation",
        "ringwood ctl retention confirm --dry-run",
    ),
    advice(Check::HistoryNearLimit, "RingwoodHistoryNearLimit", "ringwood ctl retention show"),
    advice(Check::DeletionFailing, "RingwoodDeletionFailing", "ringwood ctl status"),
    advice(
        Check::SharedStateFilling,
        "RingwoodSharedStateFilling",
        "ringwood tool query ringwood_shared_state_usage_ratio",
    ),
    advice(Check::TargetsDiffer, "RingwoodTargetsDiffer", "ringwood ctl status"),
    advice(Check::RenewalOverdue, "RingwoodRenewalOverdue", "ringwood ctl clusters list"),
    advice(Check::WarningsRepeated, "RingwoodWarningsRepeated", "journalctl --unit=ringwood, or kubectl logs POD"),
    advice(
        Check::CertificateExpiring,
        "RingwoodCertificateExpiring",
        "openssl x509 -noout -dates -issuer -in CERTIFICATE",
    ),
    advice(Check::ExternalLabelsOverridden, "RingwoodExternalLabelsOverridden", "ringwood tool query METRIC"),
    advice(Check::VersionsDiffer, "RingwoodVersionsDiffer", "ringwood ctl status --output=json"),
    advice(Check::SettingsDiffer, "RingwoodSettingsDiffer", "ringwood ctl status --output=json"),
    advice(Check::Unknown, "RingwoodVersionsDiffer", "ringwood --version"),
];

/// What a scraper behind a gateway may report about itself. The cluster checks its certificate.
pub const CHECKS_OF_EDGES: [Check; 18] = [
    Check::Panicked,
    Check::ClockSkew,
    Check::FilesShort,
    Check::MemoryShort,
    Check::ConfigReloadFailed,
    Check::TlsFilesInvalid,
    Check::DiscoveryFailing,
    Check::RingSilent,
    Check::TenantLimitReached,
    Check::SeriesRefused,
    Check::ScrapeLimitHit,
    Check::ScrapeBufferFilling,
    Check::ScrapesMissed,
    Check::SamplesRejected,
    Check::EntryNotApplied,
    Check::TargetsDiffer,
    Check::WarningsRepeated,
    Check::ExternalLabelsOverridden,
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The alerts without a check of their name, each with the check that finds the same cause.
    const FOUND_BY: [(&str, Check); 6] = [
        ("KubeClusterSilent", Check::PushesStopped),
        ("RingwoodCompactionStuck", Check::CompactionFailing),
        ("RingwoodPushesUnauthorized", Check::PushesRefused),
        ("RingwoodScraperLeaseLost", Check::ProcessDown),
        ("RingwoodTenantNearLimit", Check::TenantLimitReached),
        ("RingwoodTenantRateLimited", Check::TenantLimitReached),
    ];
    /// No metric has the outcome of `ctl backup`, versions differ during each upgrade, and an exporter's own labels are no incident.
    const WITHOUT_ALERT: [&str; 3] =
        ["RingwoodBackupFailing", "RingwoodExternalLabelsOverridden", "RingwoodVersionsDiffer"];
    /// These are among the default rules for Kubernetes.
    const DEFAULT_ALERTS: [&str; 4] =
        ["KubeClusterSilent", "RingwoodDiscoveryFailing", "RingwoodSamplesRejected", "RingwoodScrapeLimitHit"];

    #[test]
    fn alerts_and_checks_are_one_list() {
        let defaults = "../../../deploy/helm/ringwood/rules/kubernetes/alert-monitoring.yml";
        let defaults = std::fs::read_to_string(defaults).unwrap();
        assert!(DEFAULT_ALERTS.iter().all(|alert| defaults.contains(&format!("- alert: {alert}\n"))));
        let rules = std::fs::read_to_string("../../../deploy/helm/ringwood/rules/ringwood.yml").unwrap();
        let alerts = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
        let alerts: BTreeSet<&str> = alerts.chain(WITHOUT_ALERT).chain(DEFAULT_ALERTS).collect();
        let checks: BTreeSet<&str> = CHECKS.iter().map(|it| it.id).chain(FOUND_BY.map(|(alert, _)| alert)).collect();
        assert_eq!(alerts, checks);
    }

    #[test]
    fn each_check_has_a_runbook() {
        for check in (0..).map_while(|number| Check::try_from(number).ok()) {
            let id = CHECKS.iter().find(|it| it.check == check).unwrap().id;
            assert!(std::fs::exists(format!("../../../docs/runbooks/{id}.md")).unwrap(), "{id}");
        }
    }
}
