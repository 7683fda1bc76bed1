//! What commands print, and what they ask.

use std::io::{ErrorKind, IsTerminal, Write};

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, ValueEnum};
use cluster_status::ClusterStatus;
use serde_json::Value;
use stdx::error_chain;

/// The advice after a failure of a command whose steps are idempotent.
pub(crate) const REPEAT: &str = "Repeat the command to continue";

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// A table.
    #[default]
    Table,
    /// JSON, for scripts.
    Json,
}

/// The flags of a command that shows what it would do, and then asks for confirmation.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Consent {
    /// Only show what would be done.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Skip the confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// The output of a command.
pub(crate) struct CommandOutput {
    /// The output with `--output=json`: one object.
    pub(crate) data: Value,
    /// The output as text, with a newline after each line.
    pub(crate) text: String,
    /// Whether the command succeeded: else the exit code is 1.
    pub(crate) is_good: bool,
}

impl CommandOutput {
    pub(crate) fn good(data: Value, text: impl Into<String>) -> Self {
        Self { data, text: text.into(), is_good: true }
    }

    /// Scripts must not take the last known state for the current one.
    pub(crate) fn failed_if_stale(mut self, status: &ClusterStatus) -> Self {
        if let Some(why) = status.staleness() {
            self.data["error"] = why.into();
            self.is_good = false;
        }
        self
    }
}

/// Asks for confirmation of an irreversible command.
///
/// # Errors
/// If the answer is not yes, or stdin is not a terminal.
pub(crate) fn confirm(yes: bool, question: &str) -> Result<()> {
    if yes {
        return Ok(());
    }
    if !std::io::stdin().is_terminal() {
        bail!("{question} There is no terminal to ask for confirmation: pass --yes to confirm");
    }
    eprint!("{question} Type yes to go on: ");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).context("read the answer")?;
    if answer.trim() == "yes" { Ok(()) } else { Err(anyhow!("nothing was done")) }
}

/// Asks for confirmation of a command whose name says what it does. Scripts need no `--yes`.
///
/// # Errors
/// If the answer is not yes.
pub(crate) fn confirm_on_terminal(yes: bool, question: &str) -> Result<()> {
    confirm(yes || !std::io::stdin().is_terminal(), question)
}

/// Prints a result. A reader that has had enough, such as `head`, is no error.
pub(crate) fn print(text: &str) -> Result<()> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error).context("print the result"),
        _ => Ok(()),
    }
}

/// Appends a sentence to the message of an error that says what to do about it.
pub(crate) fn with_advice(error: anyhow::Error, advice: &str) -> anyhow::Error {
    let message = format!("{}. {advice}", error_chain(error.as_ref()));
    error.context(message)
}

/// Prints progress: to stderr with `--output=json`, because scripts expect only one object on stdout.
pub(crate) fn progress(output: Output, text: &str) {
    match output {
        Output::Table => println!("{text}"),
        Output::Json => eprintln!("{text}"),
    }
}

/// The warning above a single table, if the state is stale.
pub(crate) fn staleness_text(status: &ClusterStatus) -> String {
    status.staleness().map_or_else(String::new, |why| format!("warning: {why}\n\n"))
}
