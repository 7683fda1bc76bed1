//! The syntax tree of a template.

use std::fmt;
use std::sync::Arc;

use super::Number;
use crate::functions::Function;

/// A part of a template that messages can point to. Its text is that of Go, which may differ from the source in white space.
pub(crate) trait Located: fmt::Display {
    /// The byte in the template's text.
    fn position(&self) -> usize;
}

/// Text and actions.
pub(crate) type List = Vec<Node>;

#[derive(Debug)]
pub(crate) enum Node {
    Text(String),
    /// A pipeline whose value is written, unless it declares variables.
    Action(Pipeline),
    /// `{{if a}}…{{else if b}}…{{else}}…{{end}}`
    If(Branches),
    With(Branches),
    Range(Branch, Option<List>),
    Template(Call),
    Break,
    Continue,
}

/// Alternatives, of which the first whose pipeline is true is taken, and what is done otherwise.
#[derive(Debug)]
pub(crate) struct Branches {
    pub(crate) branches: Vec<Branch>,
    pub(crate) otherwise: Option<List>,
}

#[derive(Debug)]
pub(crate) struct Branch {
    pub(crate) pipeline: Pipeline,
    pub(crate) list: List,
}

/// `{{template "name" pipeline}}`, or the place of a `block`.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) position: usize,
    pub(crate) name: String,
    pub(crate) pipeline: Option<Pipeline>,
}

/// `$a, $b := command | command`
#[derive(Debug)]
pub(crate) struct Pipeline {
    pub(crate) position: usize,
    pub(crate) variables: Vec<String>,
    /// Whether the variables exist already.
    pub(crate) is_assignment: bool,
    pub(crate) commands: Vec<Command>,
}

/// `function argument argument`, or a single operand.
#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) position: usize,
    pub(crate) first: Operand,
    pub(crate) arguments: Vec<Operand>,
}

#[derive(Debug)]
pub(crate) struct Operand {
    pub(crate) position: usize,
    pub(crate) kind: OperandKind,
}

#[derive(Debug)]
pub(crate) enum OperandKind {
    Bool(bool),
    Dot,
    Nil,
    Number(Number),
    String {
        /// As in the source, with quotes.
        source: String,
        value: Arc<str>,
    },
    Function(&'static Function),
    /// `.a.b`
    Fields(Vec<String>),
    /// `$x.a.b`
    Variable(String, Vec<String>),
    /// `(…)`
    Pipeline(Box<Pipeline>),
    /// `(…).a.b`
    Chain(Box<Operand>, Vec<String>),
}

impl Located for Pipeline {
    fn position(&self) -> usize {
        self.position
    }
}

impl Located for Command {
    fn position(&self) -> usize {
        self.position
    }
}

impl Located for Operand {
    fn position(&self) -> usize {
        self.position
    }
}

impl Located for Call {
    fn position(&self) -> usize {
        self.position
    }
}
