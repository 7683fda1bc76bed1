//! Flags, feature flags and environment variables that a server refuses, because ignoring them would be a silent fault.
//!
//! Each function returns messages that name the setting and what to do instead.

use std::ffi::OsString;

use transport::Role;

use super::ServerFlags;

/// Environment variables that are no longer read, with their replacements. An unknown flag is an error, but an unknown variable
/// can't be one: Kubernetes sets variables with the prefix `RINGWOOD_` for a Service of that name.
const REMOVED_VARIABLES: [(&str, &str); 4] = [
    ("RINGWOOD_STORAGE_SNAPSHOT_BYTES", "RINGWOOD_STORAGE_MAX_REPLAY_BYTES"),
    ("RINGWOOD_REPLICATION", "RINGWOOD_REPLICATION_FACTOR"),
    ("RINGWOOD_BLOCK_WINDOW", "RINGWOOD_BLOCK_DURATION"),
    ("RINGWOOD_PLACEMENT_MOVE_BYTES_PER_SECOND", "RINGWOOD_PLACEMENT_COPY_RATE_LIMIT"),
];

/// The features of Prometheus that change results, and that Ringwood lacks.
const MISSING_FEATURES: [&str; 3] =
    ["metadata-default-time-range", "metadata-relabeling", "promql-native-histograms-as-classic"];

/// The refusals of values of `--enable-feature`.
pub(crate) fn of_features(features: &[String]) -> impl Iterator<Item = String> {
    let missing = features.iter().filter(|feature| MISSING_FEATURES.contains(&feature.as_str()));
    missing.map(|feature| format!("--enable-feature: Ringwood does not support {feature}: remove it"))
}

/// The refusals of removed variables. `value_of` reads the environment.
pub(super) fn of_variables(value_of: impl Fn(&str) -> Option<OsString>) -> impl Iterator<Item = String> {
    let is_set = move |variable: &str| value_of(variable).is_some_and(|value| !value.is_empty());
    let set = REMOVED_VARIABLES.into_iter().filter(move |(variable, _)| is_set(variable));
    set.map(|(variable, replacement)| format!("{variable} is no longer read: rename it to {replacement}"))
}

/// The refusals of flags that the process would ignore, because of its roles or because another flag is missing.
pub(super) fn of_roles(flags: &ServerFlags) -> impl Iterator<Item = String> + use<> {
    let is_ruler = flags.has(Role::Ruler);
    let is_of_ring = flags.has(Role::Scraper) && flags.scrape.ring.is_named();
    let reads_objects = flags.kubernetes.rules().is_some();
    let refusals = [
        (
            reads_objects && !is_ruler && !is_of_ring,
            "--kubernetes.rules: set it only on rulers, and on scrapers with --scrape.ring",
        ),
        (
            flags.rules.alert_changes.is_some() && !is_of_ring,
            "--rules.alert-changes: set it only on scrapers with --scrape.ring",
        ),
        (
            reads_objects && !is_ruler && !flags.rules.namespace_tenants.is_empty(),
            "--rules.namespace-tenant: set it only on rulers. All objects of a ring belong to its --scrape.tenant",
        ),
        (
            flags.has(Role::Scraper) && !is_of_ring && flags.scrape.exports_labels(),
            "--scrape.enforce-external-labels: remove it, or set --scrape.ring. Only a named ring stores its external labels",
        ),
        (
            flags.has(Role::Ingester) && flags.storage.bucket_url.is_none() && !flags.storage.bucket_setting.is_empty(),
            "--bucket.setting: remove it, or set --bucket.url. Without that flag, blocks are stored in --storage.path",
        ),
    ];
    refusals.into_iter().filter(|(applies, _)| *applies).map(|(_, refusal)| refusal.to_owned())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::flags::shown::read_command_line;

    fn refusal(line: &str) -> Option<String> {
        let arguments = ["ringwood"].into_iter().chain(line.split(' ')).map(OsString::from);
        read_command_line::<ServerFlags>(arguments, |flags| flags).err().map(|error| error.to_string())
    }

    #[test]
    fn flags_that_would_change_results_or_lose_rules_are_refused_by_name() {
        for (line, name) in [
            ("--enable-feature=search-api,metadata-relabeling", "metadata-relabeling"),
            ("--scrape.name-escaping-scheme underscores", "--scrape.name-escaping-scheme"),
            ("--query.convert-classic-histograms-from=nhcb", "--query.convert-classic-histograms-from"),
            ("--role=scraper --kubernetes.rules", "--kubernetes.rules"),
            ("--role=scraper --scrape.ring=a --kubernetes.rules --rules.namespace-tenant=b=c", "namespace-tenant"),
            ("--scrape.enforce-external-labels", "--scrape.ring"),
            ("--bucket.setting=aws_region=a", "--bucket.url"),
        ] {
            assert!(refusal(line).is_some_and(|refusal| refusal.contains(name)), "{line}");
        }
    }

    #[test]
    fn harmless_flags_and_default_values_are_accepted() {
        for line in [
            "--enable-feature=memory-snapshot-on-shutdown --web.page-title=a",
            "--scrape.name-escaping-scheme=values --query.convert-classic-histograms-from=",
            "--role=scraper --scrape.ring=a --kubernetes.rules",
            "--role=ruler --kubernetes.rules --rules.namespace-tenant=b=c",
            "--scrape.enforce-external-labels=false --bucket.url=s3://a --bucket.setting=aws_region=a",
        ] {
            assert_eq!(refusal(line), None, "{line}");
        }
    }

    #[test]
    fn the_refusal_of_a_removed_variable_names_one_that_is_read() {
        let set = ["RINGWOOD_BLOCK_WINDOW", "RINGWOOD_PORT", "RINGWOOD_QUERIER_SERVICE_HOST"];
        let refusals: Vec<_> = of_variables(|variable| set.contains(&variable).then(|| "1".into())).collect();
        assert_eq!(refusals, ["RINGWOOD_BLOCK_WINDOW is no longer read: rename it to RINGWOOD_BLOCK_DURATION"]);
        let command = ServerFlags::command();
        let is_read = |variable: &str| command.get_arguments().any(|flag| flag.get_env() == Some(variable.as_ref()));
        for (variable, replacement) in REMOVED_VARIABLES {
            assert!(!is_read(variable) && is_read(replacement), "{variable}");
        }
    }
}
