//! Structured logs.

mod events;
mod fields;
mod level;
mod logfmt;
mod recent;
mod repeats;
mod streaks;

use std::io::{self, Write};
use std::str::FromStr;
use std::sync::OnceLock;

use tracing_subscriber::filter::FilterExt;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

pub use self::events::{Event, take_events};
pub use self::recent::recent_log;
pub use self::repeats::log_repeats;
pub use self::streaks::lasting_warnings;

static LEVEL: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Text for people: time, level, module, message, fields.
    #[default]
    Text,
    /// Pairs of key and value.
    Logfmt,
    /// One JSON object per line.
    Json,
}

/// A text that names no [`LogFormat`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown log format {0:?}: expected text, logfmt or json")]
pub struct UnknownLogFormat(String);

impl FromStr for LogFormat {
    type Err = UnknownLogFormat;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().to_ascii_lowercase().as_str() {
            "text" => Ok(Self::Text),
            "logfmt" => Ok(Self::Logfmt),
            "json" => Ok(Self::Json),
            _ => Err(UnknownLogFormat(text.to_owned())),
        }
    }
}

/// Why logging could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum LogLevelError {
    /// The level is invalid.
    #[error("invalid log level {0:?}: expected debug, info, warn, error or a filter such as info,shard=debug")]
    Level(String),
    /// A logger is already installed.
    #[error("set up logging")]
    Twice(#[from] TryInitError),
}

/// Sends the logs of this process to standard error from `level` up. Called once, by the binary.
///
/// # Errors
/// If `level` is invalid, or a logger is already installed.
pub fn init_logging(level: &str, format: LogFormat) -> Result<(), LogLevelError> {
    // Earlier releases have started with any word.
    let is_known = level::is_known(level);
    let (filter, handle) = reload::Layer::new(level::filter(level)?);
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(|| Output);
    let lines = match format {
        LogFormat::Text => lines.boxed(),
        LogFormat::Logfmt => lines.fmt_fields(logfmt::Logfmt).event_format(logfmt::Logfmt).boxed(),
        LogFormat::Json => lines.json().boxed(),
    };
    let lines = lines.with_filter(filter.or(level::errors()).and(repeats::Bound));
    tracing_subscriber::registry().with(lines).with(events::layer()).with(streaks::layer()).try_init()?;
    LEVEL.get_or_init(|| handle);
    if !is_known {
        tracing::warn!(
            given = level,
            "the log level is none of debug, info, warn and error, so it is taken for the name of a module"
        );
    }
    Ok(())
}

/// Writes whole lines to standard error and to the recent log, without the secrets of URLs.
struct Output;

impl Write for Output {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let shown = stdx::without_url_secrets(&String::from_utf8_lossy(line));
        recent::Writer.write_all(shown.as_bytes())?;
        io::stderr().write_all(shown.as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Changes the level of the installed logger, if there is one.
///
/// # Errors
/// If `level` is invalid.
pub fn set_log_level(level: &str) -> Result<(), LogLevelError> {
    let filter = level::filter(level)?;
    if let Some(handle) = LEVEL.get() {
        handle.reload(filter).expect("the logger lives as long as the process");
    }
    Ok(())
}

/// Checks that a text has only levels, such as `info`, and levels of modules, such as `shard=debug`.
///
/// # Errors
/// If it has anything else, or nothing.
pub fn check_log_level(level: &str) -> Result<(), LogLevelError> {
    if level::is_known(level) { level::filter(level).map(drop) } else { Err(LogLevelError::Level(level.to_owned())) }
}
