//! The result of a test.

use std::fmt;
use std::sync::Arc;

use crate::storage::Storage;

/// The result of a test, which has passed if there are no failures.
#[derive(Debug, Default)]
pub struct Report {
    /// What is not as expected.
    pub failures: Vec<Failure>,
    /// What the author of the test may have overlooked.
    pub warnings: Vec<String>,
    pub(crate) storage: Arc<Storage>,
}

/// Something that is not as expected. It is written as promtool does, followed by what differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The test, and what was checked.
    pub(crate) subject: String,
    /// Everything that was expected, and everything that there was.
    pub(crate) compared: String,
    /// What differs, a line each.
    pub(crate) differences: Vec<String>,
}

impl Report {
    /// All samples at the end of the test, those of rules included.
    pub fn samples(&self) -> String {
        self.storage.dump()
    }
}

impl Failure {
    /// A failure without a comparison.
    pub(crate) fn new(test: &str, message: impl fmt::Display) -> Self {
        Self { subject: format!("{}    {message}", heading(test)), compared: String::new(), differences: Vec::new() }
    }

    /// The failure with nothing but what differs.
    pub fn brief(&self) -> String {
        self.with_differences(&self.subject)
    }

    fn with_differences(&self, text: &str) -> String {
        let differences = self.differences.iter().map(|line| format!("\n        {line}"));
        std::iter::once(text.to_owned()).chain(differences).collect()
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.with_differences(&format!("{}{}", self.subject, self.compared)))
    }
}

/// The first line of a failure; empty if the test has no name.
pub(crate) fn heading(test: &str) -> String {
    if test.is_empty() { String::new() } else { format!("    name: {test},\n") }
}
