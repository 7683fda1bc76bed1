//! What one expansion may cost. A template that recurses or repeats without end fails instead of taking down its process.

/// The most bytes that a template may write, or hold in one string. Consoles list thousands of targets in a few megabytes.
pub(crate) const MAX_TEXT_BYTES: usize = 4 << 20;

/// The most nested calls of templates, blocks and parentheses. Their frames must fit on the stack of a thread, of which all
/// take less than half a megabyte.
pub(crate) const MAX_DEPTH: usize = 200;

/// The most nested blocks and parentheses in the text of a template.
pub(crate) const MAX_SYNTAX_DEPTH: usize = 100;

/// The most work: bytes that functions read and write, and [`COMMAND_WORK`] for each command and iteration. About a second.
/// It also bounds the texts that variables hold.
pub(crate) const MAX_WORK: usize = 64 << 20;

/// The work of a command or an iteration, compared with that of a byte.
pub(crate) const COMMAND_WORK: usize = 12;

/// The work of compiling a regular expression.
pub(crate) const REGEX_WORK: usize = 1_250;

/// The most nested values that the function `args` may build.
pub(crate) const MAX_VALUE_DEPTH: usize = 20;

/// The most values that those of the function `args` may contain.
pub(crate) const MAX_VALUE_NODES: usize = 10_000;

/// The most bytes that replacing all matches of a regular expression could make. Far more than it does make, usually.
pub(crate) const MAX_REPLACED_BYTES: usize = 64 << 20;
