//! The syntax of templates: text with actions between `{{` and `}}`.

mod characters;
mod lexer;
mod number;
mod parser;
mod pipeline;
mod string;
mod token;
mod tree;
mod tree_text;

pub(crate) use number::Number;
pub(crate) use parser::{Functions, Parsed, parse};
pub(crate) use tree::{Branch, Branches, Call, Command, List, Located, Node, Operand, OperandKind, Pipeline};
