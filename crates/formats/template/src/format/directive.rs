//! Formats with verbs: `%-10s %[1]*.2f`.

use super::Flags;
use super::printer::Printer;
use crate::value::{Kind, Value};

/// Greater widths and precisions are refused.
const MAX_WIDTH: i64 = 1_000_000;

/// Writes a format with its values.
pub(super) fn print(printer: &mut Printer, format: &str, values: &[Value]) {
    let mut directives = Directives { values, next: 0, is_reordered: false, has_valid_index: true };
    let mut rest = format;
    while let Some((text, directive)) = rest.split_once('%') {
        printer.push(text);
        rest = directives.print_next(printer, directive);
        if printer.is_full() {
            return;
        }
    }
    printer.push(rest);
    let unused = values.get(directives.next..).unwrap_or_default();
    if !directives.is_reordered && !unused.is_empty() {
        print_unused(printer, unused);
    }
}

/// `%!(EXTRA string=text)`
fn print_unused(printer: &mut Printer, values: &[Value]) {
    printer.flags = Flags::default();
    printer.push("%!(EXTRA ");
    for (at, value) in values.iter().enumerate() {
        printer.push(if at > 0 { ", " } else { "" });
        if !matches!(value, Value::Nil) {
            printer.push(&format!("{}=", value.type_name()));
        }
        printer.argument(value, 'v');
    }
    printer.push(")");
}

struct Directives<'v> {
    values: &'v [Value],
    /// The value for the next verb.
    next: usize,
    /// Whether the format chose a value by its number. Then some may be left over.
    is_reordered: bool,
    /// Whether all numbers of values in this directive are valid.
    has_valid_index: bool,
}

impl Directives<'_> {
    /// Writes a value as the directive after a `%` says, and returns what follows the directive.
    fn print_next<'f>(&mut self, printer: &mut Printer, directive: &'f str) -> &'f str {
        self.has_valid_index = true;
        let (mut flags, mut rest) = read_flags(directive);
        let mut is_after_index = self.read_index(&mut rest);
        if let Some(after) = rest.strip_prefix('*') {
            rest = after;
            match self.size() {
                Some(width) => {
                    flags.width = Some(width.unsigned_abs() as usize);
                    flags.minus |= width < 0;
                }
                None => printer.push("%!(BADWIDTH)"),
            }
            is_after_index = false;
        } else {
            flags.width = read_number(&mut rest);
            self.has_valid_index &= !(is_after_index && flags.width.is_some());
        }
        if let Some(after) = rest.strip_prefix('.').filter(|after| !after.is_empty()) {
            rest = after;
            self.has_valid_index &= !is_after_index;
            is_after_index = self.read_index(&mut rest);
            if let Some(after) = rest.strip_prefix('*') {
                rest = after;
                flags.precision = self.size().and_then(|precision| usize::try_from(precision).ok());
                if flags.precision.is_none() {
                    printer.push("%!(BADPREC)");
                }
                is_after_index = false;
            } else {
                flags.precision = Some(read_number(&mut rest).unwrap_or(0));
            }
        }
        if !is_after_index {
            self.read_index(&mut rest);
        }
        let Some(verb) = rest.chars().next() else {
            printer.push("%!(NOVERB)");
            return rest;
        };
        self.print_value(printer, flags, verb);
        &rest[verb.len_utf8()..]
    }

    fn print_value(&mut self, printer: &mut Printer, mut flags: Flags, verb: char) {
        if verb == '%' {
            return printer.push("%");
        }
        if !self.has_valid_index {
            return printer.push(&format!("%!{verb}(BADINDEX)"));
        }
        let Some(value) = self.values.get(self.next) else {
            return printer.push(&format!("%!{verb}(MISSING)"));
        };
        if verb == 'v' {
            flags.go_syntax = flags.sharp;
            flags.sharp = false;
            flags.names = flags.plus;
            flags.plus = false;
        }
        printer.flags = flags;
        printer.argument(value, verb);
        self.next += 1;
    }

    /// Reads `[3]`, which chooses the next value.
    fn read_index(&mut self, rest: &mut &str) -> bool {
        let Some(inner) = rest.strip_prefix('[') else {
            return false;
        };
        self.is_reordered = true;
        let Some((number, after)) = inner.split_once(']') else {
            self.has_valid_index = false;
            *rest = inner;
            return false;
        };
        *rest = after;
        let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
        match number.parse::<usize>() {
            Ok(number) if is_number && (1..=self.values.len()).contains(&number) => self.next = number - 1,
            _ => self.has_valid_index = false,
        }
        is_number
    }

    /// The next value as a width or precision.
    fn size(&mut self) -> Option<i64> {
        let value = self.values.get(self.next)?;
        self.next += 1;
        let size = match Kind::from(value) {
            Kind::Int(size) => size,
            Kind::Uint(size) => i64::try_from(size).ok()?,
            _ => return None,
        };
        (-MAX_WIDTH..=MAX_WIDTH).contains(&size).then_some(size)
    }
}

fn read_flags(directive: &str) -> (Flags, &str) {
    let mut flags = Flags::default();
    let rest = directive.trim_start_matches(|c| {
        let flag = match c {
            '#' => &mut flags.sharp,
            '0' => &mut flags.zero,
            '+' => &mut flags.plus,
            '-' => &mut flags.minus,
            ' ' => &mut flags.space,
            _ => return false,
        };
        *flag = true;
        true
    });
    (flags, rest)
}

fn read_number(rest: &mut &str) -> Option<usize> {
    let after = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    let digits = &rest[..rest.len() - after.len()];
    if digits.is_empty() {
        return None;
    }
    let number = digits.parse().ok().filter(|number| *number <= MAX_WIDTH);
    // After a number that is too large, Go reads nothing more.
    *rest = if number.is_some() { after } else { "" };
    number.and_then(|number: i64| usize::try_from(number).ok())
}
