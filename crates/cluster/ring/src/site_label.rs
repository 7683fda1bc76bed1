//! The label that names the site of a series.

use std::fmt;
use std::sync::Arc;

/// The default [`SiteLabel`].
pub const SITE_LABEL: &str = "cluster";

/// The label by which pushed series are placed, and queries are routed. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteLabel(Option<Arc<str>>);

impl SiteLabel {
    /// The label of this name; the default if that is empty.
    pub fn new(name: &str) -> Self {
        Self((!name.is_empty() && name != SITE_LABEL).then(|| name.into()))
    }

    /// Its name.
    pub fn as_str(&self) -> &str {
        self.0.as_deref().unwrap_or(SITE_LABEL)
    }

    /// Its name in messages and files, where the default is empty.
    pub fn encode(&self) -> String {
        self.0.as_deref().unwrap_or_default().to_owned()
    }
}

impl fmt::Display for SiteLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
