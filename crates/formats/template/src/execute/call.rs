//! Calls functions.

use std::mem;
use std::sync::Arc;

use super::{Execution, Stop};
use crate::error::CallError;
use crate::functions::{Code, Function};
use crate::parameter::{Arguments, Type};
use crate::syntax::{Located, Operand};
use crate::value::{Value, is_true};

impl<'t> Execution<'t> {
    /// Calls a function. Messages about its failure show `call`, which is the command with all arguments.
    pub(super) fn call_function(
        &mut self,
        dot: &Value,
        function: &'static Function,
        call: &'t dyn Located,
        operands: &'t [Operand],
        last: Option<Value>,
    ) -> Result<Value, Stop> {
        if matches!(function.code, Code::And | Code::Or) {
            return self.logic(dot, function, operands, last);
        }
        let arguments =
            self.arguments(dot, function.name, function.parameters, function.is_variadic, operands, last)?;
        self.spend(function.work + arguments.iter().map(size).sum::<usize>())?;
        let result = match &function.code {
            Code::Pure(code) => code(Arguments(&arguments)),
            Code::Environment(code) => Ok(code(self.environment)),
            Code::Query => self.query(Arguments(&arguments).text(0))?,
            Code::Template => self.template_text(&arguments)?,
            Code::Call | Code::And | Code::Or => Err(refused_call(&arguments, operands)),
        };
        let result = result.map_err(|error| {
            self.part = Some(call);
            self.fail(&format!("error calling {}: {error}", function.name))
        })?;
        self.spend(size(&result))?;
        Ok(result)
    }

    /// Evaluates the arguments of a function or method, and checks their number and types.
    pub(super) fn arguments(
        &mut self,
        dot: &Value,
        name: &str,
        parameters: &[Type],
        is_variadic: bool,
        operands: &'t [Operand],
        last: Option<Value>,
    ) -> Result<Vec<Value>, Stop> {
        let count = operands.len() + usize::from(last.is_some());
        if is_variadic && count < parameters.len() {
            let wanted = parameters.len();
            let found = operands.len();
            return Err(self.fail(&format!("wrong number of args for {name}: want at least {wanted} got {found}")));
        }
        if !is_variadic && count != parameters.len() {
            let wanted = parameters.len();
            return Err(self.fail(&format!("wrong number of args for {name}: want {wanted} got {count}")));
        }
        let parameter = |at: usize| parameters.get(at).copied().unwrap_or(Type::Any);
        let mut arguments = Vec::with_capacity(count);
        for (at, operand) in operands.iter().enumerate() {
            arguments.push(self.argument(dot, parameter(at), operand)?);
        }
        if let Some(last) = last {
            let checked = parameter(operands.len()).check(last);
            arguments.push(checked.map_err(|error| self.fail(&error.to_string()))?);
        }
        Ok(arguments)
    }

    /// `and` and `or`: the first argument that decides, or the last one. Those after it are not evaluated.
    fn logic(
        &mut self,
        dot: &Value,
        function: &Function,
        operands: &'t [Operand],
        last: Option<Value>,
    ) -> Result<Value, Stop> {
        if operands.is_empty() && last.is_none() {
            return Err(self.fail(&format!("wrong number of args for {}: want at least 1 got 0", function.name)));
        }
        let mut value = Value::Nil;
        for operand in operands {
            value = self.argument(dot, Type::Any, operand)?;
            if is_true(&value) == matches!(function.code, Code::Or) {
                return Ok(value);
            }
        }
        Ok(last.unwrap_or(value))
    }

    /// The answer to a query, or its error.
    fn query(&self, expression: &str) -> Result<Result<Value, CallError>, Stop> {
        match self.answers.get(expression) {
            None => Err(Stop::Query(expression.to_owned())),
            Some(Err(error)) => Ok(Err(CallError::Query(error.clone()))),
            Some(Ok(samples)) => Ok(Ok(Value::Samples(samples.iter().cloned().map(Arc::new).collect()))),
        }
    }

    /// `tmpl "name" data`: the text of another template, or its error.
    fn template_text(&mut self, arguments: &[Value]) -> Result<Result<Value, CallError>, Stop> {
        let arguments = Arguments(arguments);
        let Some((name, _)) = self.definitions.get_key_value(arguments.text(0)) else {
            return Ok(Err(CallError::UndefinedTemplate(arguments.text(0).to_owned())));
        };
        let out = mem::take(&mut self.out);
        let result = self.template(name, arguments.any(1));
        let text = mem::replace(&mut self.out, out);
        match result {
            Ok(()) => Ok(Ok(Value::Html(text.into()))),
            Err(Stop::Failed(message)) => Ok(Err(CallError::Template(message))),
            Err(stop @ Stop::Query(_)) => Err(stop),
        }
    }
}

/// Why `call` fails: there are no values that are functions.
fn refused_call(arguments: &[Value], operands: &[Operand]) -> CallError {
    match arguments.first() {
        None | Some(Value::Nil) => CallError::Missing("call of nil"),
        Some(value) => {
            let type_name = value.type_name();
            let name = match (operands.first(), value) {
                (Some(operand), _) => operand.to_string(),
                (None, Value::String(text) | Value::Html(text)) => text.to_string(),
                (None, _) => format!("<{type_name} Value>"),
            };
            CallError::Type(format!("non-function {name} of type {type_name}"))
        }
    }
}

/// How much work it is to read a value, in bytes.
fn size(value: &Value) -> usize {
    match value {
        Value::String(text) | Value::Html(text) => text.len(),
        Value::List(items) => items.len(),
        Value::Samples(samples) => samples.len(),
        Value::Labels(labels) => labels.size_bytes(),
        _ => 1,
    }
}
