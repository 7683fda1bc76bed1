//! Development tasks of this repository: `cargo xtask <task>`.

mod scripts;
mod tidy;
mod workspace;

use std::process::ExitCode;

/// The violations, one per line.
type Findings = Vec<String>;

#[expect(clippy::print_stderr, reason = "a command line tool talks to its user")]
fn main() -> ExitCode {
    let task = std::env::args().nth(1).unwrap_or_default();
    let result = match task.as_str() {
        "scripts" => scripts::check(),
        "tidy" => tidy::check(),
        _ => Err(vec!["usage: cargo xtask scripts|tidy".to_owned()]),
    };
    match result {
        Ok(summary) => {
            eprintln!("{summary}");
            ExitCode::SUCCESS
        }
        Err(problems) => {
            for problem in &problems {
                eprintln!("{problem}");
            }
            eprintln!("{} problem(s)", problems.len());
            ExitCode::FAILURE
        }
    }
}
