//! The parser: precedence climbing for operators, recursive descent for everything else.
//!
//! The first reported error is the same as in Prometheus. Its generated parser has one token of lookahead. It reports a
//! semantic error (such as an unknown function) as soon as the rule is reduced, which may be before or after the next
//! token is read; and an unexpected token with the message of the innermost construct that has one. Therefore the order
//! of calls to [`Parser::peek`] matters here, and the expected tokens are described by the construct.

mod duration;
mod modifier;
mod operation;
mod selector;

use model::{Labels, Matcher};

use crate::ast::{NumberLiteral, Paren, StringLiteral, Unary, to_seconds};
use crate::lexer::Lexer;
use crate::literal::{number_value, unquote};
use crate::token::{Token, TokenKind};
use crate::{BinaryOp, Expr, NameSyntax, ParseError, Sign, Span, check};

/// Enabled syntax: Prometheus' feature flags. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ParseOptions {
    /// Experimental functions and aggregations: `promql-experimental-functions`.
    pub experimental_functions: bool,
    /// `fill`, `fill_left` and `fill_right`: `promql-binop-fill-modifiers`.
    pub binop_fill_modifiers: bool,
    /// Names with dots or letters of any script are also printed without quotes: `promql-unquoted-utf8-names`.
    pub unquoted_utf8_names: bool,
}

impl ParseOptions {
    /// All features.
    pub const ALL: Self = Self { experimental_functions: true, binop_fill_modifiers: true, unquoted_utf8_names: true };

    fn names(self) -> NameSyntax {
        if self.unquoted_utf8_names { NameSyntax::Unicode } else { NameSyntax::Ascii }
    }
}

/// The maximum length of an expression in bytes. The longest ones of dashboards have some thousands.
pub const MAX_LENGTH: usize = 1 << 20;

/// The maximum nesting of expressions, which limits the parser's stack to less than 512 KiB.
pub const MAX_NESTING: u32 = 200;

/// The maximum number of operators and subqueries, each of which makes the tree deeper: `a + b + c` is a sum of a sum.
/// The depth of a tree is at most the sum of this and [`MAX_NESTING`].
pub const MAX_OPERATORS: u32 = 1000;

/// Parses an expression.
///
/// Cost: some nanoseconds per byte, plus the compilation of regular expressions.
///
/// # Errors
/// The first error: lexical and syntax errors, then type errors. Expressions beyond [`MAX_LENGTH`], [`MAX_NESTING`] or
/// [`MAX_OPERATORS`] are rejected too.
pub fn parse(text: &str, options: &ParseOptions) -> Result<Expr, ParseError> {
    let mut expr = in_either_syntax(text, *options, |mut parser| {
        if parser.peek()?.kind == TokenKind::End {
            return Err(parser.error(Span::default(), "no expression found in input"));
        }
        let expr = parser.expression(0)?;
        parser.expect_end().map(|()| expr)
    })?;
    check::check(text, &mut expr)?;
    Ok(expr)
}

/// Reads a text with Unicode names. One that is valid with ASCII names keeps that meaning: `bool.5` is then a keyword and a number.
fn in_either_syntax<T>(
    text: &str,
    options: ParseOptions,
    read: impl Fn(Parser<'_>) -> Result<T, ParseError>,
) -> Result<T, ParseError> {
    let read_with = |names| read(Parser::new(text, options, names)?);
    match options.names() {
        NameSyntax::Ascii => read_with(NameSyntax::Ascii).or_else(|_| read_with(NameSyntax::Unicode)),
        NameSyntax::Unicode => read_with(NameSyntax::Unicode),
    }
}

/// Parses a selector such as `up{job="api"}`, and returns its matchers, that of the metric name last.
///
/// Selectors that match everything, such as `{}`, are valid.
///
/// # Errors
/// The first error, as with [`parse`].
pub fn parse_selector(text: &str, options: &ParseOptions) -> Result<Vec<Matcher>, ParseError> {
    Ok(parse_selectors([text], options)?.remove(0))
}

/// Parses the selectors of one request.
///
/// # Errors
/// As [`parse_selector`], and if their regular expressions are too large together.
pub fn parse_selectors<'a>(
    texts: impl IntoIterator<Item = &'a str>,
    options: &ParseOptions,
) -> Result<Vec<Vec<Matcher>>, ParseError> {
    let mut regexes = re2::Allowance::default();
    let mut selectors = Vec::new();
    for text in texts {
        let mut parser = Parser { regexes, ..Parser::new(text, *options, NameSyntax::Unicode)? };
        selectors.push(parser.vector_selector()?.matchers);
        parser.expect_end()?;
        regexes = parser.regexes;
    }
    Ok(selectors)
}

/// Parses the labels of a series such as `up{job="api"}` at the start of `text`, and returns the rest.
pub(crate) fn parse_labels(text: &str) -> Result<(Labels, &str), ParseError> {
    let mut parser = Parser::new(text, ParseOptions::ALL, NameSyntax::Unicode)?;
    let labels = parser.labels()?;
    Ok((labels, parser.lexer.rest()))
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    options: ParseOptions,
    /// The lookahead token, if it was read.
    peeked: Option<Token>,
    /// The end of the last token taken.
    taken_to: u32,
    /// The number of enclosing aggregations.
    aggregations: u32,
    /// The nesting depth of the current expression.
    nesting: u32,
    /// The number of operators and subqueries so far.
    operators: u32,
    /// The regular expressions so far.
    regexes: re2::Allowance,
}

/// The construct of an unexpected token, and the tokens expected there, for error messages.
#[derive(Clone, Copy)]
struct Context {
    place: &'static str,
    expected: &'static str,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, options: ParseOptions, names: NameSyntax) -> Result<Self, ParseError> {
        if text.len() > MAX_LENGTH {
            let message = format!("expression has {} bytes, at most {MAX_LENGTH} are allowed", text.len());
            return Err(ParseError::new(text, Span::default(), message));
        }
        Ok(Self {
            lexer: Lexer::new(text, names),
            options,
            peeked: None,
            taken_to: 0,
            aggregations: 0,
            nesting: 0,
            operators: 0,
            regexes: re2::Allowance::default(),
        })
    }

    /// An expression whose operators have at least this precedence.
    fn expression(&mut self, precedence: u8) -> Result<Expr, ParseError> {
        self.enter()?;
        let mut left = self.operand()?;
        while let TokenKind::Operator(op) = self.peek()?.kind
            && op.precedence() >= precedence
        {
            self.count_operator()?;
            self.skip();
            left = self.binary(left, op)?;
        }
        self.leave();
        Ok(left)
    }

    /// An expression without binary operators outside of parentheses, except for `^` after a sign.
    fn operand(&mut self) -> Result<Expr, ParseError> {
        let token = self.peek()?;
        if let Some(sign) = sign(token.kind) {
            self.skip();
            let expr = self.expression(BinaryOp::TIGHTEST)?;
            return Ok(signed(sign, token.span, expr));
        }
        let operand = self.primary(token)?;
        self.modifiers(operand)
    }

    /// An expression without modifiers and without binary operators outside of parentheses.
    fn primary(&mut self, token: Token) -> Result<Expr, ParseError> {
        match token.kind {
            TokenKind::Number | TokenKind::Duration => Ok(Expr::Number(self.number()?)),
            TokenKind::String => {
                self.skip();
                Ok(Expr::String(StringLiteral { value: unquote(self.text_of(token)), span: token.span }))
            }
            TokenKind::LeftParen => self.paren(),
            TokenKind::Aggregator(op) => self.aggregation_or_selector(op),
            TokenKind::Identifier | TokenKind::Builtin(_) => self.call_or_selector(),
            _ => Ok(Expr::Vector(self.vector_selector()?)),
        }
    }

    fn paren(&mut self) -> Result<Expr, ParseError> {
        let open = self.next()?;
        let expr = Box::new(self.expression(0)?);
        let close = self.expect(TokenKind::RightParen)?;
        let span = open.span.to(close.span);
        Ok(Expr::Paren(Paren { expr, span }))
    }

    /// A number or a duration, which must be the next token.
    fn number(&mut self) -> Result<NumberLiteral, ParseError> {
        let token = self.next()?;
        let text = self.text_of(token);
        let is_duration = token.kind == TokenKind::Duration;
        let value = if is_duration {
            let ms = model::parse_duration(text).map_err(|error| self.error(token.span, error.to_string()))?;
            to_seconds(ms)
        } else {
            number_value(text).map_err(|fault| self.error(token.span, format!("error parsing number: {fault}")))?
        };
        Ok(NumberLiteral { value, is_duration, span: token.span })
    }

    /// A number or a duration, with or without a sign.
    fn signed_number(&mut self, context: Context) -> Result<f64, ParseError> {
        let sign = sign(self.peek()?.kind);
        if sign.is_some() {
            self.skip();
        }
        let token = self.peek()?;
        if !matches!(token.kind, TokenKind::Number | TokenKind::Duration) {
            return Err(self.unexpected_in(token, context));
        }
        Ok(sign.unwrap_or(Sign::Plus).apply(self.number()?.value))
    }

    /// Returns the next token without taking it.
    fn peek(&mut self) -> Result<Token, ParseError> {
        if let Some(token) = self.peeked {
            return Ok(token);
        }
        let token = self.lexer.next_token()?;
        self.peeked = Some(token);
        Ok(token)
    }

    /// Takes the next token.
    fn next(&mut self) -> Result<Token, ParseError> {
        let token = self.peek()?;
        self.skip();
        Ok(token)
    }

    /// Takes the next token after peeking at it.
    fn skip(&mut self) {
        let taken = self.peeked.take();
        debug_assert!(taken.is_some(), "only peeked tokens are skipped");
        self.taken_to = taken.map_or(self.taken_to, |token| token.span.end);
    }

    /// Takes the next token if it is of this kind.
    fn accept(&mut self, kind: TokenKind) -> Result<bool, ParseError> {
        let is_next = self.peek()?.kind == kind;
        if is_next {
            self.skip();
        }
        Ok(is_next)
    }

    /// Takes the next token, which must be of this kind.
    fn expect(&mut self, kind: TokenKind) -> Result<Token, ParseError> {
        self.expect_in(kind, self.context())
    }

    /// [`Self::expect`] in a construct with its own message.
    fn expect_in(&mut self, kind: TokenKind, context: Context) -> Result<Token, ParseError> {
        let token = self.next()?;
        if token.kind == kind { Ok(token) } else { Err(self.unexpected_in(token, context)) }
    }

    fn expect_end(&mut self) -> Result<(), ParseError> {
        self.expect(TokenKind::End).map(drop)
    }

    fn text_of(&self, token: Token) -> &'a str {
        token.span.of(self.lexer.text())
    }

    fn error(&self, span: Span, message: impl Into<Box<str>>) -> ParseError {
        ParseError::new(self.lexer.text(), span, message)
    }

    /// The context of messages for constructs without their own.
    fn context(&self) -> Context {
        let place = if self.aggregations > 0 { "aggregation" } else { "" };
        Context { place, expected: "" }
    }

    /// The error for an unexpected token.
    fn unexpected(&self, token: Token) -> ParseError {
        self.unexpected_in(token, self.context())
    }

    /// [`Self::unexpected`] in a construct with its own message.
    fn unexpected_in(&self, token: Token, context: Context) -> ParseError {
        let mut message = format!("unexpected {}", token.describe(self.lexer.text()));
        for (before, part) in [(" in ", context.place), (", expected ", context.expected)] {
            if !part.is_empty() {
                message.push_str(before);
                message.push_str(part);
            }
        }
        self.error(token.span, message)
    }

    /// Starts a nested expression.
    fn enter(&mut self) -> Result<(), ParseError> {
        self.nesting += 1;
        if self.nesting > MAX_NESTING {
            let token = self.peek()?;
            let message = format!("expression is nested too deeply: at most {MAX_NESTING} levels are allowed");
            return Err(self.error(token.span, message));
        }
        Ok(())
    }

    fn leave(&mut self) {
        self.nesting -= 1;
    }

    fn count_operator(&mut self) -> Result<(), ParseError> {
        self.operators += 1;
        if self.operators > MAX_OPERATORS {
            let token = self.peek()?;
            let message = format!("expression has too many operators: at most {MAX_OPERATORS} are allowed");
            return Err(self.error(token.span, message));
        }
        Ok(())
    }
}

/// The sign for a token.
fn sign(kind: TokenKind) -> Option<Sign> {
    match kind {
        TokenKind::Operator(BinaryOp::Add) => Some(Sign::Plus),
        TokenKind::Operator(BinaryOp::Sub) => Some(Sign::Minus),
        _ => None,
    }
}

/// Applies a sign to an expression. The sign of a number becomes part of it.
fn signed(sign: Sign, sign_span: Span, expr: Expr) -> Expr {
    let span = sign_span.to(expr.span());
    match expr {
        Expr::Number(number) => Expr::Number(NumberLiteral { value: sign.apply(number.value), span, ..number }),
        expr => Expr::Unary(Unary { sign, expr: Box::new(expr), span }),
    }
}

#[cfg(test)]
mod tests;
