//! The server: a process with some roles, its flags, its reload and its shutdown. `roles.rs` shows all roles at a glance.

mod access_control;
mod addresses;
mod agreement;
mod backend;
mod certificates;
mod check;
mod external_url;
mod features;
mod flags;
mod http_server;
mod jobs;
mod monitors;
mod node_exporter;
mod pressure;
mod process;
mod prometheus_import;
mod prometheus_metrics;
mod queries;
mod reload;
mod roles;
mod rule_files;
mod rule_objects;
mod rule_owners;
mod running;
mod services;
mod settings;
mod sizes;
mod sources;

pub use check::check_config;
pub use flags::{ServerFlags, read_command_line};
pub use rule_files::load as load_rule_files;
pub use running::{Running, run};
pub use sizes::raise_file_limit;
