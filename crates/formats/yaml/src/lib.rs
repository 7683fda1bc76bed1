//! YAML as Prometheus reads and writes it.
//!
//! Prometheus reads its configuration with Go's `yaml.v2`, strictly: an unknown or repeated key is a mistake, `yes` is true, `010`
//! is eight, and a value that is null is not the default but empty. Users' files rely on this, so this crate does the same, on
//! top of a standard YAML parser. It goes further in one thing: [`Reader`] collects *every* mistake with its line and its path,
//! where Go often stops at the first. Rule files and the manifests of Kubernetes are read by other libraries, which merge mappings
//! differently: see [`Library`].
//!
//! ```
//! use std::time::Duration;
//!
//! yaml::record! {
//!     /// A polling schedule.
//!     pub struct Schedule: "example.Schedule" {
//!         /// The time between two polls.
//!         pub interval: Duration = Duration::from_secs(60),
//!         /// The names to poll.
//!         pub names: Vec<String>,
//!     }
//! }
//!
//! let schedule: Schedule = yaml::from_text("names: [a, b]")?;
//! assert_eq!(schedule.interval, Duration::from_secs(60));
//! assert_eq!(yaml::to_text(&schedule), "interval: 1m\nnames:\n- a\n- b\n");
//!
//! let mistakes = yaml::from_text::<Schedule>("intervall: 5s\nnames: {}").unwrap_err();
//! assert_eq!(mistakes.to_string(), "yaml: unmarshal errors:\n  line 1: field intervall not found in type \
//!     example.Schedule\n  line 2: cannot unmarshal !!map into []string");
//! # Ok::<(), yaml::Mistakes>(())
//! ```

mod collections;
mod compose;
mod encoding;
mod merging;
mod mistake;
mod node;
mod output;
mod reader;
mod record;
mod scalar;
mod text;
mod url;
mod value;
mod writer;

pub use compose::{SyntaxError, parse, parse_all, parse_single};
pub use encoding::decode;
pub use merging::Library;
pub use mistake::{Mistake, MistakeKind, Mistakes};
pub use node::{Content, Node};
pub use output::Output;
pub use reader::{At, Reader, from_single, from_text};
pub use record::{Fields, Record, plain_name, read_record};
pub use text::Text;
pub use url::{Url, UrlError};
pub use value::Value;
pub use writer::to_text;
