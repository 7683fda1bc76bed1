//! The binary: `ringwood`.
//!
//! Reads flags and becomes a server of some roles, or one of the tools for operators and scripts.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool prints its output")]

mod backend;
mod check;
mod ctl;
mod external_url;
mod features;
mod flags;
mod jobs;
mod monitors;
mod peers;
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
mod table;
mod tool;

use std::process::ExitCode;

use crate::flags::{Cli, Command};

/// Queries free memory on other threads than those that allocated it. Of the allocators that were compared, this one returns
/// most of it: see docs/adr/0005-jemalloc.md.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    let cli = Cli::read();
    let outcome = match cli.command {
        None => server::run(cli.server),
        Some(Command::CheckConfig { file, syntax_only, enable_feature }) => {
            check::run(&file, syntax_only, &enable_feature)
        }
        Some(Command::Ctl(ctl)) => ctl::run(ctl),
        Some(Command::Tool(tool)) => tool::run(tool),
    };
    match outcome {
        Ok(code) => code,
        Err(message) => {
            eprintln!("ringwood: {message}");
            ExitCode::FAILURE
        }
    }
}
