//! Dates, floats, quoted strings, letter case and varints as Go's libraries read and write them.
//!
//! Prometheus is written in Go, so these forms are part of its API, its files and its error messages.
//!
//! ```
//! assert_eq!(go_compat::parse_float("0x1p-2"), Ok(0.25));
//! assert_eq!(go_compat::format_float_g(1e6), "1e+06");
//! assert_eq!(go_compat::quote("a\tb"), r#""a\tb""#);
//! ```

mod date;
mod duration;
mod float_format;
mod float_parse;
mod float_verb;
mod letter_case;
mod quote;
mod rfc3339;
mod unquote;
mod varint;

pub use date::{DAY_SECONDS, Date};
pub use duration::format_nanoseconds;
pub use float_format::{
    format_float, format_float_digits, format_float_exponent, format_float_fixed, format_float_g, format_float_json,
    format_float_label, push_float_json,
};
pub use float_parse::{NAN, ParseFloatError, parse_decimal_float, parse_float, underscores_separate_digits};
pub use float_verb::format_magnitude;
pub use letter_case::{title, to_lower, to_upper};
pub use quote::{is_printable, quote, quote_bytes, quote_char};
pub use rfc3339::{Decimals, format_rfc3339, parse_rfc3339};
pub use unquote::{unescape, unescape_char};
pub use varint::{
    VarintError, put_varint, read_varint, read_wrapping_varint, split_short_varint, unzigzag, write_varint, zigzag,
};
