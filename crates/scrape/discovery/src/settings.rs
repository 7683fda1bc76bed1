//! The settings of a mechanism by their keys.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use http_client::{HttpClientConfig, TlsConfig};

/// A valid entry of a list `*_sd_configs`, with its defaults. The crate `config` describes the keys of each mechanism.
///
/// # Panics
/// A method panics if the mechanism has no setting of that key and kind.
pub trait Settings {
    /// A text, or a choice of one.
    fn text(&self, key: &str) -> &str;

    /// The text of a secret. A type that keeps it must hide it from `Debug`.
    fn secret(&self, key: &str) -> &str;

    /// The path of a file, if it is set.
    fn path(&self, key: &str) -> Option<PathBuf>;

    /// A number.
    fn number(&self, key: &str) -> i64;

    /// A flag.
    fn flag(&self, key: &str) -> bool;

    /// A duration.
    fn duration(&self, key: &str) -> Duration;

    /// A list of texts.
    fn texts(&self, key: &str) -> &[String];

    /// A map of texts.
    fn text_map(&self, key: &str) -> &BTreeMap<String, String>;

    /// A list of filters: the name of each, with its values.
    fn filters(&self, key: &str) -> Vec<(String, Vec<String>)>;

    /// TLS settings that are not part of [`client`](Self::client).
    fn tls(&self, key: &str) -> TlsConfig;

    /// The settings of the HTTP client; the defaults if the mechanism has none.
    fn client(&self) -> HttpClientConfig;

    /// The setting `port`; 0 if it is out of range.
    fn port(&self) -> u16 {
        u16::try_from(self.number("port")).unwrap_or_default()
    }
}

/// The text of a secret setting, which `Debug` hides.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Secret(pub(crate) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<secret>")
    }
}
