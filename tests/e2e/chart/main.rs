//! The Helm chart: what it makes of values files, and whether Ringwood accepts that.
#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod accepted;
mod access;
mod alerting;
mod api_server;
mod argo_cd;
mod autoscaling;
mod compactors;
mod credentials;
mod default_rules;
mod defaults;
mod effects;
mod grafana;
mod history;
mod joining;
mod names;
mod packaging;
mod pods;
mod release;
mod scenes;
mod scraping;
mod server_side_apply;
mod shards;
mod start;
mod storage;
mod upgrade_job;
mod values_page;
