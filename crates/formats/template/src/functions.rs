//! The functions that templates call.

mod compare;
mod convert;
mod element;
mod escape;
mod host;
mod humanize;
mod samples;
mod text;

use std::fmt;

pub(crate) use escape::escape_html;

use crate::error::CallError;
use crate::limits::{COMMAND_WORK, REGEX_WORK};
use crate::parameter::{Arguments, Type};
use crate::value::Value;
use crate::{Environment, format};

/// A function that templates call.
pub(crate) struct Function {
    pub(crate) name: &'static str,
    pub(crate) parameters: &'static [Type],
    /// Whether any number of further arguments may follow.
    pub(crate) is_variadic: bool,
    pub(crate) code: Code,
    /// What a call costs, besides the size of its arguments.
    pub(crate) work: usize,
}

/// What a function does.
pub(crate) enum Code {
    Pure(fn(Arguments<'_>) -> Result<Value, CallError>),
    /// Depends on the environment.
    Environment(fn(&Environment) -> Value),
    /// Evaluates its arguments only as far as needed.
    And,
    Or,
    /// Calls its first argument.
    Call,
    /// Looks up the answer to a query.
    Query,
    /// Expands another template.
    Template,
}

impl Function {
    /// Whether only HTML templates have the function.
    pub(crate) fn is_html_only(&self) -> bool {
        matches!(self.code, Code::Template)
    }

    const fn new(name: &'static str, parameters: &'static [Type], code: Code) -> Self {
        Self { name, parameters, is_variadic: false, code, work: COMMAND_WORK }
    }

    const fn pure(
        name: &'static str,
        parameters: &'static [Type],
        code: fn(Arguments<'_>) -> Result<Value, CallError>,
    ) -> Self {
        Self::new(name, parameters, Code::Pure(code))
    }

    const fn variadic(mut self) -> Self {
        self.is_variadic = true;
        self
    }

    const fn with_regex(mut self) -> Self {
        self.work = REGEX_WORK;
        self
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// The function with this name.
pub(crate) fn find(name: &str) -> Option<&'static Function> {
    GO.iter().chain(&PROMETHEUS).find(|function| function.name == name)
}

const ANY: &[Type] = &[Type::Any];
const TWO: &[Type] = &[Type::Any, Type::Any];
const STRING: &[Type] = &[Type::String];

/// The functions that all Go templates have.
static GO: [Function; 19] = [
    Function::new("and", ANY, Code::And).variadic(),
    Function::new("call", ANY, Code::Call).variadic(),
    Function::pure("eq", ANY, |arguments| compare::equal_any(arguments.0).map(Value::Bool)).variadic(),
    Function::pure("ge", TWO, |arguments| compare::less(arguments).map(|less| Value::Bool(!less))),
    Function::pure("gt", TWO, |arguments| compare::less_or_equal(arguments).map(|less| Value::Bool(!less))),
    Function::pure("html", &[], |arguments| escape::printed(arguments, escape::html)).variadic(),
    Function::pure("index", ANY, element::index).variadic(),
    Function::pure("js", &[], |arguments| escape::printed(arguments, escape::javascript)).variadic(),
    Function::pure("le", TWO, |arguments| compare::less_or_equal(arguments).map(Value::Bool)),
    Function::pure("len", ANY, element::length),
    Function::pure("lt", TWO, |arguments| compare::less(arguments).map(Value::Bool)),
    Function::pure("ne", TWO, |arguments| compare::equal_any(arguments.0).map(|equal| Value::Bool(!equal))),
    Function::pure("not", ANY, |arguments| Ok(Value::Bool(!crate::value::is_true(arguments.any(0))))),
    Function::new("or", ANY, Code::Or).variadic(),
    Function::pure("print", &[], |arguments| format::print(arguments.0).map(Value::from)).variadic(),
    Function::pure("printf", STRING, |arguments| {
        let values = arguments.0.get(1..).unwrap_or_default();
        format::print_formatted(arguments.text(0), values).map(Value::from)
    })
    .variadic(),
    Function::pure("println", &[], |arguments| format::print_line(arguments.0).map(Value::from)).variadic(),
    Function::pure("slice", ANY, element::slice).variadic(),
    Function::pure("urlquery", &[], |arguments| escape::printed(arguments, escape::url_query)).variadic(),
];

/// The functions that Prometheus adds.
static PROMETHEUS: [Function; 30] = [
    Function::pure("args", &[], samples::arguments_by_name).variadic(),
    Function::new("externalURL", &[], Code::Environment(|environment| environment.external_url.as_str().into())),
    Function::pure("first", &[Type::Samples], samples::first),
    Function::pure("graphLink", STRING, |arguments| Ok(escape::link(arguments.text(0), 0))),
    Function::pure("humanize", ANY, humanize::number),
    Function::pure("humanize1024", ANY, humanize::binary_number),
    Function::pure("humanizeDuration", ANY, humanize::duration),
    Function::pure("humanizePercentage", ANY, humanize::percentage),
    Function::pure("humanizeTimestamp", ANY, humanize::timestamp),
    Function::pure("label", &[Type::String, Type::Sample], samples::label),
    Function::pure("match", &[Type::String, Type::String], text::matches).with_regex(),
    Function::new("now", &[], Code::Environment(|environment| Value::Float(environment.now_ms as f64 / 1000.0))),
    Function::pure("parseDuration", STRING, convert::parse_duration),
    Function::new("pathPrefix", &[], Code::Environment(|environment| host::path(&environment.external_url).into())),
    Function::new("query", STRING, Code::Query),
    Function::pure("reReplaceAll", &[Type::String, Type::String, Type::String], text::replace_all).with_regex(),
    Function::pure("safeHtml", STRING, |arguments| Ok(Value::Html(arguments.text(0).into()))),
    Function::pure("sortByLabel", &[Type::String, Type::Samples], samples::sort_by_label),
    Function::pure("stripDomain", STRING, |arguments| Ok(host::without_domain(arguments.text(0)).into())),
    Function::pure("stripPort", STRING, |arguments| Ok(host::without_port(arguments.text(0)).into())),
    Function::pure("strvalue", &[Type::Sample], samples::string_value),
    Function::pure("tableLink", STRING, |arguments| Ok(escape::link(arguments.text(0), 1))),
    Function::pure("title", STRING, |arguments| Ok(go_compat::title(arguments.text(0)).into())),
    Function::new("tmpl", &[Type::String, Type::Any], Code::Template),
    Function::pure("toDuration", ANY, convert::to_duration),
    Function::pure("toLower", STRING, |arguments| Ok(go_compat::to_lower(arguments.text(0)).into())),
    Function::pure("toTime", ANY, convert::to_time),
    Function::pure("toUpper", STRING, |arguments| Ok(go_compat::to_upper(arguments.text(0)).into())),
    Function::pure("urlQueryEscape", STRING, |arguments| Ok(escape::url_query(arguments.text(0)).into())),
    Function::pure("value", &[Type::Sample], samples::value),
];
