//! Parsed scripts.

mod evaluation;
mod load;
mod parse;

pub(crate) use evaluation::{Evaluation, Expectation, Expected, ExpectedPoint, ExpectedSeries, Times};
pub(crate) use load::Load;

/// A test script.
#[derive(Clone, Debug)]
pub struct Script {
    pub(crate) commands: Vec<Command>,
}

/// A command of a script, with its line.
#[derive(Clone, Debug)]
pub(crate) struct Command {
    pub(crate) line: usize,
    pub(crate) kind: CommandKind,
}

#[derive(Clone, Debug)]
pub(crate) enum CommandKind {
    Clear,
    Load(Load),
    Evaluate(Box<Evaluation>),
}

/// Why a script is invalid.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {source}")]
pub struct ScriptError {
    /// The line of the error, starting at 1.
    pub line: usize,
    source: LineError,
}

/// Why a line is invalid.
#[derive(Debug, thiserror::Error)]
enum LineError {
    #[error("invalid command {0:?}")]
    Command(String),
    #[error("invalid expectation {0:?}")]
    Expectation(String),
    #[error("expected a string, got {0}")]
    NoString(String),
    #[error("the range ends before it starts")]
    ReversedRange,
    #[error("start timestamps precede another series")]
    StartsOfOtherSeries,
    #[error("start timestamps without a series")]
    StartsWithoutSeries,
    #[error("{starts} start timestamps for {points} points")]
    StartCount { starts: usize, points: usize },
    #[error("a series has more than {} points", load::MAX_POINTS)]
    TooManyPoints,
    #[error("the histograms of a series are incompatible")]
    IncompatibleHistograms,
    #[error(transparent)]
    Syntax(#[from] promql::ParseError),
    #[error(transparent)]
    Duration(#[from] model::ParseDurationError),
    #[error(transparent)]
    Regex(#[from] re2::Error),
}

impl Script {
    /// Parses a script.
    ///
    /// # Errors
    /// The first error.
    pub fn parse(text: &str) -> Result<Self, ScriptError> {
        parse::parse(text)
    }

    /// The number of queries in the script.
    pub fn evaluations(&self) -> usize {
        self.commands.iter().filter(|command| matches!(command.kind, CommandKind::Evaluate(_))).count()
    }
}
