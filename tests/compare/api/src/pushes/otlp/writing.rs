//! Writes a message in one of the many ways that protobuf's JSON mapping allows, or in one that it does not.

use serde_json::{Map, Value};

use crate::pushes::Dice;

/// Fields of a `oneof`, for which the default and a missing value differ, and those that OTLP wants as numbers.
const ALWAYS_WRITTEN: [&str; 10] = [
    "asInt",
    "asDouble",
    "sum",
    "stringValue",
    "boolValue",
    "intValue",
    "doubleValue",
    "min",
    "aggregationTemporality",
    "values",
];

pub(super) fn write(message: &Value, dice: &mut Dice) -> String {
    let wrong_types = [
        ("name", "7"),
        ("name", "[]"),
        ("isMonotonic", "\"true\""),
        ("isMonotonic", "1"),
        ("dataPoints", "{}"),
        ("sum", "\"a\""),
        ("key", "true"),
        ("timeUnixNano", "true"),
        ("resource", "1"),
    ];
    let numbers = [
        "\"\"",
        "\"x\"",
        "1.5",
        "\"-1\"",
        "-1",
        "\"18446744073709551616\"",
        "18446744073709551616",
        "\" 1\"",
        "\"0x1\"",
    ];
    let replaced = dice.odd("a value of the wrong type", &wrong_types);
    let replaced =
        replaced.or(dice.odd("a list for a message", &[("resource", "[]"), ("scope", "[\"a\",\"b\"]"), ("sum", "[]")]));
    let replaced = replaced.or(dice.odd("an invalid number", &numbers).map(|number| ("startTimeUnixNano", number)));
    let mut writer = Writer { snake_case: dice.below(3), blank: dice.pick(&["", " ", "\r\n\t"]), replaced, dice };
    writer.value("", message)
}

struct Writer<'a> {
    dice: &'a mut Dice,
    /// How many of two names are in snake case.
    snake_case: usize,
    blank: &'static str,
    /// A field, and the text that it has instead of its value.
    replaced: Option<(&'static str, &'static str)>,
}

impl Writer<'_> {
    fn value(&mut self, field: &str, value: &Value) -> String {
        if let Some((_, text)) = self.replaced.filter(|(name, _)| *name == field) {
            return text.to_owned();
        }
        match value {
            Value::Object(fields) => self.message(fields),
            Value::Array(items) => {
                format!("[{}]", items.iter().map(|item| self.value("", item)).collect::<Vec<_>>().join(","))
            }
            Value::Number(number) if field != "aggregationTemporality" => {
                let quote = self.dice.pick(&["", "\""]);
                let is_small = number.as_i64().is_some_and(|whole| whole.unsigned_abs() < 1 << 31);
                let exponent = self.dice.odd("an integer with an exponent", &["e0", ".0"]).filter(|_| is_small);
                format!("{quote}{number}{}{quote}", exponent.unwrap_or_default())
            }
            Value::String(text)
                if self.dice.has("escapes in strings") && !field.ends_with("Id") && field != "bytesValue" =>
            {
                format!("\"{}\"", text.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect::<String>())
            }
            other => other.to_string(),
        }
    }

    fn message(&mut self, fields: &Map<String, Value>) -> String {
        let mut written = Vec::new();
        for (field, value) in fields {
            let is_snake_case = self.dice.below(2) < self.snake_case;
            let words =
                field.chars().flat_map(|it| (it.is_uppercase().then_some('_')).into_iter().chain(it.to_lowercase()));
            let name = if is_snake_case { words.collect() } else { field.clone() };
            let text = self.value(field, value);
            let is_left_out = self.dice.one_in(2);
            let is_scalar = value.as_f64() == Some(0.0) || *value == false;
            let is_default = (is_scalar || *value == "" || value.as_array().is_some_and(Vec::is_empty))
                && !ALWAYS_WRITTEN.contains(&field.as_str());
            let is_null = self.dice.has(if is_scalar || field.ends_with("Id") {
                "null for a number, a boolean or an id"
            } else {
                "null for a list, a message or a string"
            });
            match is_default && self.replaced.is_none() {
                true if is_null => written.push(format!("\"{name}\":null")),
                true if is_left_out => {}
                _ => written.push(format!("\"{name}\"{0}:{0}{text}", self.blank)),
            }
            written.extend((field == "name" && self.dice.has("a repeated field")).then(|| format!("\"name\":{text}")));
        }
        let unknown =
            ["\"x\":1", "\"X\":null", "\"future\":{\"name\":[1,{}]}", "\"Name\":\"a\"", "\"droppedAttributesCount\":3"];
        written.extend(self.dice.odd("unknown fields", &unknown).map(str::to_owned));
        let turn = self.dice.below(64) % written.len().max(1);
        written.rotate_left(turn);
        format!("{{{}}}", written.join(&format!(",{}", self.blank)))
    }
}
