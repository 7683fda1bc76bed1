//! Parses pipelines, commands and operands.

use go_compat::quote;

use super::number::Number;
use super::parser::{Functions, Parser};
use super::string::unquote;
use super::token::{Keyword, Token, TokenKind};
use super::tree::{Command, Operand, OperandKind, Pipeline};
use crate::error::SyntaxError;
use crate::functions;

impl<'t> Parser<'t> {
    /// A pipeline up to a token of the kind `end`, which is consumed.
    pub(super) fn pipeline(&mut self, context: &str, end: TokenKind) -> Result<Pipeline, SyntaxError> {
        let first = self.next_operand();
        let position = first.position;
        self.push_back(first);
        let (variables, is_assignment) = self.declarations(context)?;
        let mut commands: Vec<Command> = Vec::new();
        loop {
            let token = self.next_operand();
            if token.kind == end {
                break;
            }
            if !starts_operand(token.kind) {
                return Err(self.unexpected(&token, context));
            }
            self.push_back(token);
            commands.push(self.command()?);
        }
        if commands.is_empty() {
            return Err(self.error(&format!("missing value for {context}")));
        }
        // Only the first value of a pipeline may be one that takes no argument.
        if let Some(at) = commands.iter().skip(1).position(|command| is_constant(&command.first.kind)) {
            return Err(self.error(&format!("non executable command in pipeline stage {}", at + 2)));
        }
        Ok(Pipeline { position, variables, is_assignment, commands })
    }

    /// `$a :=`, `$a =` or, for `range`, `$a, $b :=`: the variables, and whether they exist already.
    fn declarations(&mut self, context: &str) -> Result<(Vec<String>, bool), SyntaxError> {
        let mut variables = Vec::new();
        while self.peek_operand() == TokenKind::Variable {
            let variable = self.next();
            let after = self.next();
            let next = if after.kind == TokenKind::Space { self.next_operand() } else { after.clone() };
            let is_comma = next.kind == TokenKind::Character && next.text == ",";
            if !is_comma && !matches!(next.kind, TokenKind::Assign | TokenKind::Declare) {
                // The variable is an operand.
                self.push_back(next);
                if after.kind == TokenKind::Space {
                    self.push_back(after);
                }
                self.push_back(variable);
                break;
            }
            variables.push(variable.text.clone().into_owned());
            self.scope.variables.push(variable.text.into_owned());
            if !is_comma {
                return Ok((variables, next.kind == TokenKind::Assign));
            }
            if context != "range" || variables.len() == 2 {
                return Err(self.error(&format!("too many declarations in {context}")));
            }
            let next = self.peek_operand();
            if !matches!(next, TokenKind::Variable | TokenKind::Close | TokenKind::RightParenthesis) {
                return Err(self.error("range can only initialize variables"));
            }
        }
        Ok((variables, false))
    }

    /// Operands up to a pipe, which is consumed, or the end of the pipeline.
    fn command(&mut self) -> Result<Command, SyntaxError> {
        let start = self.next_operand();
        let position = start.position;
        self.push_back(start);
        let mut operands = Vec::new();
        loop {
            self.peek_operand();
            operands.extend(self.operand()?);
            let token = self.next();
            match token.kind {
                TokenKind::Space => {}
                TokenKind::Pipe => break,
                TokenKind::Close | TokenKind::RightParenthesis => {
                    self.push_back(token);
                    break;
                }
                _ => return Err(self.unexpected(&token, "operand")),
            }
        }
        let mut operands = operands.into_iter();
        let first = operands.next().ok_or_else(|| self.error("empty command"))?;
        Ok(Command { position, first, arguments: operands.collect() })
    }

    /// A term and the fields after it; `None` if the next token is no term.
    fn operand(&mut self) -> Result<Option<Operand>, SyntaxError> {
        let Some(term) = self.term()? else {
            return Ok(None);
        };
        if self.peek() != TokenKind::Field {
            return Ok(Some(term));
        }
        // Messages show the place of the first field after the term.
        let first = self.next();
        let mut names = vec![first.text[1..].to_owned()];
        while self.peek() == TokenKind::Field {
            names.push(self.next().text[1..].to_owned());
        }
        if is_constant(&term.kind) {
            return Err(self.error(&format!("unexpected . after term {}", quote(&term.to_string()))));
        }
        let kind = match term.kind {
            OperandKind::Fields(mut fields) => {
                fields.extend(names);
                OperandKind::Fields(fields)
            }
            OperandKind::Variable(variable, _) => OperandKind::Variable(variable, names),
            _ => OperandKind::Chain(Box::new(term), names),
        };
        Ok(Some(Operand { position: first.position, kind }))
    }

    /// A constant, function, variable, field, or pipeline in parentheses.
    fn term(&mut self) -> Result<Option<Operand>, SyntaxError> {
        let token = self.next_operand();
        let text = &*token.text;
        let mut position = token.position;
        let kind = match token.kind {
            TokenKind::Bool => OperandKind::Bool(text == "true"),
            TokenKind::Keyword(Keyword::Dot) => OperandKind::Dot,
            TokenKind::Keyword(Keyword::Nil) => OperandKind::Nil,
            TokenKind::Field => OperandKind::Fields(vec![text[1..].to_owned()]),
            TokenKind::Number | TokenKind::Complex | TokenKind::CharacterConstant => {
                let number = match token.kind {
                    TokenKind::Number => Number::parse(text),
                    TokenKind::Complex => Number::from_complex(text),
                    _ => Number::from_character(text),
                };
                OperandKind::Number(number.map_err(|error| self.error(&error.to_string()))?)
            }
            TokenKind::String => {
                let value = unquote(text).ok_or_else(|| self.error("invalid syntax"))?;
                OperandKind::String { source: text.to_owned(), value: value.into() }
            }
            TokenKind::Variable => {
                if !self.scope.variables.iter().any(|variable| variable == text) {
                    return Err(self.error(&format!("undefined variable {}", quote(text))));
                }
                OperandKind::Variable(text.to_owned(), Vec::new())
            }
            TokenKind::Identifier => OperandKind::Function(self.function(&token)?),
            TokenKind::LeftParenthesis => {
                self.enter()?;
                let pipeline = self.pipeline("parenthesized pipeline", TokenKind::RightParenthesis)?;
                self.leave();
                position = pipeline.position;
                OperandKind::Pipeline(Box::new(pipeline))
            }
            _ => {
                self.push_back(token);
                return Ok(None);
            }
        };
        Ok(Some(Operand { position, kind }))
    }

    fn function(&mut self, token: &Token<'t>) -> Result<&'static functions::Function, SyntaxError> {
        let undefined = self.error(&format!("function {} not defined", quote(&token.text)));
        let function = functions::find(&token.text).ok_or_else(|| undefined.clone())?;
        if function.is_html_only() {
            if self.functions == Functions::Text {
                return Err(undefined);
            }
            self.parsed.html_only.get_or_insert(undefined);
        }
        Ok(function)
    }
}

fn starts_operand(kind: TokenKind) -> bool {
    matches!(
        kind,
        TokenKind::Bool
            | TokenKind::CharacterConstant
            | TokenKind::Complex
            | TokenKind::Field
            | TokenKind::Identifier
            | TokenKind::Keyword(Keyword::Dot | Keyword::Nil)
            | TokenKind::LeftParenthesis
            | TokenKind::Number
            | TokenKind::String
            | TokenKind::Variable
    )
}

/// Whether an operand is a value without fields that takes no arguments.
fn is_constant(kind: &OperandKind) -> bool {
    matches!(
        kind,
        OperandKind::Bool(_)
            | OperandKind::Dot
            | OperandKind::Nil
            | OperandKind::Number(_)
            | OperandKind::String { .. }
    )
}
