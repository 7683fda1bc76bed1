//! Why a rule was not evaluated.

use distributor::Dropped;
use row_writer::NotStored;
use series::QueryError;

/// Why a rule was not evaluated, or its result not stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    message: String,
    /// Whether storage was unavailable. The evaluation is then missing, and made up for later. Other failures are the result of the
    /// evaluation.
    pub(crate) is_temporary: bool,
}

impl Failure {
    pub(crate) fn permanent(message: impl Into<String>) -> Self {
        Self { message: message.into(), is_temporary: false }
    }

    pub(crate) fn temporary(message: impl Into<String>) -> Self {
        Self { message: message.into(), is_temporary: true }
    }
}

impl From<NotStored> for Failure {
    fn from(error: NotStored) -> Self {
        let is_temporary = match &error {
            NotStored::Invalid(_) | NotStored::Rejected(_) | NotStored::Undelivered(Dropped::TooLarge) => false,
            NotStored::Undelivered(
                Dropped::BufferFull | Dropped::NoShardMap | Dropped::ShardStalled | Dropped::Stopped,
            ) => true,
        };
        Self { message: error.to_string(), is_temporary }
    }
}

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        Self { message: error.to_string(), is_temporary: matches!(error, QueryError::Unavailable(_)) }
    }
}

/// Keeps the first failure that another attempt would not avoid, instead of returning it.
pub(crate) fn keep_permanent(outcome: Result<(), Failure>, refused: &mut Option<Failure>) -> Result<(), Failure> {
    match outcome {
        Err(failure) if !failure.is_temporary => {
            refused.get_or_insert(failure);
            Ok(())
        }
        outcome => outcome,
    }
}
