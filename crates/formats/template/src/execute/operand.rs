//! Evaluates pipelines, commands and operands.

use super::{Execution, Stop};
use crate::environment::MissingKey;
use crate::limits::COMMAND_WORK;
use crate::parameter::Type;
use crate::syntax::{Command, Number, Operand, OperandKind, Pipeline};
use crate::value::{Duration, Field, Value, field, method};

impl<'t> Execution<'t> {
    /// The value of a pipeline, which is also given to its variables.
    pub(super) fn pipeline(&mut self, dot: &Value, pipeline: &'t Pipeline) -> Result<Value, Stop> {
        self.part = Some(pipeline);
        let mut value = None;
        for command in &pipeline.commands {
            self.spend(COMMAND_WORK)?;
            value = Some(self.command(dot, command, value)?);
        }
        let value = value.unwrap_or_default();
        for variable in &pipeline.variables {
            if pipeline.is_assignment {
                self.set_variable(variable, value.clone())?;
            } else {
                self.variables.push((variable, value.clone()));
            }
        }
        Ok(value)
    }

    fn parenthesis(&mut self, dot: &Value, pipeline: &'t Pipeline) -> Result<Value, Stop> {
        self.enter()?;
        let value = self.pipeline(dot, pipeline)?;
        self.depth -= 1;
        Ok(value)
    }

    /// The value of a command. `last` is the value of the command before it in the pipeline, which becomes the last argument.
    fn command(&mut self, dot: &Value, command: &'t Command, last: Option<Value>) -> Result<Value, Stop> {
        let first = &command.first;
        let arguments = command.arguments.as_slice();
        if let OperandKind::Pipeline(pipeline) = &first.kind {
            self.refuse_arguments(command, last.as_ref())?;
            return self.parenthesis(dot, pipeline);
        }
        self.part = Some(first);
        match &first.kind {
            OperandKind::Function(function) => self.call_function(dot, function, command, arguments, last),
            OperandKind::Fields(names) => self.fields(dot, dot, names, arguments, last),
            OperandKind::Chain(inner, names) => {
                let receiver = self.argument(dot, Type::Any, inner)?;
                self.fields(dot, &receiver, names, arguments, last)
            }
            OperandKind::Variable(variable, names) if !names.is_empty() => {
                let receiver = self.variable(variable)?;
                self.fields(dot, &receiver, names, arguments, last)
            }
            _ => {
                self.refuse_arguments(command, last.as_ref())?;
                match &first.kind {
                    OperandKind::Nil => Err(self.fail("nil is not a command")),
                    _ => self.simple(dot, first),
                }
            }
        }
    }

    fn refuse_arguments(&self, command: &Command, last: Option<&Value>) -> Result<(), Stop> {
        if command.arguments.is_empty() && last.is_none() {
            return Ok(());
        }
        Err(self.fail(&format!("can't give argument to non-function {}", command.first)))
    }

    fn variable(&self, name: &str) -> Result<Value, Stop> {
        let variable = self.variables.iter().rev().find(|variable| variable.0 == name);
        variable.map(|variable| variable.1.clone()).ok_or_else(|| self.undefined_variable(name))
    }

    /// Gives a value to the innermost variable with this name.
    pub(super) fn set_variable(&mut self, name: &str, value: Value) -> Result<(), Stop> {
        match self.variables.iter_mut().rev().find(|variable| variable.0 == name) {
            Some(variable) => variable.1 = value,
            // The parser takes an assignment for a declaration.
            None => return Err(self.undefined_variable(name)),
        }
        Ok(())
    }

    fn undefined_variable(&self, name: &str) -> Stop {
        self.fail(&format!("undefined variable: {name}"))
    }

    /// The value of an operand that is no call: a constant, the dot or a variable.
    fn simple(&self, dot: &Value, operand: &Operand) -> Result<Value, Stop> {
        Ok(match &operand.kind {
            OperandKind::Bool(value) => Value::Bool(*value),
            OperandKind::String { value, .. } => Value::String(value.clone()),
            OperandKind::Number(number) => return self.free_number(number),
            OperandKind::Variable(variable, _) => self.variable(variable)?,
            OperandKind::Dot => dot.clone(),
            _ => Value::Nil,
        })
    }

    /// A number where any value may stand: its form decides about its type.
    fn free_number(&self, number: &Number) -> Result<Value, Stop> {
        if let Some((real, imaginary)) = number.complex {
            return Ok(Value::Complex(real, imaginary));
        }
        match (number.float, number.int) {
            (Some(value), _) if number.is_written_as_float() => Ok(Value::Float(value)),
            (_, Some(value)) => Ok(Value::Int(value)),
            _ => Err(self.fail(&format!("{} overflows int", number.text))),
        }
    }

    /// The value of an argument for a parameter of this type.
    pub(super) fn argument(&mut self, dot: &Value, parameter: Type, operand: &'t Operand) -> Result<Value, Stop> {
        self.part = Some(operand);
        let value = match &operand.kind {
            OperandKind::Nil if parameter.has_nil() => return Ok(Value::Nil),
            OperandKind::Nil => return Err(self.fail(&format!("cannot assign nil to {}", parameter.name()))),
            OperandKind::Dot => dot.clone(),
            OperandKind::Fields(names) => self.fields(dot, dot, names, &[], None)?,
            OperandKind::Variable(variable, names) => {
                let value = self.variable(variable)?;
                if names.is_empty() { value } else { self.fields(dot, &value, names, &[], None)? }
            }
            OperandKind::Pipeline(pipeline) => self.parenthesis(dot, pipeline)?,
            OperandKind::Function(function) => self.call_function(dot, function, operand, &[], None)?,
            OperandKind::Chain(inner, names) => {
                let receiver = self.argument(dot, Type::Any, inner)?;
                self.fields(dot, &receiver, names, &[], None)?
            }
            OperandKind::Bool(_) | OperandKind::Number(_) | OperandKind::String { .. } => {
                return self.constant(dot, parameter, operand);
            }
        };
        parameter.check(value).map_err(|error| self.fail(&error.to_string()))
    }

    /// A constant as an argument: its type is that of the parameter.
    fn constant(&self, dot: &Value, parameter: Type, operand: &Operand) -> Result<Value, Stop> {
        let int = if let OperandKind::Number(number) = &operand.kind { number.int } else { None };
        let (value, expected) = match parameter {
            Type::Any => return self.simple(dot, operand),
            Type::String => {
                let is_string = matches!(operand.kind, OperandKind::String { .. });
                (if is_string { Some(self.simple(dot, operand)?) } else { None }, "string")
            }
            Type::Int => (int.map(Value::Int), "integer"),
            Type::Duration => (int.map(|int| Value::Duration(Duration::from_nanoseconds(int))), "integer"),
            Type::Time | Type::Sample | Type::Samples => {
                let message = format!("can't handle {operand} for arg of type {}", parameter.name());
                return Err(self.fail(&message));
            }
        };
        value.ok_or_else(|| self.fail(&format!("expected {expected}; found {operand}")))
    }

    /// The field `.a.b` of a value. The last name may be a method, which gets the arguments.
    fn fields(
        &mut self,
        dot: &Value,
        receiver: &Value,
        names: &'t [String],
        arguments: &'t [Operand],
        last: Option<Value>,
    ) -> Result<Value, Stop> {
        let mut receiver = Receiver { value: receiver.clone(), is_any: false };
        let Some((last_name, names)) = names.split_last() else {
            return Ok(receiver.value);
        };
        for name in names {
            receiver = self.field(dot, &receiver, name, &[], None)?;
        }
        Ok(self.field(dot, &receiver, last_name, arguments, last)?.value)
    }

    fn field(
        &mut self,
        dot: &Value,
        receiver: &Receiver,
        name: &str,
        arguments: &'t [Operand],
        last: Option<Value>,
    ) -> Result<Receiver, Stop> {
        let missing_key = self.environment.missing_key;
        if matches!(receiver.value, Value::Nil) {
            return match missing_key {
                _ if receiver.is_any => Err(self.fail(&format!("nil pointer evaluating interface {{}}.{name}"))),
                MissingKey::Error => Err(self.fail(&format!("nil data; no entry for key {}", go_compat::quote(name)))),
                MissingKey::Zero | MissingKey::Default => Ok(Receiver { value: Value::Nil, is_any: false }),
            };
        }
        if let Some(method) = method(&receiver.value, name) {
            let arguments = self.arguments(dot, name, method.parameters, false, arguments, last)?;
            return Ok(Receiver { value: method.call(&arguments), is_any: false });
        }
        let field = field(&receiver.value, name);
        if !matches!(field, Field::None) && (!arguments.is_empty() || last.is_some()) {
            let is_map = matches!(receiver.value.target(), Value::Map(_) | Value::Labels(_));
            let fault = if is_map {
                "is not a method but has arguments"
            } else {
                "has arguments but cannot be invoked as function"
            };
            return Err(self.fail(&format!("{name} {fault}")));
        }
        match (field, missing_key) {
            (Field::Found(value), _) => Ok(Receiver { value, is_any: false }),
            (Field::FoundAny(value), _) => Ok(Receiver { value, is_any: true }),
            (Field::Missing(value), MissingKey::Zero) => {
                let is_any = matches!(value, Value::Nil);
                Ok(Receiver { value, is_any })
            }
            (Field::Missing(_), MissingKey::Default) => Ok(Receiver { value: Value::Nil, is_any: false }),
            (Field::Missing(_), MissingKey::Error) => {
                Err(self.fail(&format!("map has no entry for key {}", go_compat::quote(name))))
            }
            (Field::None, _) => {
                let type_name = if receiver.is_any { "interface {}".into() } else { receiver.value.type_name() };
                Err(self.fail(&format!("can't evaluate field {name} in type {type_name}")))
            }
        }
    }
}

/// A value whose field is wanted.
struct Receiver {
    value: Value,
    /// Whether the Go type of the place where the value was is `any`. A `nil` there has no fields.
    is_any: bool,
}
