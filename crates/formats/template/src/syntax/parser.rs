//! Builds the syntax tree of a template.

use std::collections::HashMap;
use std::mem;

use go_compat::quote;

use super::lexer::Lexer;
use super::string::unquote;
use super::token::{Keyword, Token, TokenKind};
use super::tree::{Branch, Branches, Call, List, Node, Pipeline};
use crate::error::SyntaxError;
use crate::limits::MAX_SYNTAX_DEPTH;

/// The templates that a text defines, by name, itself included.
#[derive(Debug)]
pub(crate) struct Parsed {
    pub(crate) definitions: HashMap<String, List>,
    /// The error if the text calls a function that only HTML templates have.
    pub(crate) html_only: Option<SyntaxError>,
}

/// Which functions a text may call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Functions {
    /// Those of text templates.
    Text,
    /// Also those that only HTML templates have.
    All,
}

/// Parses a template.
///
/// # Errors
/// The first mistake.
pub(crate) fn parse(name: &str, text: &str, functions: Functions) -> Result<Parsed, SyntaxError> {
    let mut parser = Parser {
        name,
        text,
        functions,
        lexer: Lexer::new(text),
        pending: Vec::new(),
        last_position: 0,
        action: None,
        scope: Scope::new(),
        depth: 0,
        parsed: Parsed { definitions: HashMap::new(), html_only: None },
    };
    let list = parser.top_level()?;
    parser.define(name.to_owned(), list)?;
    Ok(parser.parsed)
}

pub(super) struct Parser<'t> {
    name: &'t str,
    text: &'t str,
    pub(super) functions: Functions,
    lexer: Lexer<'t>,
    /// Tokens that were read ahead, the next one last.
    pending: Vec<Token<'t>>,
    /// Where the token starts that was read last from the lexer: messages show its line.
    last_position: usize,
    /// Where the current action starts.
    action: Option<usize>,
    pub(super) scope: Scope,
    /// Open blocks and parentheses.
    depth: usize,
    pub(super) parsed: Parsed,
}

/// What is known at a place of a definition.
pub(super) struct Scope {
    /// The variables, `$` included.
    pub(super) variables: Vec<String>,
    /// How many `range` blocks enclose the place.
    ranges: usize,
}

impl Scope {
    fn new() -> Self {
        Self { variables: vec!["$".to_owned()], ranges: 0 }
    }
}

/// What stands between the parts of a block.
enum Item {
    Node(Node),
    Else,
    End,
}

/// What ended a list.
enum Terminator {
    Else,
    End,
}

impl<'t> Parser<'t> {
    fn top_level(&mut self) -> Result<List, SyntaxError> {
        let mut list = List::new();
        loop {
            let token = self.next();
            if token.kind == TokenKind::End {
                return Ok(list);
            }
            if token.kind == TokenKind::Open {
                let first = self.next_operand();
                if first.kind == TokenKind::Keyword(Keyword::Define) {
                    self.definition()?;
                    continue;
                }
                self.push_back(first);
            }
            self.push_back(token);
            match self.item()? {
                Item::Node(node) => list.push(node),
                Item::Else => return Err(self.error("unexpected {{else}}")),
                Item::End => return Err(self.error("unexpected {{end}}")),
            }
        }
    }

    /// `{{define "name"}}…{{end}}`, after the keyword.
    fn definition(&mut self) -> Result<(), SyntaxError> {
        let token = self.next_operand();
        let name = self.template_name(&token, "define clause")?;
        self.expect_close("define clause")?;
        self.define_until_end(name, "define clause")
    }

    /// A list up to `{{end}}`, which becomes a template of its own.
    fn define_until_end(&mut self, name: String, context: &str) -> Result<(), SyntaxError> {
        let scope = mem::replace(&mut self.scope, Scope::new());
        let action = self.action.take();
        self.enter()?;
        let (list, terminator) = self.list()?;
        self.leave();
        if matches!(terminator, Terminator::Else) {
            return Err(self.error(&format!("unexpected {{{{else}}}} in {context}")));
        }
        self.define(name, list)?;
        self.scope = scope;
        self.action = action;
        Ok(())
    }

    /// Adds a template. One that has only white space replaces none, and is replaced by any.
    fn define(&mut self, name: String, list: List) -> Result<(), SyntaxError> {
        let is_empty = |list: &List| list.iter().all(|node| matches!(node, Node::Text(text) if text.trim().is_empty()));
        match self.parsed.definitions.get(&name) {
            Some(existing) if !is_empty(existing) => {
                if !is_empty(&list) {
                    let message = format!("template: multiple definition of template {}", quote(&name));
                    return Err(self.error(&message));
                }
            }
            _ => {
                self.parsed.definitions.insert(name, list);
            }
        }
        Ok(())
    }

    /// Text and actions up to `{{else}}` or `{{end}}`.
    fn list(&mut self) -> Result<(List, Terminator), SyntaxError> {
        let mut list = List::new();
        loop {
            let token = self.next_operand();
            if token.kind == TokenKind::End {
                return Err(self.error("unexpected EOF"));
            }
            self.push_back(token);
            match self.item()? {
                Item::Node(node) => list.push(node),
                Item::Else => return Ok((list, Terminator::Else)),
                Item::End => return Ok((list, Terminator::End)),
            }
        }
    }

    fn item(&mut self) -> Result<Item, SyntaxError> {
        let token = self.next_operand();
        match token.kind {
            TokenKind::Text => Ok(Item::Node(Node::Text(token.text.into_owned()))),
            TokenKind::Open => {
                self.action = Some(token.position);
                let item = self.action();
                self.action = None;
                item
            }
            _ => Err(self.unexpected(&token, "input")),
        }
    }

    /// An action after `{{`.
    fn action(&mut self) -> Result<Item, SyntaxError> {
        let token = self.next_operand();
        let TokenKind::Keyword(keyword) = token.kind else {
            self.push_back(token);
            return Ok(Item::Node(Node::Action(self.pipeline("command", TokenKind::Close)?)));
        };
        let node = match keyword {
            Keyword::Else => return self.else_action(),
            Keyword::EndBlock => {
                self.expect_close("end")?;
                return Ok(Item::End);
            }
            Keyword::Break => self.jump("{{break}}", Node::Break)?,
            Keyword::Continue => self.jump("{{continue}}", Node::Continue)?,
            Keyword::If => Node::If(self.branches(Keyword::If, "if")?),
            Keyword::With => Node::With(self.branches(Keyword::With, "with")?),
            Keyword::Range => self.range()?,
            Keyword::Block => self.block()?,
            Keyword::Template => self.template()?,
            Keyword::Dot | Keyword::Nil | Keyword::Define => {
                self.push_back(token);
                Node::Action(self.pipeline("command", TokenKind::Close)?)
            }
        };
        Ok(Item::Node(node))
    }

    /// `{{else}}`. After `{{else if` and `{{else with`, the keyword is the next token.
    fn else_action(&mut self) -> Result<Item, SyntaxError> {
        let next = self.peek_operand();
        if !matches!(next, TokenKind::Keyword(Keyword::If | Keyword::With)) {
            self.expect_close("else")?;
        }
        Ok(Item::Else)
    }

    fn jump(&mut self, action: &str, node: Node) -> Result<Node, SyntaxError> {
        self.expect_close(action)?;
        if self.scope.ranges == 0 {
            return Err(self.error(&format!("{action} outside {{{{range}}}}")));
        }
        Ok(node)
    }

    /// `{{if a}}…{{else if b}}…{{else}}…{{end}}`, or the same with `with`, after the first keyword.
    fn branches(&mut self, keyword: Keyword, context: &str) -> Result<Branches, SyntaxError> {
        self.enter()?;
        let variables = self.scope.variables.len();
        let mut branches = Vec::new();
        let otherwise = loop {
            let pipeline = self.pipeline(context, TokenKind::Close)?;
            let (list, terminator) = self.list()?;
            branches.push(Branch { pipeline, list });
            match terminator {
                Terminator::End => break None,
                Terminator::Else if self.peek_operand() == TokenKind::Keyword(keyword) => {
                    self.next_operand();
                }
                Terminator::Else => break Some(self.last_list()?),
            }
        };
        self.scope.variables.truncate(variables);
        self.leave();
        Ok(Branches { branches, otherwise })
    }

    fn range(&mut self) -> Result<Node, SyntaxError> {
        self.enter()?;
        let variables = self.scope.variables.len();
        let pipeline = self.pipeline("range", TokenKind::Close)?;
        self.scope.ranges += 1;
        let (list, terminator) = self.list()?;
        self.scope.ranges -= 1;
        let otherwise = match terminator {
            Terminator::Else => Some(self.last_list()?),
            Terminator::End => None,
        };
        self.scope.variables.truncate(variables);
        self.leave();
        Ok(Node::Range(Branch { pipeline, list }, otherwise))
    }

    /// The list after `{{else}}`.
    fn last_list(&mut self) -> Result<List, SyntaxError> {
        match self.list()? {
            (list, Terminator::End) => Ok(list),
            (_, Terminator::Else) => Err(self.error("expected end; found {{else}}")),
        }
    }

    /// `{{block "name" pipeline}}…{{end}}`: a definition and its call.
    fn block(&mut self) -> Result<Node, SyntaxError> {
        let token = self.next_operand();
        let name = self.template_name(&token, "block clause")?;
        let pipeline = self.pipeline("block clause", TokenKind::Close)?;
        self.define_until_end(name.clone(), "block clause")?;
        Ok(Node::Template(Call { position: token.position, name, pipeline: Some(pipeline) }))
    }

    /// `{{template "name" pipeline}}`, with or without a pipeline.
    fn template(&mut self) -> Result<Node, SyntaxError> {
        let token = self.next_operand();
        let name = self.template_name(&token, "template clause")?;
        let pipeline: Option<Pipeline> = if self.peek_operand() == TokenKind::Close {
            self.next_operand();
            None
        } else {
            Some(self.pipeline("template clause", TokenKind::Close)?)
        };
        Ok(Node::Template(Call { position: token.position, name, pipeline }))
    }

    fn template_name(&mut self, token: &Token<'_>, context: &str) -> Result<String, SyntaxError> {
        if token.kind != TokenKind::String {
            return Err(self.unexpected(token, context));
        }
        unquote(&token.text).ok_or_else(|| self.error("invalid syntax"))
    }

    fn expect_close(&mut self, context: &str) -> Result<(), SyntaxError> {
        let token = self.next_operand();
        if token.kind == TokenKind::Close { Ok(()) } else { Err(self.unexpected(&token, context)) }
    }

    /// Counts a block or parenthesis. [`Self::leave`] ends it.
    pub(super) fn enter(&mut self) -> Result<(), SyntaxError> {
        self.depth += 1;
        if self.depth > MAX_SYNTAX_DEPTH { Err(self.error("max expression depth exceeded")) } else { Ok(()) }
    }

    pub(super) fn leave(&mut self) {
        self.depth -= 1;
    }

    pub(super) fn next(&mut self) -> Token<'t> {
        self.pending.pop().unwrap_or_else(|| {
            let token = self.lexer.next();
            self.last_position = token.position;
            token
        })
    }

    /// The next token that is no space.
    pub(super) fn next_operand(&mut self) -> Token<'t> {
        loop {
            let token = self.next();
            if token.kind != TokenKind::Space {
                return token;
            }
        }
    }

    pub(super) fn push_back(&mut self, token: Token<'t>) {
        self.pending.push(token);
    }

    pub(super) fn peek(&mut self) -> TokenKind {
        let token = self.next();
        let kind = token.kind;
        self.push_back(token);
        kind
    }

    /// The kind of the next token that is no space. Spaces before it are skipped.
    pub(super) fn peek_operand(&mut self) -> TokenKind {
        let token = self.next_operand();
        let kind = token.kind;
        self.push_back(token);
        kind
    }

    pub(super) fn unexpected(&self, token: &Token<'_>, context: &str) -> SyntaxError {
        if token.kind != TokenKind::Error {
            return self.error(&format!("unexpected {token} in {context}"));
        }
        let started = self.action.map(|position| self.line(position)).filter(|line| *line != self.line(token.position));
        let extra = started.map(|line| {
            let action = if token.text.ends_with(" action") { "" } else { " in action" };
            format!("{action} started at {}:{line}", self.name)
        });
        self.error(&format!("{token}{}", extra.unwrap_or_default()))
    }

    pub(super) fn error(&self, message: &str) -> SyntaxError {
        SyntaxError { line: self.line(self.last_position), message: message.to_owned() }
    }

    fn line(&self, position: usize) -> usize {
        1 + self.text.as_bytes()[..position].iter().filter(|byte| **byte == b'\n').count()
    }
}
