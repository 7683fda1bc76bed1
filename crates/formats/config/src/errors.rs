//! Everything that is wrong with a configuration.

use std::fmt;
use std::path::PathBuf;

use yaml::{Mistake, Mistakes};

/// Everything that is wrong with a configuration: at least one problem.
///
/// The messages are those of Prometheus, which stops at the first problem; this reports all of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Errors(pub Vec<Error>);

/// The problems of one file, or of a pattern of files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The file.
    pub file: PathBuf,
    /// The problem.
    pub problem: Problem,
}

/// A problem of a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// It cannot be read.
    #[error("{0}")]
    Unreadable(String),
    /// It has mistakes at these places.
    #[error(transparent)]
    Mistakes(#[from] Mistakes),
    /// It is valid for Prometheus, but has settings at these places that Ringwood does not support and must not ignore.
    #[error(transparent)]
    Unsupported(Mistakes),
    /// It is valid by itself, but conflicts with another file's scrape configuration of the same name, or with agent mode.
    #[error("{0}")]
    Conflict(String),
}

impl Errors {
    /// Each mistake at a place in a file, with that file.
    pub fn mistakes(&self) -> impl Iterator<Item = (&PathBuf, &Mistake)> {
        self.0.iter().flat_map(|error| {
            let mistakes = match &error.problem {
                Problem::Mistakes(mistakes) | Problem::Unsupported(mistakes) => mistakes.0.as_slice(),
                Problem::Unreadable(_) | Problem::Conflict(_) => &[],
            };
            mistakes.iter().map(move |mistake| (&error.file, mistake))
        })
    }
}

impl std::error::Error for Errors {}

impl fmt::Display for Errors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, error) in self.0.iter().enumerate() {
            if at > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{error}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.problem {
            Problem::Mistakes(mistakes) => write!(f, "parsing YAML file {}: {mistakes}", self.file.display()),
            Problem::Unsupported(settings) => {
                let lines: Vec<_> =
                    settings.0.iter().map(|setting| format!("{}: {setting}", self.file.display())).collect();
                f.write_str(&lines.join("\n"))
            }
            Problem::Unreadable(problem) => f.write_str(problem),
            Problem::Conflict(problem) => f.write_str(problem),
        }
    }
}
