//! The server: a process with some roles, its flags, its reload and its shutdown. `roles.rs` shows all roles at a glance.
//!
//! A role in `roles/` is built from the core: `flags`, `process`, `services`, `active_config` and the small files that they and the
//! roles share. It imports no other role, and nothing that imports one. `roles` starts and stops the roles, `reload` applies the
//! configuration to them, `backend` shows them to the HTTP API, and `running` puts these together.
//!
//! An invalid configuration leaves the active one in place.

mod access_control;
mod active_config;
mod addresses;
mod agreement;
mod api_object;
mod auto_reload;
mod backend;
mod build;
mod certificates;
mod check;
mod cluster_port;
mod cut_off;
mod diagnosing;
mod edge_alertmanager_configs;
mod external_url;
mod features;
mod file_size;
mod flags;
mod health;
mod http_server;
mod jobs;
mod monitor_config;
mod monitors;
mod node_exporter;
mod pressure;
mod process;
mod prometheus_import;
mod prometheus_metrics;
mod pushing_sites;
mod queries;
mod reload;
mod reserve_size;
mod roles;
mod rule_files;
mod rule_limits;
mod rule_objects;
mod rule_owners;
mod rule_sources;
mod running;
mod services;
mod settings;
mod sizes;
mod sources;
mod zone;

pub use api::ManualPage;
pub use build::Build;
pub use check::check_config;
pub use flags::ServerFlags;
pub use flags::shown::read_command_line;
pub use rule_files::load as load_rule_files;
pub use running::{Running, run};
pub use sizes::raise_file_limit;
