//! JSON as protobuf defines it, with the differences of OTLP: trace ids are hexadecimal.

use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer};

/// Implements `Deserialize` for messages that derive it with `remote = "Self"`. Derived code alone would take a list for a message, too.
macro_rules! objects {
    ($($name:ident),* $(,)?) => {$(
        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Object;
                impl<'de> serde::de::Visitor<'de> for Object {
                    type Value = $name;

                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        f.write_str("an object")
                    }

                    fn visit_map<A: serde::de::MapAccess<'de>>(self, fields: A) -> Result<$name, A::Error> {
                        $name::deserialize(serde::de::value::MapAccessDeserializer::new(fields))
                    }
                }
                deserializer.deserialize_map(Object)
            }
        }
    )*};
}

pub(super) use objects;

/// A number, or a string that holds one: JSON's own numbers are too small for 64 bits.
struct Number<T>(T);

impl<'de, T: Parse> Deserialize<'de> for Number<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct AnyNumber<T>(PhantomData<T>);
        impl<T: Parse> Visitor<'_> for AnyNumber<T> {
            type Value = Number<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number or a string with a number")
            }

            fn visit_u64<E: Error>(self, value: u64) -> Result<Self::Value, E> {
                self.visit_str(&value.to_string())
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
                self.visit_str(&value.to_string())
            }

            fn visit_f64<E: Error>(self, value: f64) -> Result<Self::Value, E> {
                T::of_float(value).map(Number).ok_or_else(|| E::custom(format!("{value} is not an integer")))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                T::parse(text).map(Number).ok_or_else(|| E::custom(format!("{text:?} is not a valid number")))
            }
        }
        deserializer.deserialize_any(AnyNumber(PhantomData))
    }
}

/// A type of numbers.
trait Parse: Sized {
    fn parse(text: &str) -> Option<Self>;
    fn of_float(value: f64) -> Option<Self>;
}

macro_rules! integers {
    ($($name:ty),*) => {$(
        impl Parse for $name {
            fn parse(text: &str) -> Option<Self> {
                Self::from_str(text).ok().or_else(|| Self::of_float(f64::parse(text)?))
            }

            fn of_float(value: f64) -> Option<Self> {
                // `1e3` is an integer, too.
                Self::try_from(value as i128).ok().filter(|_| value.fract() == 0.0)
            }
        }
    )*};
}

integers!(i32, u32, i64, u64);

impl Parse for f64 {
    fn parse(text: &str) -> Option<Self> {
        // As in Go: `NaN` and `Infinity` may be written in other ways, and a number must not overflow.
        Self::from_str(text).ok().filter(|value| value.is_finite() || !text.contains(|it: char| it.is_ascii_digit()))
    }

    fn of_float(value: f64) -> Option<Self> {
        Some(value)
    }
}

#[expect(private_bounds, reason = "the trait is a detail of this module")]
pub(super) fn number<'de, D: Deserializer<'de>, T: Parse + Default>(deserializer: D) -> Result<T, D::Error> {
    optional_number(deserializer).map(Option::unwrap_or_default)
}

#[expect(private_bounds, reason = "the trait is a detail of this module")]
pub(super) fn optional_number<'de, D: Deserializer<'de>, T: Parse>(deserializer: D) -> Result<Option<T>, D::Error> {
    Option::<Number<T>>::deserialize(deserializer).map(|number| number.map(|number| number.0))
}

#[expect(private_bounds, reason = "the trait is a detail of this module")]
pub(super) fn numbers<'de, D: Deserializer<'de>, T: Parse>(deserializer: D) -> Result<Vec<T>, D::Error> {
    let numbers: Vec<Number<T>> = or_default(deserializer)?;
    Ok(numbers.into_iter().map(|number| number.0).collect())
}

/// A value, or its default for `null`.
pub(super) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// The number of an aggregation temporality, or its name.
pub(super) fn temporality<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i32, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Temporality {
        Number(i32),
        Name(String),
    }
    match Option::deserialize(deserializer)?.unwrap_or(Temporality::Number(0)) {
        Temporality::Number(number) => Ok(number),
        Temporality::Name(name) => match name.as_str() {
            "AGGREGATION_TEMPORALITY_UNSPECIFIED" => Ok(0),
            "AGGREGATION_TEMPORALITY_DELTA" => Ok(super::messages::DELTA),
            "AGGREGATION_TEMPORALITY_CUMULATIVE" => Ok(super::messages::CUMULATIVE),
            _ => name.parse().map_err(|_| D::Error::custom(format!("{name:?} is not an aggregation temporality"))),
        },
    }
}

/// The bytes of an id.
pub(super) fn hex_bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let text: String = or_default(deserializer)?;
    let digits: Option<Vec<u8>> = text.chars().map(|digit| digit.to_digit(16).map(|digit| digit as u8)).collect();
    let digits = digits.filter(|digits| digits.len().is_multiple_of(2));
    let digits = digits.ok_or_else(|| D::Error::custom(format!("{text:?} is not a hexadecimal id")))?;
    Ok(digits.as_chunks().0.iter().map(|[high, low]| high << 4 | low).collect())
}

pub(super) fn base64_bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<u8>>, D::Error> {
    let Some(text) = Option::<String>::deserialize(deserializer)? else { return Ok(None) };
    // Both alphabets are valid, with and without padding.
    let decoded = STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/"));
    decoded.map(Some).map_err(|error| D::Error::custom(format!("bytesValue: {error}")))
}
