//! Why an expression does not compile.

/// Why an expression does not compile, and the part of it that is wrong. The message is Go's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {kind}: `{expression}`")]
pub struct Error {
    /// What is wrong.
    pub kind: ErrorKind,
    /// The invalid part of the expression, or all of it.
    pub expression: String,
}

/// What is wrong with an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ErrorKind {
    /// A range in a class that ends before it starts, or a class that does not exist.
    #[error("invalid character class range")]
    CharRange,
    /// A backslash before a character that cannot be escaped.
    #[error("invalid escape sequence")]
    Escape,
    /// A group with an invalid name.
    #[error("invalid named capture")]
    NamedCapture,
    /// `(?` and something that Go does not support, such as a look-ahead.
    #[error("invalid or unsupported Perl syntax")]
    PerlSyntax,
    /// A repetition of a repetition, such as `a**`.
    #[error("invalid nested repetition operator")]
    NestedRepetition,
    /// More than 1000 repetitions, also by nesting, or a minimum above the maximum.
    #[error("invalid repeat count")]
    RepeatCount,
    /// An unclosed class.
    #[error("missing closing ]")]
    MissingBracket,
    /// An unclosed group.
    #[error("missing closing )")]
    MissingParenthesis,
    /// A repetition of nothing.
    #[error("missing argument to repetition operator")]
    MissingArgument,
    /// A backslash at the end.
    #[error("trailing backslash at end of expression")]
    TrailingBackslash,
    /// A closing parenthesis without an opening one.
    #[error("unexpected )")]
    UnexpectedParenthesis,
    /// Too deeply nested groups.
    #[error("expression nests too deeply")]
    NestingDepth,
    /// The compiled expression would take too much memory.
    #[error("expression too large")]
    TooLarge,
    /// The expressions of a request would take too much memory together.
    #[error("the regular expressions of this request need more than 32 MiB together")]
    TooLargeTogether,
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, expression: &str) -> Self {
        Self { kind, expression: expression.to_owned() }
    }
}
