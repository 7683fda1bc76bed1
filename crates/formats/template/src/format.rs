//! Go's `fmt`: values as text.

mod directive;
mod integer;
mod printer;
mod text;

use std::fmt::Write;

use printer::Printer;

use crate::error::CallError;
use crate::limits::MAX_TEXT_BYTES;
use crate::value::Value;

/// How a value is written.
#[derive(Clone, Copy, Debug, Default)]
struct Flags {
    width: Option<usize>,
    precision: Option<usize>,
    /// `-`: spaces come after the value.
    minus: bool,
    /// `+`: positive numbers have a sign, and strings are ASCII.
    plus: bool,
    /// `#`: the alternative form.
    sharp: bool,
    /// ` `: positive numbers have a space for the sign.
    space: bool,
    /// `0`: zeros come before the value, not spaces.
    zero: bool,
    /// `%+v`: structs with the names of their fields.
    names: bool,
    /// `%#v`: as a Go expression.
    go_syntax: bool,
}

/// The text of a value: `%v`.
pub(crate) fn display(value: &Value) -> String {
    let mut out = String::new();
    // A text that is too long is cut off, which is enough for a message.
    if write_value(&mut out, value).is_err() {
        out.truncate(out.floor_char_boundary(MAX_TEXT_BYTES));
    }
    out
}

/// Writes a value as an action does.
pub(crate) fn write_value(out: &mut String, value: &Value) -> Result<(), CallError> {
    match value {
        Value::String(text) | Value::Html(text) => out.push_str(text),
        Value::Int(value) => write!(out, "{value}").expect("writing to a string cannot fail"),
        Value::Float(value) => out.push_str(&go_compat::format_float_g(*value)),
        _ => {
            let mut printer = Printer::new();
            printer.value(value, 'v');
            out.push_str(&printer.finish()?);
        }
    }
    Ok(())
}

/// `fmt.Sprint`: a space between two values of which neither is a string.
pub(crate) fn print(values: &[Value]) -> Result<String, CallError> {
    let mut printer = Printer::new();
    let mut is_after_string = true;
    for value in values {
        let is_string = matches!(value, Value::String(_) | Value::Html(_));
        if !is_string && !is_after_string {
            printer.push(" ");
        }
        printer.argument(value, 'v');
        is_after_string = is_string;
    }
    printer.finish()
}

/// `fmt.Sprintln`: spaces between all values, and a new line.
pub(crate) fn print_line(values: &[Value]) -> Result<String, CallError> {
    let mut printer = Printer::new();
    for (at, value) in values.iter().enumerate() {
        printer.push(if at > 0 { " " } else { "" });
        printer.argument(value, 'v');
    }
    printer.push("\n");
    printer.finish()
}

/// `fmt.Sprintf`
pub(crate) fn print_formatted(format: &str, values: &[Value]) -> Result<String, CallError> {
    let mut printer = Printer::new();
    directive::print(&mut printer, format, values);
    printer.finish()
}
