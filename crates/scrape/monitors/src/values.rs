//! Kinds of values that objects have beyond texts and numbers.

use std::cmp::Ordering;

use serde_json::Value;

use crate::invalid::{Invalid, ensure};
use crate::json::{Json, wrong_type};

/// A duration such as `1m30s`, kept as it was written; empty if there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Duration(pub(crate) String);

impl Duration {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The length in milliseconds; nothing for an empty one.
    pub(crate) fn ms(&self) -> i64 {
        model::parse_duration(&self.0).unwrap_or_default()
    }
}

impl Json for Duration {
    fn read(value: &Value) -> Result<Self, Invalid> {
        let text = String::read(value)?;
        match model::parse_duration(&text) {
            Err(error) if !text.is_empty() => Err(Invalid::new(error.to_string())),
            _ => Ok(Self(text)),
        }
    }
}

/// A number of bytes such as `10MB`, kept as it was written; empty if there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ByteSize(pub(crate) String);

const BYTE_UNITS: &str = "KMGTPE";

impl ByteSize {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of bytes. All units are powers of 1024, with or without an `i`.
    fn bytes(&self) -> Option<f64> {
        let text = self.0.as_str();
        if text == "0" {
            return Some(0.0);
        }
        let text = text.strip_suffix("iB").or_else(|| text.strip_suffix('B'))?;
        let unit = text.chars().last().and_then(|last| BYTE_UNITS.find(last));
        let number = if unit.is_some() { &text[..text.len() - 1] } else { text };
        let exponent = unit.map_or(0, |unit| unit + 1);
        let is_number = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        Some(number.parse::<f64>().ok().filter(|_| is_number)? * 1024f64.powi(i32::try_from(exponent).ok()?))
    }

    /// Compares two sizes.
    pub(crate) fn order(&self, other: &Self) -> Ordering {
        self.bytes().unwrap_or_default().total_cmp(&other.bytes().unwrap_or_default())
    }
}

impl Json for ByteSize {
    fn read(value: &Value) -> Result<Self, Invalid> {
        let size = Self(String::read(value)?);
        ensure(size.is_empty() || size.bytes().is_some(), "is no number of bytes such as 10MB")?;
        Ok(size)
    }
}

/// A port: its number, or its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Port {
    Number(i64),
    Name(String),
}

impl Default for Port {
    fn default() -> Self {
        Self::Number(0)
    }
}

impl Json for Port {
    fn read(value: &Value) -> Result<Self, Invalid> {
        match value {
            Value::String(name) => Ok(Self::Name(name.clone())),
            Value::Number(number) if number.is_i64() => i64::read(value).map(Self::Number),
            _ => Err(wrong_type(value, "an integer or a string")),
        }
    }
}

/// A quantity as Kubernetes writes it: `1.1`, `1100m`, `2Ki`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Quantity(pub(crate) f64);

/// Decimal units and their powers of ten.
const DECIMAL_UNITS: [(&str, i32); 10] =
    [("", 0), ("n", -9), ("u", -6), ("m", -3), ("k", 3), ("M", 6), ("G", 9), ("T", 12), ("P", 15), ("E", 18)];

impl Quantity {
    /// Reads a quantity. The number is exactly the one that Kubernetes computes: an integer times a power of ten.
    fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let end = unsigned.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(unsigned.len());
        let (number, unit) = unsigned.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = format!("{whole}{fraction}").parse::<u64>().ok()? as f64;
        let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
        let places = i32::try_from(fraction.len()).ok()?;
        let binary = unit.strip_suffix('i').and_then(|unit| match unit.chars().next() {
            Some(letter) if unit.len() == 1 => BYTE_UNITS.find(letter),
            _ => None,
        });
        if let Some(binary) = binary {
            let factor = 1024f64.powi(i32::try_from(binary).ok()? + 1);
            return Some(Self(sign * digits * factor * power_of_ten(-places)?));
        }
        let known = DECIMAL_UNITS.iter().find(|(name, _)| *name == unit).map(|(_, exponent)| *exponent);
        let exponent = known.or_else(|| unit.strip_prefix(['e', 'E'])?.parse().ok())?;
        Some(Self(sign * digits * power_of_ten(exponent - places)?))
    }
}

/// The number that is nearest to a power of ten.
fn power_of_ten(exponent: i32) -> Option<f64> {
    format!("1e{exponent}").parse().ok()
}

impl Json for Quantity {
    fn read(value: &Value) -> Result<Self, Invalid> {
        let text = match value {
            Value::Number(number) => number.to_string(),
            value => String::read(value)?,
        };
        Self::parse(&text).ok_or_else(|| Invalid::new(format!("{text:?} is no quantity")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_those_of_kubernetes() {
        for (text, number) in [
            ("1.1", 1.1),
            ("1100m", 1.1),
            ("0.3", 3.0 * 0.1),
            ("-2k", -2000.0),
            ("2Ki", 2048.0),
            ("1E", 1e18),
            ("15e-1", 1.5),
            ("0", 0.0),
        ] {
            assert_eq!(Quantity::parse(text), Some(Quantity(number)), "{text}");
        }
        for wrong in ["", "x", "1x", "1.1.1", "1e"] {
            assert_eq!(Quantity::parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn sizes_are_compared_by_their_bytes() {
        let size = |text: &str| ByteSize(text.to_owned());
        assert_eq!(size("1024KB").order(&size("1MiB")), Ordering::Equal);
        assert_eq!(size("1.5GB").order(&size("1GB")), Ordering::Greater);
        assert_eq!(size("0").order(&size("1B")), Ordering::Less);
        for wrong in ["10", "1kB", "KB", "-1MB", "infB"] {
            assert_eq!(size(wrong).bytes(), None, "{wrong}");
        }
    }
}
