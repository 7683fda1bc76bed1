//! Settings of the process.

use yaml::{Text, as_text, record};

use crate::InvalidText;

record! {
    /// Settings of the process.
    pub struct Runtime: "config.RuntimeConfig" {
        /// `GOGC` of Prometheus' garbage collector, in per cent.
        pub gogc: i64 = 75,
        /// The log level.
        pub log_level: LogLevel = LogLevel::implied(),
    }
}

/// The minimum severity of log messages: `debug`, `info`, `warn` or `error`.
#[derive(Clone, Debug, Default, Eq)]
pub struct LogLevel {
    name: String,
    is_written: bool,
}

impl LogLevel {
    fn implied() -> Self {
        Self { name: "info".to_owned(), is_written: false }
    }

    /// The level, if the file has one.
    pub fn written(&self) -> Option<&str> {
        self.is_written.then_some(&self.name)
    }
}

/// A printed configuration has the default level, and is still the same.
impl PartialEq for LogLevel {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Text for LogLevel {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let level = text.to_ascii_lowercase();
        match level.as_str() {
            "" => Ok(Self::implied()),
            "debug" | "info" | "warn" | "error" => Ok(Self { name: level, is_written: true }),
            _ => Err(InvalidText::LogLevel(text.to_owned())),
        }
    }

    fn print(&self) -> String {
        self.name.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(LogLevel);
