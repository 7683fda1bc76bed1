//! The benchmarks behind `docs/reference/performance.md`: a subcommand and a module for each. `harness` has what they share.

mod access;
mod cost;
mod explosion;
mod fleet;
mod harness;
mod history;
mod kubernetes;
mod memory;
mod query;
mod recovery;
mod rules;
mod storage;
mod sums;
mod tenants;
mod training;

use std::process::ExitCode;

use clap::Parser;
use futures::future::LocalBoxFuture;
use tokio::runtime::Builder;

use crate::harness::Programs;

/// Measures Ringwood on this machine, beside Prometheus and VictoriaMetrics.
#[derive(Parser)]
#[command(name = "bench")]
struct Flags {
    #[command(subcommand)]
    benchmark: Benchmark,
    #[command(flatten)]
    programs: Programs,
}

#[derive(clap::Subcommand)]
enum Benchmark {
    Cost(cost::Flags),
    Sites(cost::sites::Flags),
    Fleet(fleet::Flags),
    Memory(memory::Flags),
    Storage(storage::Flags),
    Push(cost::push::Flags),
    Query(query::Flags),
    History(history::Flags),
    Rules(rules::Flags),
    Tenants(tenants::Flags),
    /// Measures the time that access control adds to a request.
    Access,
    Kubernetes(kubernetes::Flags),
    Recovery(recovery::Flags),
    Explosion(explosion::Flags),
    Sums(sums::Flags),
    /// Runs edge sites with synthetic targets and rules for a minute, so that an instrumented binary writes their profile.
    Training,
}

fn main() -> ExitCode {
    let Flags { benchmark, programs } = &Flags::parse();
    // One thread takes the least from the measured systems. More are for benchmarks with background tasks.
    let one_thread = |work| run(Builder::new_current_thread(), work);
    let all_cores = |work| run(Builder::new_multi_thread(), work);
    let outcome = match benchmark {
        Benchmark::Cost(flags) => one_thread(Box::pin(cost::run(programs, flags))),
        Benchmark::Sites(flags) => one_thread(Box::pin(cost::sites::run(programs, flags))),
        Benchmark::Fleet(flags) => one_thread(Box::pin(fleet::run(programs, flags))),
        Benchmark::Memory(flags) => one_thread(Box::pin(memory::run(programs, flags))),
        Benchmark::Storage(flags) => one_thread(Box::pin(storage::run(programs, flags))),
        Benchmark::Push(flags) => one_thread(Box::pin(cost::push::run(programs, flags))),
        Benchmark::Query(flags) => all_cores(Box::pin(query::run(programs, flags))),
        Benchmark::History(flags) => all_cores(Box::pin(history::run(programs, flags))),
        Benchmark::Rules(flags) => one_thread(Box::pin(rules::run(programs, flags))),
        Benchmark::Tenants(flags) => one_thread(Box::pin(tenants::run(programs, flags))),
        Benchmark::Access => one_thread(Box::pin(access::run())),
        Benchmark::Kubernetes(flags) => one_thread(Box::pin(kubernetes::run(programs, flags))),
        Benchmark::Recovery(flags) => all_cores(Box::pin(recovery::run(programs, flags))),
        Benchmark::Explosion(flags) => one_thread(Box::pin(explosion::run(programs, flags))),
        Benchmark::Sums(flags) => one_thread(Box::pin(sums::run(programs, flags))),
        Benchmark::Training => one_thread(Box::pin(training::run(programs))),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {}", stdx::error_chain(error.as_ref()));
            ExitCode::FAILURE
        }
    }
}

fn run(mut runtime: Builder, work: LocalBoxFuture<'_, anyhow::Result<()>>) -> anyhow::Result<()> {
    runtime.enable_all().build()?.block_on(work)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn the_flags_of_all_subcommands_are_consistent() {
        super::Flags::command().debug_assert();
    }
}
