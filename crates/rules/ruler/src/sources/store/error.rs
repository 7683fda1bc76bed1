//! Why a rule group can't be stored, read or evaluated.

use go_compat::quote;
use rules::Mistake;
use shared_state::StateError;
use stdx::{Classified, ErrorClass};

use crate::sources::limits::LimitError;

/// The longest name of a namespace or a group. Both are in the value of a label.
pub(super) const MAX_NAME_BYTES: usize = 255;

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The group is invalid, or exceeds a limit.
    #[error(transparent)]
    Invalid(#[from] InvalidGroup),
    /// The user sees no such group or namespace.
    #[error("there is no such rule group")]
    NotFound,
    /// The name is that of a group with other matchers.
    #[error("a rule group with other matchers has this name")]
    Taken,
    /// The YAML of a stored group is invalid.
    #[error("{namespace}: group {name:?} is damaged: {source}")]
    Damaged {
        /// The namespace of the group.
        namespace: String,
        /// The name of the group.
        name: String,
        /// What is wrong with it.
        source: yaml::Mistakes,
    },
    /// Meta has refused the request, or does not answer. Without an answer, a change may have been made nevertheless.
    #[error(transparent)]
    State(#[from] StateError),
}

impl Classified for StoreError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Invalid(_) | Self::NotFound | Self::Taken => ErrorClass::Input,
            Self::Damaged { .. } => ErrorClass::Corrupt,
            Self::State(error) => error.class(),
        }
    }
}

/// What is wrong with a group.
#[derive(Debug, thiserror::Error)]
pub enum InvalidGroup {
    /// The document of the group has these mistakes.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Mistakes(Vec<Mistake>),
    /// The selector that binds it is invalid.
    #[error(transparent)]
    Matchers(promql::ParseError),
    /// The group with this name is that of a file.
    #[error("group {} comes from a rule file or a PrometheusRule object: change it there", quote(.0))]
    ReadOnly(String),
    /// The owner of the group, who has this name, has lost the right for it.
    #[error(
        "its owner {} is not in the access file with the right rules for this tenant: add that entry, or delete the group and \
         store it again",
        quote(.0)
    )]
    RemovedOwner(String),
    /// The name of the group or the namespace has this many bytes.
    #[error("the name of the {0} has {1} bytes, and may have {MAX_NAME_BYTES}")]
    LongName(&'static str, usize),
    /// The group or the namespace has a name that can't be a segment of a path.
    #[error("a {what} can't have the name {name}", what = .0, name = quote(.1))]
    ReservedName(&'static str, String),
    /// The group with this name exceeds a limit.
    #[error("group {name} is not stored: {1}", name = quote(.0))]
    Limit(String, #[source] LimitError),
}

/// Why a stored group is not evaluated.
#[derive(Debug, thiserror::Error)]
#[error("{namespace}: group {} is not evaluated: {source}", quote(.name))]
pub struct NotEvaluated {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) source: Box<InvalidGroup>,
}
