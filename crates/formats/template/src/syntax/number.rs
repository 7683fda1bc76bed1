//! Go's number constants.

use go_compat::parse_float;

use super::string::unquote_character;
use crate::error::ConstantError;

/// A number constant, as each of the types that can represent it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Number {
    pub(crate) text: String,
    pub(crate) int: Option<i64>,
    pub(crate) uint: Option<u64>,
    pub(crate) float: Option<f64>,
    /// The real and the imaginary part of a constant that is written as a complex one.
    pub(crate) complex: Option<(f64, f64)>,
}

impl Number {
    /// Reads `'a'`.
    pub(super) fn from_character(text: &str) -> Result<Self, ConstantError> {
        let code = unquote_character(text)?;
        let int = Some(code.into());
        let uint = Some(code.into());
        let float = Some(code.into());
        Ok(Self { text: text.to_owned(), int, uint, float, complex: None })
    }

    /// Reads `1+2i` or `2i`.
    pub(super) fn from_complex(text: &str) -> Result<Self, ConstantError> {
        let illegal = || ConstantError::Number(text.to_owned());
        let digits = text.strip_suffix('i').ok_or_else(illegal)?;
        // The sign between the parts is the last one that belongs to no exponent.
        let between = digits.rmatch_indices(['+', '-']).map(|(at, _)| at).find(|at| {
            let is_exponent = digits[..*at].ends_with(['e', 'E', 'p', 'P']);
            *at > 0 && !is_exponent
        });
        let (real, imaginary) = digits.split_at(between.unwrap_or(0));
        let real = if real.is_empty() { Ok(0.0) } else { parse_float(real).map_err(|_| illegal()) }?;
        let imaginary = parse_float(imaginary).map_err(|_| illegal())?;
        let mut number = Self { text: text.to_owned(), complex: Some((real, imaginary)), ..Self::default() };
        if imaginary == 0.0 {
            number.set_float(real);
        }
        Ok(number)
    }

    /// Reads an integer or a float.
    pub(super) fn parse(text: &str) -> Result<Self, ConstantError> {
        if text.ends_with('i') {
            return Self::from_complex(text);
        }
        let mut number = Self { text: text.to_owned(), uint: parse_uint(text), ..Self::default() };
        let unsigned = text.strip_prefix(['+', '-']);
        number.int = parse_uint(unsigned.unwrap_or(text)).and_then(|size| {
            let size = i128::from(size);
            i64::try_from(if text.starts_with('-') { -size } else { size }).ok()
        });
        if number.int == Some(0) {
            number.uint = Some(0);
        }
        if let Some(int) = number.int {
            number.float = Some(int as f64);
        } else if let Some(uint) = number.uint {
            number.float = Some(uint as f64);
        } else {
            let float = parse_float(text).map_err(|_| ConstantError::Number(text.to_owned()))?;
            if !text.contains(['.', 'e', 'E', 'p', 'P']) {
                return Err(ConstantError::Overflow(text.to_owned()));
            }
            number.set_float(float);
        }
        Ok(number)
    }

    /// Sets the value as a float, and as integers if they can represent it.
    fn set_float(&mut self, value: f64) {
        self.float = Some(value);
        self.int = Some(value as i64).filter(|int| *int as f64 == value && *int != i64::MAX);
        self.uint = Some(value as u64).filter(|uint| *uint as f64 == value && *uint != u64::MAX);
    }

    /// Whether the constant is a float where its type is free: it is written with a point or an exponent.
    pub(crate) fn is_written_as_float(&self) -> bool {
        let is_character = self.text.starts_with('\'');
        let is_hex = self.text.starts_with("0x") || self.text.starts_with("0X");
        let is_hex_integer = is_hex && !self.text.contains(['p', 'P']);
        !is_character && !is_hex_integer && self.text.contains(['.', 'e', 'E', 'p', 'P'])
    }
}

/// An integer with Go's prefixes for its base and underscores between digits; without a sign.
fn parse_uint(text: &str) -> Option<u64> {
    let lower = text.to_ascii_lowercase();
    let (digits, radix) = match lower.get(..2) {
        Some("0x") => (&lower[2..], 16),
        Some("0o") => (&lower[2..], 8),
        Some("0b") => (&lower[2..], 2),
        _ if lower.len() > 1 && lower.starts_with('0') => (&lower[1..], 8),
        _ => (lower.as_str(), 10),
    };
    let has_prefix = digits.len() < lower.len();
    if !has_separating_underscores(digits, has_prefix, radix) {
        return None;
    }
    let digits = digits.replace('_', "");
    let is_unsigned = digits.starts_with(|c: char| c.is_ascii_alphanumeric());
    if is_unsigned { u64::from_str_radix(&digits, radix).ok() } else { None }
}

/// Whether each underscore is between two digits, or between the prefix and a digit.
fn has_separating_underscores(digits: &str, has_prefix: bool, radix: u32) -> bool {
    let bytes = digits.as_bytes();
    let is_digit = |byte: u8| char::from(byte).is_digit(radix);
    bytes.iter().enumerate().filter(|(_, byte)| **byte == b'_').all(|(at, _)| {
        let follows_digit = if at == 0 { has_prefix } else { is_digit(bytes[at - 1]) };
        follows_digit && bytes.get(at + 1).is_some_and(|next| is_digit(*next))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_have_all_types_that_represent_them() {
        let read = |text| Number::parse(text).map(|number| (number.int, number.uint, number.float));
        assert_eq!(read("0x_1F"), Ok((Some(31), Some(31), Some(31.0))));
        assert_eq!(read("017"), Ok((Some(15), Some(15), Some(15.0))));
        assert_eq!(read("-1"), Ok((Some(-1), None, Some(-1.0))));
        assert_eq!(read("1e3"), Ok((Some(1000), Some(1000), Some(1000.0))));
        assert_eq!(read("1.5"), Ok((None, None, Some(1.5))));
        assert_eq!(read("18446744073709551615"), Ok((None, Some(u64::MAX), Some(18446744073709551615.0))));
        assert_eq!(read("089").unwrap_err().to_string(), "integer overflow: \"089\"");
        assert_eq!(read("1__0").unwrap_err().to_string(), "illegal number syntax: \"1__0\"");
        assert_eq!(Number::from_complex("1e+2-2i").map(|number| number.complex), Ok(Some((100.0, -2.0))));
    }
}
