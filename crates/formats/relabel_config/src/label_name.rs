//! The name of a label in a YAML file.

use go_compat::quote;
use yaml::{Text, as_text};

/// A text that is no name of a label. The message is that of Prometheus.
#[derive(Debug, thiserror::Error)]
#[error("{} is not a valid label name", quote(.0))]
pub struct InvalidLabelName(String);

/// The name of a label. Any non-empty string, whatever the validation scheme: rules may need to name invalid labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LabelName(pub String);

impl Text for LabelName {
    type Error = InvalidLabelName;

    const GO_TYPE: &'static str = "model.LabelName";
    const NOUN: &'static str = "label name";

    fn parse(text: &str) -> Result<Self, Self::Error> {
        if text.is_empty() { Err(InvalidLabelName(text.to_owned())) } else { Ok(Self(text.to_owned())) }
    }

    fn print(&self) -> String {
        self.0.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(LabelName);
