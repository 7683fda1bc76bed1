//! Recovery benchmarks and a soak test for clusters of real processes.
//!
//! `bench-recovery figures` kills, restarts, drains and idles ingesters, and prints the results as a Markdown table. `bench-recovery soak` adds
//! and removes targets for an hour, with up to ten times as many series as fit into memory, and prints the resource usage of
//! the processes.

#![expect(clippy::print_stdout, reason = "a command line tool prints its result")]
#![expect(clippy::print_stderr, reason = "and reports its progress")]

mod cluster;
mod figures;
mod page;
mod soak;

use std::path::PathBuf;

use clap::Parser;

/// Measures clusters of real processes on this machine.
#[derive(Debug, Parser)]
struct Flags {
    #[command(subcommand)]
    command: Command,
    #[arg(long, global = true, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Measure how fast a cluster recovers from faults, and its CPU usage when idle.
    Figures(figures::Flags),
    /// Measure the memory of a cluster while targets are added and removed.
    Soak(soak::Flags),
}

fn main() -> anyhow::Result<()> {
    let Flags { command, ringwood } = Flags::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    match command {
        Command::Figures(flags) => runtime.block_on(figures::run(&ringwood, &flags)),
        Command::Soak(flags) => runtime.block_on(soak::run(&ringwood, &flags)),
    }
}
