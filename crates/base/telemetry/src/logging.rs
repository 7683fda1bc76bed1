//! Structured logs.

use std::str::FromStr;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Text for people: time, level, module, message, fields.
    #[default]
    Logfmt,
    /// One JSON object per line.
    Json,
}

/// A text that names no [`LogFormat`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown log format {0:?}: expected logfmt or json")]
pub struct UnknownLogFormat(String);

impl FromStr for LogFormat {
    type Err = UnknownLogFormat;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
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
    // openraft logs the details of each election at info; `consensus` logs what is relevant to operators.
    let filter = EnvFilter::builder()
        .parse(format!("openraft=error,{level}"))
        .map_err(|_| LogLevelError::Level(level.to_owned()))?;
    let registry = tracing_subscriber::registry().with(filter);
    let layer = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    match format {
        LogFormat::Logfmt => registry.with(layer.with_ansi(false)).try_init()?,
        LogFormat::Json => registry.with(layer.json()).try_init()?,
    }
    Ok(())
}
