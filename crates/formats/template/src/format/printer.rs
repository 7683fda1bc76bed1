//! Writes single values with a verb.

use go_compat::format_magnitude;

use super::Flags;
use super::integer::Integer;
use super::text::{hexadecimal, quoted, quoted_character, truncate};
use crate::error::CallError;
use crate::limits::MAX_TEXT_BYTES;
use crate::value::{Kind, Value};

/// Writes values one after the other.
pub(super) struct Printer {
    out: String,
    pub(super) flags: Flags,
    /// Whether the value is shown because its verb is wrong: without its own text.
    is_wrong: bool,
}

impl Printer {
    pub(super) fn new() -> Self {
        Self { out: String::new(), flags: Flags::default(), is_wrong: false }
    }

    pub(super) fn push(&mut self, text: &str) {
        self.out.push_str(text);
    }

    /// Whether the text is too long already. Writing more would only cost memory.
    pub(super) fn is_full(&self) -> bool {
        self.out.len() > MAX_TEXT_BYTES
    }

    /// The text.
    ///
    /// # Errors
    /// If it is too long.
    pub(super) fn finish(self) -> Result<String, CallError> {
        if self.is_full() { Err(CallError::TextTooLong) } else { Ok(self.out) }
    }

    /// A value that is an argument of its own.
    pub(super) fn argument(&mut self, value: &Value, verb: char) {
        match (value, verb) {
            (Value::Nil, 'T') => self.pad("<nil>"),
            (_, 'T') => self.pad(truncate(&value.type_name(), &self.flags)),
            // Samples are pointers to structs. So are histograms, but usually they are written as their own text.
            (Value::Sample(_), _) | (Value::Histogram(_), 'b'..='p' | 't' | 'U') => {
                self.push("&");
                self.pointed(value, verb);
            }
            _ => self.value(value, verb),
        }
    }

    /// A value that may be inside another one.
    pub(super) fn value(&mut self, value: &Value, verb: char) {
        if self.is_full() {
            return;
        }
        let is_text_verb = matches!(verb, 'v' | 's' | 'x' | 'X' | 'q');
        if !self.is_wrong
            && is_text_verb
            && let Some(text) = value.own_text()
        {
            // `%#v` shows the number inside a duration or month. For other values there is no other text here.
            if !self.flags.go_syntax || Kind::from(value) == Kind::Other {
                return self.string(&text, value, verb);
            }
        }
        match Kind::from(value) {
            Kind::Bool(flag) if matches!(verb, 'v' | 't') => self.pad(if flag { "true" } else { "false" }),
            Kind::Bool(_) => self.wrong_verb(value, verb),
            Kind::Int(number) => self.integer(number.into(), value, verb),
            Kind::Uint(number) if verb == 'v' && self.flags.go_syntax => {
                let flags = Flags { sharp: true, ..self.flags };
                let text = Integer::from(number).format('x', &flags);
                self.pad_with_spaces(&text.unwrap_or_default());
            }
            Kind::Uint(number) => self.integer(number.into(), value, verb),
            Kind::Float(number) => self.float(number, value, verb),
            Kind::Complex(real, imaginary) => self.complex(real, imaginary, value, verb),
            Kind::String(text) => self.string(text, value, verb),
            Kind::Other => self.compound(value, verb),
        }
    }

    fn compound(&mut self, value: &Value, verb: char) {
        match value {
            Value::Nil if verb == 'v' => self.pad("<nil>"),
            Value::List(items) => self.list(value, items.iter(), verb),
            Value::Samples(samples) => {
                let samples: Vec<_> = samples.iter().map(|sample| Value::Sample(sample.clone())).collect();
                self.list(value, samples.iter(), verb);
            }
            Value::Labels(labels) => {
                let entries = labels.iter().map(|(name, value)| (name, Value::from(value)));
                self.map(value, entries, verb);
            }
            Value::Map(entries) => {
                let entries = entries.iter().map(|(name, value)| (name.as_str(), value.clone()));
                self.map(value, entries, verb);
            }
            Value::Struct(fields) => self.structure(value, &fields.fields, verb),
            // Go writes the addresses of pointers inside of values. They would differ each time.
            Value::Sample(_) | Value::Histogram(_) if matches!(verb, 'b' | 'd' | 'o' | 'p' | 'v' | 'x' | 'X') => {
                self.pointed(value, verb);
            }
            // Values such as times have no other form than their own text.
            _ if self.is_wrong => self.push(&value.own_text().unwrap_or_default()),
            _ => self.wrong_verb(value, verb),
        }
    }

    /// The struct that a sample or histogram points to.
    fn pointed(&mut self, value: &Value, verb: char) {
        let fields = value.pointed_struct().map(|pointed| pointed.fields).unwrap_or_default();
        self.structure(value, &fields, verb);
    }

    /// `[a b]`, or `[]string{"a", "b"}`.
    fn list<'v>(&mut self, list: &Value, items: impl Iterator<Item = &'v Value>, verb: char) {
        self.open(list, "[");
        for (at, item) in items.enumerate() {
            self.separate(at);
            self.value(item, verb);
        }
        self.close("]");
    }

    /// `map[a:b c:d]`, or `map[string]string{"a":"b", "c":"d"}`.
    fn map<'v>(&mut self, map: &Value, entries: impl Iterator<Item = (&'v str, Value)>, verb: char) {
        self.open(map, "map[");
        for (at, (name, value)) in entries.enumerate() {
            self.separate(at);
            self.value(&name.into(), verb);
            self.push(":");
            self.value(&value, verb);
        }
        self.close("]");
    }

    /// `{a b}`, `{A:a B:b}`, or `type{A:"a", B:"b"}`.
    fn structure(&mut self, structure: &Value, fields: &[(&str, Value)], verb: char) {
        self.open(structure, "{");
        for (at, (name, value)) in fields.iter().enumerate() {
            self.separate(at);
            if self.flags.names || self.flags.go_syntax {
                self.push(name);
                self.push(":");
            }
            self.value(value, verb);
        }
        self.close("}");
    }

    fn open(&mut self, value: &Value, bracket: &str) {
        if self.flags.go_syntax {
            self.push(value.type_name().trim_start_matches('*'));
            self.push("{");
        } else {
            self.push(bracket);
        }
    }

    fn separate(&mut self, at: usize) {
        if at > 0 {
            self.push(if self.flags.go_syntax { ", " } else { " " });
        }
    }

    fn close(&mut self, bracket: &str) {
        self.push(if self.flags.go_syntax { "}" } else { bracket });
    }

    fn string(&mut self, text: &str, value: &Value, verb: char) {
        let flags = self.flags;
        match verb {
            'v' if flags.go_syntax && matches!(value, Value::String(_) | Value::Html(_)) => {
                self.pad(&quoted(truncate(text, &flags), &flags));
            }
            'v' | 's' => self.pad(truncate(text, &flags)),
            'q' => self.pad(&quoted(truncate(text, &flags), &flags)),
            'x' | 'X' => self.pad(&hexadecimal(text, verb == 'X', &flags)),
            _ => self.wrong_verb(value, verb),
        }
    }

    fn integer(&mut self, number: Integer, value: &Value, verb: char) {
        let flags = self.flags;
        let text = match verb {
            'v' | 'd' | 'b' | 'o' | 'O' | 'x' | 'X' => number.format(verb, &flags).unwrap_or_default(),
            'c' => return self.pad(number.character().encode_utf8(&mut [0; 4])),
            'q' => return self.pad(&quoted_character(number.character(), &flags)),
            'U' => number.unicode(&flags),
            _ => return self.wrong_verb(value, verb),
        };
        self.pad_with_spaces(&text);
    }

    fn float(&mut self, number: f64, value: &Value, verb: char) {
        let (form, default_precision) = match verb {
            'v' => ('g', None),
            'b' | 'g' | 'G' | 'x' | 'X' => (verb, None),
            'e' | 'E' | 'f' => (verb, Some(6)),
            'F' => ('f', Some(6)),
            _ => return self.wrong_verb(value, verb),
        };
        let flags = self.flags;
        let sign = match number.is_sign_negative() && !number.is_nan() {
            true => "-",
            false if flags.plus => "+",
            false if flags.space => " ",
            false => "",
        };
        if number.is_nan() {
            return self.pad_with_spaces(&format!("{sign}NaN"));
        }
        if number.is_infinite() {
            // Infinity always has a sign.
            return self.pad_with_spaces(&format!("{}Inf", if sign.is_empty() { "+" } else { sign }));
        }
        let precision = flags.precision.or(default_precision);
        let mut digits = format_magnitude(number, form, precision);
        if flags.sharp && form != 'b' {
            digits = with_point(&digits, form, precision);
        }
        let width = flags.width.filter(|_| flags.zero && !flags.minus).unwrap_or(0);
        let zeros = "0".repeat(width.saturating_sub(sign.len() + digits.len()));
        self.pad_with_spaces(&format!("{sign}{zeros}{digits}"));
    }

    fn complex(&mut self, real: f64, imaginary: f64, value: &Value, verb: char) {
        if !matches!(verb, 'v' | 'b' | 'g' | 'G' | 'x' | 'X' | 'f' | 'F' | 'e' | 'E') {
            return self.wrong_verb(value, verb);
        }
        let has_plus = self.flags.plus;
        self.push("(");
        self.float(real, value, verb);
        self.flags.plus = true;
        self.float(imaginary, value, verb);
        self.push("i)");
        self.flags.plus = has_plus;
    }

    /// `%!d(string=text)`
    fn wrong_verb(&mut self, value: &Value, verb: char) {
        self.push(&format!("%!{verb}("));
        if matches!(value, Value::Nil) {
            self.push("<nil>");
        } else {
            self.push(&format!("{}=", value.type_name()));
            self.is_wrong = true;
            self.argument(value, 'v');
            self.is_wrong = false;
        }
        self.push(")");
    }

    /// Fills up to the width, with zeros if the flags say so.
    fn pad(&mut self, text: &str) {
        let fill = if self.flags.zero && !self.flags.minus { "0" } else { " " };
        self.fill(text, fill);
    }

    fn pad_with_spaces(&mut self, text: &str) {
        self.fill(text, " ");
    }

    fn fill(&mut self, text: &str, fill: &str) {
        let missing = self.flags.width.unwrap_or(0).saturating_sub(text.chars().count());
        if !self.flags.minus {
            self.out.push_str(&fill.repeat(missing));
        }
        self.push(text);
        if self.flags.minus {
            self.out.push_str(&fill.repeat(missing));
        }
    }
}

/// Adds the point and the zeros that a number has with the flag `#`.
fn with_point(text: &str, verb: char, precision: Option<usize>) -> String {
    let is_hexadecimal = matches!(verb, 'x' | 'X');
    let exponent = text.find(if is_hexadecimal { ['p', 'P'] } else { ['e', 'E'] }).unwrap_or(text.len());
    let (number, exponent) = text.split_at(exponent);
    let point = if number.contains('.') { "" } else { "." };
    let wanted = if matches!(verb, 'g' | 'G' | 'x') { precision.unwrap_or(6) } else { 0 };
    // A single zero counts as a digit, but no other zero at the start does.
    let significant = number.trim_start_matches(['0', '.']).chars().filter(|c| *c != '.').count();
    let digits = if number == "0" { 1 } else { significant };
    format!("{number}{point}{}{exponent}", "0".repeat(wanted.saturating_sub(digits)))
}
