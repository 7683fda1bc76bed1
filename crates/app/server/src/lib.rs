//! The server: a process with some roles, its flags, its reload and its shutdown.

mod backend;
mod check;
mod external_url;
mod features;
mod flags;
mod jobs;
mod monitors;
mod queries;
mod reload;
mod remote;
mod ring_rules;
mod rule_files;
mod rule_objects;
mod ruling;
mod server;
mod settings;
mod sources;

pub use self::server::{Running, run};
pub use check::check_config;
pub use flags::{ServerFlags, read_command_line};
pub use rule_files::load as load_rule_files;
