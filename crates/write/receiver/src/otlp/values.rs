//! Attribute values as text, as the OpenTelemetry collector writes them.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use go_compat::format_float_json;

use super::messages::{AnyValue, Attribute};

/// The value of an attribute as a label has it. Lists and maps are JSON.
pub(super) fn text_of(value: Option<&AnyValue>) -> String {
    let Some(value) = value else { return String::new() };
    if let Some(text) = &value.string_value {
        return text.clone();
    }
    if let Some(bytes) = &value.bytes_value {
        return STANDARD.encode(bytes);
    }
    let mut text = String::new();
    if *value != AnyValue::default() {
        write_json(value, &mut text);
    }
    text
}

fn write_json(value: &AnyValue, out: &mut String) {
    match value {
        AnyValue { string_value: Some(text), .. } => write_text(text, out),
        AnyValue { bool_value: Some(value), .. } => out.push_str(if *value { "true" } else { "false" }),
        AnyValue { int_value: Some(value), .. } => out.push_str(&value.to_string()),
        AnyValue { double_value: Some(value), .. } => out.push_str(&float(*value)),
        AnyValue { bytes_value: Some(bytes), .. } => write_text(&STANDARD.encode(bytes), out),
        AnyValue { array_value: Some(list), .. } => {
            out.push('[');
            for (at, value) in list.values.iter().enumerate() {
                out.push_str(if at == 0 { "" } else { "," });
                write_json(value, out);
            }
            out.push(']');
        }
        AnyValue { kvlist_value: Some(map), .. } => {
            let sorted: BTreeMap<&str, &Attribute> = map.values.iter().map(|pair| (pair.key.as_str(), pair)).collect();
            out.push('{');
            for (at, (key, pair)) in sorted.into_iter().enumerate() {
                out.push_str(if at == 0 { "" } else { "," });
                write_text(key, out);
                out.push(':');
                write_json(pair.value.as_ref().unwrap_or(&AnyValue::default()), out);
            }
            out.push('}');
        }
        _ => out.push_str("null"),
    }
}

/// A float as in JSON, whose exponents have no leading zero.
fn float(value: f64) -> String {
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    format_float_json(value).replace("e-0", "e-")
}

/// Writes a string as Go does.
fn write_text(text: &str, out: &mut String) {
    let quoted = serde_json::to_string(text).expect("a string is always valid JSON");
    out.push_str(&quoted.replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029"));
}
