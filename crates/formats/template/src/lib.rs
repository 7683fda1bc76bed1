//! Go's `text/template` with the functions of Prometheus: the labels and annotations of alerts, and console pages.
//!
//! ```
//! use model::Labels;
//! use template::{Answers, Environment, Expansion, Template, Value};
//!
//! let template = Template::alert("HighLoad", "{{ $labels.instance }} has a load of {{ $value | humanize }}")?;
//! let labels = Labels::from_pairs([("instance", "web-0")]);
//! let data = Value::alert(labels, Labels::empty(), "http://localhost:9090", model::Value::Float(12.0));
//! let expansion = template.expand(&data, &Environment::default(), &Answers::new())?;
//! assert_eq!(expansion, Expansion::Text("web-0 has a load of 12".to_owned()));
//! # Ok::<(), template::Error>(())
//! ```
//!
//! A template is parsed once and expanded many times. Expanding is pure: the clock and the results of queries are passed in. A
//! template that calls `query` expands to [`Expansion::Query`] until [`Answers`] has the result.
//!
//! Results and messages are those of Prometheus, with these exceptions:
//!
//! - Where Go writes the address of a sample in a list, the sample itself is written.
//! - `sortByLabel` returns a sorted list and leaves its argument as it is.
//! - Strings are valid UTF-8: where `slice` or an escape such as `"\xff"` cuts a character, there is a replacement character.
//! - HTML is escaped for text between tags only, not for attributes or scripts.
//! - The depth of nested templates, the output and the work are limited.

mod environment;
mod error;
mod execute;
mod format;
mod functions;
mod limits;
mod parameter;
mod syntax;
mod template;
mod value;

pub use environment::{Answers, Environment, Expansion, Format, MissingKey};
pub use error::Error;
pub use template::Template;
pub use value::{Duration, IntegerType, Sample, Struct, Time, Value};
