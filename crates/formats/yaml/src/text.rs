//! Values with a textual form.

use std::convert::Infallible;
use std::time::Duration;

/// A value with a textual form. [`as_text!`](crate::as_text) makes it a [`Value`](crate::Value).
pub trait Text: Sized {
    /// Why a text is invalid.
    type Error: std::error::Error;

    /// The Go type that Prometheus reads the text into.
    const GO_TYPE: &'static str = "string";

    /// The name of such a value in messages about invalid UTF-8.
    const NOUN: &'static str = "text";

    /// Reads a text.
    ///
    /// # Errors
    /// Why it is invalid, with Prometheus' message.
    fn parse(text: &str) -> Result<Self, Self::Error>;

    /// The text for this value.
    fn print(&self) -> String;

    /// The value of null.
    fn empty() -> Self;
}

impl Text for String {
    type Error = Infallible;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        Ok(text.to_owned())
    }

    fn print(&self) -> String {
        self.clone()
    }

    fn empty() -> Self {
        Self::new()
    }
}

/// A duration as Prometheus writes it: `1h30m`. Whole milliseconds.
impl Text for Duration {
    type Error = model::ParseDurationError;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let ms = model::parse_duration(text)?;
        Ok(Self::from_millis(ms.unsigned_abs()))
    }

    fn print(&self) -> String {
        model::format_duration(i64::try_from(self.as_millis()).unwrap_or(i64::MAX))
    }

    fn empty() -> Self {
        Self::ZERO
    }
}

/// Makes a [`Text`] that has equality a [`Value`](crate::Value).
#[macro_export]
macro_rules! as_text {
    ($type:ty) => {
        impl $crate::Value for $type {
            #[allow(unreachable_code, reason = "for some types, no text is invalid")]
            fn read(&mut self, node: &$crate::Node, reader: &mut $crate::Reader) {
                let Some(text) = reader.text::<Self>(node) else { return };
                match <Self as $crate::Text>::parse(&text) {
                    Ok(value) => *self = value,
                    Err(error) => reader.invalid(node, error),
                }
            }

            fn clear(&mut self) {
                *self = <Self as $crate::Text>::empty();
            }

            fn is_empty(&self) -> bool {
                *self == <Self as $crate::Text>::empty()
            }

            fn write(&self) -> $crate::Output {
                $crate::Output::Text(<Self as $crate::Text>::print(self))
            }

            fn go_type(&self) -> String {
                <Self as $crate::Text>::GO_TYPE.to_owned()
            }
        }
    };
}

as_text!(Duration);
