//! The help of `-h`, which has only the flags that most people need.

use clap::Command;

const COMMON_FLAGS: [&str; 20] = [
    "role",
    "config.file",
    "log.level",
    "tenants.file",
    "memory.limit",
    "web.listen-address",
    "web.config.file",
    "access.file",
    "web.external-url",
    "scrape.ring",
    "web.enable-remote-write-receiver",
    "web.enable-otlp-receiver",
    "storage.path",
    "storage.tsdb.retention.time",
    "bucket.url",
    "bucket.setting",
    "cluster.peers",
    "cluster.gateway",
    "cluster.bootstrap-expect",
    "cluster.zone",
];

/// Hides the other flags. They are still accepted.
pub(super) fn with_common_flags(command: Command) -> Command {
    let command = command.mut_args(|flag| {
        let is_common = flag.get_long().is_some_and(|name| COMMON_FLAGS.contains(&name));
        flag.hide(!is_common)
    });
    command.after_help("These are the most common flags. --help lists all.")
}
