//! Executes a parsed template.

mod call;
mod operand;

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;

use go_compat::quote;

use crate::environment::Format;
use crate::format::{display, write_value};
use crate::functions::escape_html;
use crate::limits::{COMMAND_WORK, MAX_DEPTH, MAX_TEXT_BYTES, MAX_WORK};
use crate::syntax::{Branch, Branches, Call, List, Located, Node, OperandKind, Pipeline};
use crate::value::{Kind, Value, is_true};
use crate::{Answers, Environment};

/// Why an execution ends early.
#[derive(Debug)]
pub(crate) enum Stop {
    /// An action failed, with this message.
    Failed(String),
    /// The answer to this query is needed.
    Query(String),
}

/// Where an execution continues after a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flow {
    Next,
    Break,
    Continue,
}

pub(crate) struct Execution<'t> {
    /// The name of the whole text, which messages show with the place.
    source_name: &'t str,
    text: &'t str,
    definitions: &'t HashMap<String, List>,
    environment: &'t Environment,
    answers: &'t Answers,
    out: String,
    /// The template that is being executed.
    template: &'t str,
    /// The part that is being evaluated, which messages show.
    part: Option<&'t dyn Located>,
    /// The variables of the template, the innermost one last.
    variables: Vec<(&'t str, Value)>,
    /// Nested templates, blocks and parentheses.
    depth: usize,
    work: usize,
}

impl<'t> Execution<'t> {
    pub(crate) fn new(
        name: &'t str,
        text: &'t str,
        definitions: &'t HashMap<String, List>,
        environment: &'t Environment,
        answers: &'t Answers,
    ) -> Self {
        Self {
            source_name: name,
            text,
            definitions,
            environment,
            answers,
            out: String::new(),
            template: name,
            part: None,
            variables: Vec::new(),
            depth: 0,
            work: 0,
        }
    }

    pub(crate) fn run(mut self, data: &Value) -> Result<String, Stop> {
        self.template(self.source_name, data)?;
        Ok(self.out)
    }

    /// Executes a template of the text with variables of its own.
    fn template(&mut self, name: &'t str, data: &Value) -> Result<(), Stop> {
        let Some(list) = self.definitions.get(name) else {
            return Err(self.fail(&format!("template {} not defined", quote(name))));
        };
        let variables = mem::replace(&mut self.variables, vec![("$", data.clone())]);
        let caller = mem::replace(&mut self.template, name);
        let result = self.block(data, list);
        // The function `tmpl` reports a failure as its own, at the place where it was called.
        self.template = caller;
        self.variables = variables;
        result.map(|_| ())
    }

    /// Executes the nodes inside a block.
    fn block(&mut self, dot: &Value, list: &'t List) -> Result<Flow, Stop> {
        self.enter()?;
        let mut flow = Flow::Next;
        for node in list {
            flow = self.node(dot, node)?;
            if flow != Flow::Next {
                break;
            }
        }
        self.depth -= 1;
        Ok(flow)
    }

    fn node(&mut self, dot: &Value, node: &'t Node) -> Result<Flow, Stop> {
        match node {
            Node::Text(text) => self.write(text)?,
            Node::Action(pipeline) => {
                let value = self.pipeline(dot, pipeline)?;
                if pipeline.variables.is_empty() {
                    self.print(pipeline, &value)?;
                }
            }
            Node::If(branches) => return self.branches(dot, branches, false),
            Node::With(branches) => return self.branches(dot, branches, true),
            Node::Range(branch, otherwise) => return self.range(dot, branch, otherwise.as_ref()),
            Node::Template(call) => self.call_template(dot, call)?,
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    /// Executes the first branch whose condition holds; for `with`, with the condition as the dot.
    fn branches(&mut self, dot: &Value, branches: &'t Branches, is_with: bool) -> Result<Flow, Stop> {
        let variables = self.variables.len();
        let mut chosen = branches.otherwise.as_ref().map(|list| (dot.clone(), list));
        for branch in &branches.branches {
            let condition = self.pipeline(dot, &branch.pipeline)?;
            if is_true(&condition) {
                chosen = Some((if is_with { condition } else { dot.clone() }, &branch.list));
                break;
            }
        }
        let flow = chosen.map_or(Ok(Flow::Next), |(dot, list)| self.block(&dot, list))?;
        self.variables.truncate(variables);
        Ok(flow)
    }

    fn range(&mut self, dot: &Value, branch: &'t Branch, otherwise: Option<&'t List>) -> Result<Flow, Stop> {
        let variables = self.variables.len();
        let value = self.pipeline(dot, &branch.pipeline)?;
        let elements = self.elements(&value, branch.pipeline.variables.len())?;
        let inner_variables = self.variables.len();
        let mut is_empty = true;
        for (index, element) in elements {
            is_empty = false;
            self.spend(COMMAND_WORK)?;
            self.set_range_variables(&branch.pipeline, index, &element)?;
            let flow = self.block(&element, &branch.list)?;
            self.variables.truncate(inner_variables);
            if flow == Flow::Break {
                break;
            }
        }
        let mut flow = Flow::Next;
        if is_empty && let Some(list) = otherwise {
            flow = self.block(dot, list)?;
        }
        self.variables.truncate(variables);
        // A break after `{{else}}` leaves this block, not the one around it.
        Ok(if flow == Flow::Break { Flow::Next } else { flow })
    }

    /// The indexes or keys of a value, and its elements.
    fn elements<'v>(&self, value: &'v Value, variables: usize) -> Result<Elements<'v>, Stop> {
        let integers = match Kind::from(value.target()) {
            Kind::Int(end) => Some((0..end).map(Value::Int as fn(i64) -> Value)),
            Kind::Uint(end) => Some((0..end as i64).map((|value| Value::Uint(value as u64)) as fn(i64) -> Value)),
            _ => None,
        };
        if let Some(integers) = integers {
            if variables > 1 {
                let message = format!("can't use {} to iterate over more than one variable", display(value));
                return Err(self.fail(&message));
            }
            return Ok(Box::new(integers.map(|value| (Value::Nil, value))));
        }
        let index = |at: usize| Value::Int(at as i64);
        Ok(match value.target() {
            Value::Nil => Box::new(std::iter::empty()),
            Value::List(items) => Box::new(items.iter().enumerate().map(move |(at, item)| (index(at), item.clone()))),
            Value::Samples(samples) => {
                let samples = samples.iter().enumerate();
                Box::new(samples.map(move |(at, sample)| (index(at), Value::Sample(sample.clone()))))
            }
            Value::Map(entries) => Box::new(entries.iter().map(|(name, value)| (name.as_str().into(), value.clone()))),
            Value::Labels(labels) => Box::new(labels.iter().map(|(name, value)| (name.into(), value.into()))),
            other => {
                let pointed = other.pointed_struct().map(|pointed| Value::Struct(Arc::new(pointed)));
                let shown = display(pointed.as_ref().unwrap_or(other));
                return Err(self.fail(&format!("range can't iterate over {shown}")));
            }
        })
    }

    /// Sets the variables of a `range` pipeline: the index and the element, or only the element.
    fn set_range_variables(&mut self, pipeline: &'t Pipeline, index: Value, element: &Value) -> Result<(), Stop> {
        match pipeline.variables.as_slice() {
            [] => Ok(()),
            [only] => self.set_variable(only, element.clone()),
            [first, second, ..] => {
                self.set_variable(first, index)?;
                self.set_variable(second, element.clone())
            }
        }
    }

    fn call_template(&mut self, dot: &Value, call: &'t Call) -> Result<(), Stop> {
        self.part = Some(call);
        if !self.definitions.contains_key(&call.name) {
            return Err(self.fail(&format!("template {} not defined", quote(&call.name))));
        }
        let data = match &call.pipeline {
            Some(pipeline) => self.pipeline(dot, pipeline)?,
            None => Value::Nil,
        };
        self.template(&call.name, &data)
    }

    /// Writes the value of an action.
    fn print(&mut self, pipeline: &Pipeline, value: &Value) -> Result<(), Stop> {
        if self.environment.format == Format::Html {
            return self.print_html(pipeline, value);
        }
        match value {
            Value::Nil => self.write("<no value>"),
            Value::String(text) => self.write(text),
            _ => {
                write_value(&mut self.out, value).map_err(|error| self.fail(&error.to_string()))?;
                self.write("")
            }
        }
    }

    /// Writes a value escaped, unless it is HTML already, or escaped by the last function of its pipeline.
    fn print_html(&mut self, pipeline: &Pipeline, value: &Value) -> Result<(), Stop> {
        let last = pipeline.commands.last().map(|command| &command.first.kind);
        let is_escaped = matches!(last, Some(OperandKind::Function(function)) if function.name == "html");
        match value {
            Value::Nil => Ok(()),
            Value::Html(text) => self.write(text),
            Value::String(text) if is_escaped => self.write(text),
            _ => self.write(&escape_html(&display(value))),
        }
    }

    fn write(&mut self, text: &str) -> Result<(), Stop> {
        self.out.push_str(text);
        if self.out.len() > MAX_TEXT_BYTES {
            return Err(self.fail(&format!("the output exceeds {MAX_TEXT_BYTES} bytes")));
        }
        Ok(())
    }

    /// Counts a nested template, block or parenthesis. The caller decreases `depth` at its end.
    fn enter(&mut self) -> Result<(), Stop> {
        if self.depth == MAX_DEPTH {
            return Err(self.fail(&format!("exceeded maximum template depth ({MAX_DEPTH})")));
        }
        self.depth += 1;
        Ok(())
    }

    fn spend(&mut self, work: usize) -> Result<(), Stop> {
        self.work = self.work.saturating_add(work);
        if self.work > MAX_WORK { Err(self.fail("the template does too much work")) } else { Ok(()) }
    }

    /// The error of the part that is being evaluated.
    fn fail(&self, message: &str) -> Stop {
        let Some(part) = self.part else {
            return Stop::Failed(format!("template: {}: {message}", self.template));
        };
        let before = &self.text[..part.position()];
        let line = 1 + before.matches('\n').count();
        let column = before.len() - before.rfind('\n').map_or(0, |newline| newline + 1);
        let name = self.source_name;
        let template = quote(self.template);
        Stop::Failed(format!("template: {name}:{line}:{column}: executing {template} at <{part}>: {message}"))
    }
}

/// Indexes or keys, and elements.
type Elements<'v> = Box<dyn Iterator<Item = (Value, Value)> + 'v>;
