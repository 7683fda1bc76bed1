//! The binary `ringwood`: reads the command line, and runs the server or one of the commands for operators and scripts.

#![expect(clippy::print_stderr, reason = "a command line tool prints its errors")]

#[cfg(old_symbols)]
mod old_symbols;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use ctl::Ctl;
use server::{Build, ServerFlags};
use stdx::{error_chain, without_url_secrets};
use tool::Tool;

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (revision ", env!("RINGWOOD_REVISION"), ")");
/// What `build.rs` has found.
const BUILD: Build =
    Build { revision: env!("RINGWOOD_REVISION"), manual: include!(concat!(env!("OUT_DIR"), "/manual.rs")) };

/// A horizontally sharded metrics cluster that is compatible with Prometheus. Without a command, it runs the server.
#[derive(Debug, Parser)]
#[command(name = "ringwood", version = VERSION, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    server: ServerFlags,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
enum Command {
    /// Check if a configuration file is valid, with its rule files, credentials, certificates and files of targets.
    CheckConfig {
        /// The configuration file.
        file: PathBuf,
        /// Do not check the files that it refers to, which may exist only where the server runs.
        #[arg(long)]
        syntax_only: bool,
        /// The features of the server, such as promql-experimental-functions, which its rules may use.
        #[arg(long, value_delimiter = ',')]
        enable_feature: Vec<String>,
    },
    /// Manage a cluster.
    #[command(mut_args(|arg| arg.global(true)))]
    Ctl(Ctl),
    /// Run queries, check and test rules, and make certificates.
    Tool(Tool),
}

/// Queries free memory on other threads than those that allocated it. Of the allocators that were compared, this one returns
/// most of it: see docs/adr/0005-jemalloc.md.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// One arena for each processor, instead of four: what queries free is used again, or given back within a second or two. Without
/// a number of arenas jemalloc gives that up where a process may not use all processors, as in many containers. Heap profiles
/// have one sample for every 2 MiB.
#[expect(unsafe_code, reason = "jemalloc reads its settings from a C string with this name")]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_SETTINGS: &u8 =
    &b"percpu_arena:percpu,narenas:1024,dirty_decay_ms:1000,prof:true,lg_prof_sample:21\0"[0];

fn main() -> ExitCode {
    hide_url_secrets_in_panics();
    let cli = server::read_command_line(std::env::args_os(), |cli: &mut Cli| &mut cli.server);
    let cli = cli.unwrap_or_else(|error| exit_with_usage_error(&error));
    if let Err(error) = server::raise_file_limit() {
        eprintln!("ringwood: can't raise the limit for open files: {error}");
    }
    let is_server = cli.command.is_none();
    let outcome = match cli.command {
        None => server::run(cli.server, BUILD),
        Some(Command::CheckConfig { file, syntax_only, enable_feature }) => {
            server::check_config(&file, syntax_only, &enable_feature)
        }
        Some(Command::Ctl(ctl)) => ctl::run(ctl),
        Some(Command::Tool(tool)) => tool::run(tool),
    };
    let code = match outcome {
        Ok(code) => code,
        Err(error) => {
            eprintln!("ringwood: {}", error_chain(error.as_ref()));
            ExitCode::FAILURE
        }
    };
    // The instrumented binary of `deploy/optimize` writes its profile in an exit handler.
    if is_server && std::env::var_os("LLVM_PROFILE_FILE").is_none() {
        exit_without_handlers(code);
    }
    code
}

/// Prints the help, the version, or why the command line is invalid. That message quotes the argument, which may be a URL.
fn exit_with_usage_error(error: &clap::Error) -> ! {
    if !error.use_stderr() {
        error.exit();
    }
    eprint!("{}", without_url_secrets(&error.to_string()));
    std::process::exit(error.exit_code())
}

/// The default hook, which can add a backtrace, prints only the messages that have nothing to hide.
fn hide_url_secrets_in_panics() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let message = panic.to_string();
        let shown = without_url_secrets(&message);
        if shown == message { print(panic) } else { eprintln!("{shown}") }
    }));
}

/// Exit handlers destroy RocksDB's static objects, which crashes a thread that is still opening or closing the Raft log.
#[expect(unsafe_code, reason = "the standard library always runs exit handlers")]
fn exit_without_handlers(code: ExitCode) -> ! {
    let status = if code == ExitCode::SUCCESS { libc::EXIT_SUCCESS } else { libc::EXIT_FAILURE };
    // SAFETY: the function has no preconditions.
    unsafe { libc::_exit(status) }
}
