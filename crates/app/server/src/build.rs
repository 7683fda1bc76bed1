//! What only the binary knows about itself.

use api::ManualPage;

/// The commit and the manual of a binary.
#[derive(Clone, Copy, Debug, Default)]
pub struct Build {
    /// The commit that it was built from.
    pub revision: &'static str,
    /// The pages of `docs`.
    pub manual: &'static [ManualPage],
}

impl Build {
    /// The version with its commit.
    pub(crate) fn version(self) -> String {
        format!("{}+{}", env!("CARGO_PKG_VERSION"), self.revision)
    }
}
