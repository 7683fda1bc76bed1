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
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ScriptError {
    /// The line of the error, starting at 1.
    pub line: usize,
    /// The message.
    pub message: String,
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
