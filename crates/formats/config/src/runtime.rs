//! Settings of the process.

use yaml::{Text, as_text, record};

use crate::InvalidText;

record! {
    /// Settings of the process.
    pub struct Runtime: "config.RuntimeConfig" {
        /// `GOGC` of Prometheus' garbage collector, in per cent.
        pub gogc: i64 = 75,
        /// The log level.
        pub log_level: LogLevel = LogLevel("info".to_owned()),
    }
}

/// The minimum severity of log messages: `debug`, `info`, `warn` or `error`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogLevel(pub String);

impl Text for LogLevel {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let level = text.to_ascii_lowercase();
        match level.as_str() {
            "" => Ok(Self("info".to_owned())),
            "debug" | "info" | "warn" | "error" => Ok(Self(level)),
            _ => Err(InvalidText::LogLevel(text.to_owned())),
        }
    }

    fn print(&self) -> String {
        self.0.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(LogLevel);
