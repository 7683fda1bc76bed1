//! Turns a command line of Prometheus 2 or 3 into one of Ringwood.

use std::collections::BTreeSet;
use std::ffi::OsString;

use anyhow::{Context, Result};
use clap::{Arg, ArgAction, Command};

const NO_TSDB: &str = "samples are stored in shards and a bucket, not in Prometheus' TSDB";
const NO_GO: &str = "it is a setting of Go's runtime";
const NO_CONSOLES: &str = "there are no console templates or user assets";
const ON_TICKS: &str = "scrapes are planned by ticks, which have their own tolerance";
/// The only switch without effect whose feature is always on.
const DRAINS_QUEUE: &str = "alertmanager.drain-notification-queue-on-shutdown";

/// The flags of Prometheus that have no effect here, with the reason. Those with `=` take a value, and behind it is the one that
/// `/api/v1/status/flags` shows. Debian's package has `use-lockfile` and `web.local-assets` in addition. Values that would change
/// results are [refused](refusal_of).
const WITHOUT_EFFECT: [(&[&str], &str); 16] = [
    (
        &[
            "storage.tsdb.max-block-chunk-segment-size=0B",
            "storage.tsdb.wal-segment-size=0B",
            "storage.tsdb.no-lockfile",
            "storage.tsdb.allow-overlapping-blocks",
            "storage.tsdb.allow-overlapping-compaction",
            "storage.tsdb.wal-compression",
            "storage.tsdb.wal-compression-type=none",
            "storage.tsdb.head-chunks-write-queue-size=0",
            "storage.tsdb.samples-per-chunk=0",
            "storage.tsdb.delayed-compaction.max-percent=0",
            "storage.tsdb.delay-compact-file.path=",
            "storage.tsdb.block-reload-interval=0s",
            "storage.agent.wal-segment-size=0B",
            "storage.agent.wal-compression",
            "storage.agent.wal-compression-type=none",
            "storage.agent.wal-truncate-frequency=0s",
            "storage.agent.retention.min-time=0s",
            "storage.agent.retention.max-time=0s",
            "storage.agent.checkpoint-from-in-memory-series",
            "storage.agent.checkpoint-batch-size=0",
            "storage.agent.no-lockfile",
            "storage.tsdb.use-lockfile",
            "storage.agent.use-lockfile",
        ],
        NO_TSDB,
    ),
    (
        &["storage.tsdb.min-block-duration=", "storage.tsdb.max-block-duration="],
        "--block.duration sets the length of blocks, which a Thanos sidecar can't read",
    ),
    (&["auto-gomaxprocs", "auto-gomemlimit", "auto-gomemlimit.ratio=0", "auto-gomemlimit.refresh-interval=0s"], NO_GO),
    (&["web.console.templates=", "web.console.libraries=", "web.user-assets=", "web.local-assets="], NO_CONSOLES),
    (&["scrape.adjust-timestamps", "scrape.timestamp-tolerance=0s"], ON_TICKS),
    (&["scrape.discovery-reload-interval=0s"], "discovered targets are applied as they come"),
    (&["web.page-title="], "the pages have their own titles"),
    (&["web.read-timeout="], "a connection that stalls is closed after --query.timeout"),
    (&["web.max-notifications-subscribers=0"], "subscriptions to notifications are not accepted"),
    (
        &[
            "web.remote-write-receiver.accepted-protobuf-messages=prometheus.WriteRequest,io.prometheus.write.v2.Request",
        ],
        "both versions of remote write are accepted",
    ),
    (&["storage.remote.flush-deadline=0s"], "the next process continues remote write where this one stops"),
    (&[DRAINS_QUEUE], "queued alerts are always sent, within --shutdown.deadline"),
    (&["scrape.name-escaping-scheme="], "each job has metric_name_escaping_scheme in the configuration file"),
    (&["web.metadata.default-time-range=", "query.convert-classic-histograms-from="], "its feature is not implemented"),
    (&["write-documentation"], "--help lists the flags"),
    (&["alertmanager.timeout=0s"], "each Alertmanager has its timeout in the configuration file"),
];
/// Flags of Prometheus that have another name here.
const RENAMED: [(&str, &str); 2] =
    [("storage.tsdb.retention", "storage.tsdb.retention.time"), ("storage.agent.path", "storage.path")];
/// Features of Prometheus 2 that are flags in Prometheus 3 and here.
const FORMER_FEATURES: [(&str, &str); 2] = [
    ("remote-write-receiver", "--web.enable-remote-write-receiver"),
    ("otlp-write-receiver", "--web.enable-otlp-receiver"),
];
/// Flags whose empty value means the default in Prometheus. Templates of service files leave them empty.
const MAY_BE_EMPTY: [&str; 4] = ["web.external-url", "web.config.file", "web.route-prefix", "enable-feature"];
/// Makes the agent's copy of the samples outlast an outage of its endpoints, without growing for ever.
const AGENT_RETENTION: &str = "--storage.tsdb.retention.time=1d";

/// A command line for Ringwood's parser.
#[derive(Debug, Default)]
pub(super) struct Translated {
    pub(super) arguments: Vec<OsString>,
    /// A sentence for each flag that has no effect, or another one than in Prometheus.
    pub(super) warnings: Vec<String>,
    /// A sentence for each flag whose value must not be ignored.
    pub(super) refusals: Vec<String>,
    /// Whether Prometheus would run as an agent.
    pub(super) is_agent: bool,
}

/// Translates the arguments of a server. Those of subcommands, and flags that are unknown to both, stay as they are.
pub(super) fn translate(arguments: Vec<OsString>, command: &Command) -> Translated {
    if arguments.get(1).is_some_and(|first| !first.as_encoded_bytes().starts_with(b"-")) {
        return Translated { arguments, ..Translated::default() };
    }
    let given: BTreeSet<String> = arguments
        .iter()
        .filter_map(|it| it.to_str()?.strip_prefix("--")?.split('=').next())
        .map(str::to_owned)
        .collect();
    let mut out = Translated::default();
    let mut rest = arguments.into_iter().peekable();
    let mut is_agent = false;
    let mut enabled = BTreeSet::new();
    while let Some(argument) = rest.next() {
        let Some(flag) = argument.to_str().and_then(|text| text.strip_prefix("--")) else {
            out.arguments.push(argument);
            continue;
        };
        let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
        let negated = name.strip_prefix("no-").filter(|_| value.is_none());
        let features = (name == "enable-feature").then(|| value.or_else(|| rest.peek()?.to_str())).flatten();
        let has_feature = |feature| features.is_some_and(|list| list.split(',').any(|it| it == feature));
        is_agent |= has_feature("agent");
        enabled.extend(FORMER_FEATURES.iter().filter(|(feature, _)| has_feature(*feature)).map(|(_, flag)| *flag));
        if name == "agent" || negated == Some("agent") {
            is_agent = negated.is_none();
        } else if let Some((takes_value, reason)) = without_effect(negated.unwrap_or(name)) {
            let separate = rest.next_if(|_| takes_value && value.is_none());
            let value = value.or_else(|| separate.as_ref()?.to_str());
            out.refusals.extend(value.and_then(|value| refusal_of(name, value)));
            // A feature that is turned off is missing rightly.
            out.warnings.extend(negated.is_none().then(|| format!("--{name} has no effect: {reason}")));
        } else if let Some(switch) = negated.and_then(|name| switch(command, name)) {
            let name = switch.get_long().unwrap_or_default();
            out.arguments.retain(|earlier| *earlier != *format!("--{name}"));
            out.arguments.extend(switch.get_action().takes_values().then(|| format!("--{name}=false").into()));
        } else if let Some((_, own)) = RENAMED.iter().find(|(former, _)| *former == name) {
            if given.contains(*own) {
                rest.next_if(|_| value.is_none());
                out.warnings.push(format!("--{name} has no effect: --{own} replaces it"));
            } else {
                out.arguments.push(value.map_or_else(|| format!("--{own}"), |value| format!("--{own}={value}")).into());
            }
        } else if !MAY_BE_EMPTY.contains(&name)
            || !value.map_or_else(|| rest.next_if(|next| next.is_empty()).is_some(), str::is_empty)
        {
            out.arguments.push(argument);
        }
    }
    enabled.retain(|flag| !out.arguments.iter().any(|given| given == flag));
    out.arguments.extend(enabled.into_iter().map(OsString::from));
    out.is_agent = is_agent;
    if is_agent {
        let has_retention =
            out.arguments.iter().any(|it| it.as_encoded_bytes().starts_with(b"--storage.tsdb.retention"));
        out.arguments.extend((!has_retention).then(|| AGENT_RETENTION.into()));
        out.warnings
            .push("as an agent, this process also answers queries, and keeps its samples for a day by default".into());
    }
    out
}

/// Reads a large number, which Prometheus also takes in the form `5e7`.
pub(super) fn count(text: &str) -> Result<u64> {
    let of_float = || text.parse::<f64>().ok().filter(|it| *it >= 0.0 && it.fract() == 0.0).map(|it| it as u64);
    text.parse().ok().or_else(of_float).context("expected a whole number, such as 50000000 or 5e7")
}

/// Whether a flag without effect takes a value, and why it has no effect.
fn without_effect(name: &str) -> Option<(bool, &'static str)> {
    WITHOUT_EFFECT.iter().find_map(|(names, reason)| {
        let listed = names.iter().find(|listed| listed.split('=').next() == Some(name))?;
        Some((listed.contains('='), *reason))
    })
}

/// The flags without effect, with the values that are shown for them whatever the command line has.
pub(super) fn values_without_effect() -> impl Iterator<Item = (&'static str, &'static str)> {
    let listed = WITHOUT_EFFECT.iter().flat_map(|(names, _)| *names);
    listed.map(|listed| {
        listed.split_once('=').unwrap_or((listed, if *listed == DRAINS_QUEUE { "true" } else { "false" }))
    })
}

/// The flag with this name, if it turns something on or off.
fn switch<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let takes_false = |flag: &Arg| flag.get_possible_values().iter().any(|value| value.get_name() == "false");
    let flag = command.get_arguments().find(|flag| flag.get_long() == Some(name));
    flag.filter(|flag| matches!(flag.get_action(), ArgAction::SetTrue) || takes_false(flag))
}

/// The refusal of a flag of Prometheus that has no effect here, if its value would change results.
fn refusal_of(name: &str, value: &str) -> Option<String> {
    let remedy = match (name, value) {
        (_, "") | ("scrape.name-escaping-scheme", "values" | "allow-utf-8") => return None,
        ("web.metadata.default-time-range", "0" | "0s") => return None,
        ("scrape.name-escaping-scheme", _) => "set global.metric_name_escaping_scheme in the configuration file",
        ("web.metadata.default-time-range", _) => "remove it, and pass start and end with each request",
        ("query.convert-classic-histograms-from", _) => "remove it, and query the native histograms",
        _ => return None,
    };
    Some(format!("--{name}: Ringwood does not support this flag: {remedy}"))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::flags::ServerFlags;

    #[track_caller]
    fn check(line: &str, expected: &str, warnings: usize) {
        let words = |line: &str| {
            format!("ringwood {line}").split_whitespace().map(|word| word.trim_matches('\'').into()).collect()
        };
        let translated = translate(words(line), &ServerFlags::command());
        assert_eq!((translated.arguments, translated.warnings.len()), (words(expected), warnings));
    }

    #[test]
    fn flags_of_prometheus_take_effect_or_get_a_warning() {
        check(
            "--web.console.libraries a --web.enable-admin-api --web.page-title=b --log.level warn",
            "--web.enable-admin-api --log.level warn",
            2,
        );
        check("--no-web.enable-admin-api --no-storage.tsdb.wal-compression --no-agent", "", 0);
        check("--no-web.enable-lifecycle --no-web.enable-otlp-receiver", "--web.enable-lifecycle=false", 0);
        check("--storage.tsdb.retention 9d", "--storage.tsdb.retention.time 9d", 0);
        check("--storage.tsdb.retention 9d --storage.tsdb.retention.time=8d", "--storage.tsdb.retention.time=8d", 1);
        check("--web.external-url= --web.config.file '' --web.route-prefix /a", "--web.route-prefix /a", 0);
        check("--agent --storage.agent.path=a", "--storage.path=a --storage.tsdb.retention.time=1d", 1);
        check(
            "--enable-feature a,otlp-write-receiver",
            "--enable-feature a,otlp-write-receiver --web.enable-otlp-receiver",
            0,
        );
        let both = "--enable-feature=remote-write-receiver --web.enable-remote-write-receiver";
        check(both, both, 0);
        check("--no-such-flag --no-log.level", "--no-such-flag --no-log.level", 0);
        check("tool --agent", "tool --agent", 0);
    }
}
