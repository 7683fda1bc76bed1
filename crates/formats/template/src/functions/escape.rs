//! Escapes texts for HTML, JavaScript and URLs.

use std::fmt::Write;
use std::sync::Arc;

use crate::error::CallError;
use crate::format;
use crate::parameter::Arguments;
use crate::value::Value;

/// Prints the arguments as actions do, and escapes the text.
pub(super) fn printed(arguments: Arguments<'_>, escape: fn(&str) -> String) -> Result<Value, CallError> {
    if let [Value::String(text)] = arguments.0 {
        return Ok(escape(text).into());
    }
    let shown = arguments.0.iter().map(|value| match value {
        Value::Nil => "<no value>".into(),
        // Without the sign of a pointer.
        Value::Sample(_) => value.pointed_struct().map_or(Value::Nil, |pointed| Value::Struct(Arc::new(pointed))),
        _ => value.clone(),
    });
    let shown: Vec<Value> = shown.collect();
    Ok(escape(&format::print(&shown)?).into())
}

/// Escapes a text for HTML: the function `html`.
pub(super) fn html(text: &str) -> String {
    replace(text, |c| match c {
        '\0' => Some("\u{fffd}"),
        '"' => Some("&#34;"),
        '\'' => Some("&#39;"),
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        _ => None,
    })
}

/// Escapes a text for HTML as the actions of HTML templates do. Unlike [`html`] it escapes `+`.
pub(crate) fn escape_html(text: &str) -> String {
    html(text).replace('+', "&#43;")
}

fn replace(text: &str, escape: impl Fn(char) -> Option<&'static str>) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match escape(c) {
            Some(escaped) => out.push_str(escaped),
            None => out.push(c),
        }
    }
    out
}

/// Escapes a text for a JavaScript string.
pub(super) fn javascript(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' | '\'' | '"' => out.extend(['\\', c]),
            '<' | '>' | '&' | '=' | ..' ' => push_code(&mut out, c),
            _ if c.is_ascii() || go_compat::is_printable(c) => out.push(c),
            _ => push_code(&mut out, c),
        }
    }
    out
}

fn push_code(out: &mut String, c: char) {
    write!(out, "\\u{:04X}", u32::from(c)).expect("writing to a string cannot fail");
}

/// Escapes a text for the query of a URL.
pub(super) fn url_query(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => out.push(byte.into()),
            b' ' => out.push('+'),
            _ => write!(out, "%{byte:02X}").expect("writing to a string cannot fail"),
        }
    }
    out
}

/// The path of the page that shows an expression: as a graph in tab 0, as a table in tab 1.
pub(super) fn link(expression: &str, tab: u8) -> Value {
    format!("/graph?g0.expr={}&g0.tab={tab}", url_query(expression)).into()
}
