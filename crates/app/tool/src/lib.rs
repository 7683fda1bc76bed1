//! `ringwood tool`: queries, checks and tests of rules, certificates, and the jobs of the Helm chart.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints its output")]

mod backfill_rules;
mod certificate;
mod check_cluster;
mod check_files;
mod check_rules;
mod client;
mod commands;
mod export;
mod flags;
mod import;
mod joining;
mod kubernetes_alertmanager;
mod kubernetes_certificates;
mod kubernetes_metrics_api;
mod kubernetes_passwords;
mod kubernetes_upgrade;
mod promqltest;
mod query;
mod test_rules;
mod time_range;
mod web_config;

pub use commands::run;
pub use flags::Tool;
