//! Cancellation, timeouts, and the memory of work in progress.

use std::time::Duration;

use series::{Budget, Cancel, Charge, QueryError};
use stdx::{Clock, Instant};

/// The phase of a query in error messages, worded as in Prometheus.
pub(crate) const EVALUATION: &str = "expression evaluation";

/// What exceeds the budget, if it is not the series of a selector.
pub(crate) const INTERMEDIATE: &str = "intermediate results";

/// Stops work when the query is canceled, timed out, or out of memory.
#[derive(Clone, Debug)]
pub(crate) struct Watch {
    clock: Clock,
    deadline: Instant,
    limit: Duration,
    /// The caller's cancellation.
    cancel: Cancel,
    /// Set when the query itself is dropped.
    abandoned: Cancel,
    budget: Budget,
}

/// The memory of something that an operation is making. It is returned to the budget when this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation(Charge);

/// Stops the work when it is dropped.
#[derive(Debug)]
pub(crate) struct StopOnDrop(Cancel);

impl Watch {
    /// Starts a watch with this timeout.
    pub(crate) fn start(clock: &Clock, limit: Duration, cancel: Cancel, budget: Budget) -> Self {
        let deadline = clock.now() + limit.min(Duration::from_secs(1 << 32));
        Self { clock: clock.clone(), deadline, limit, cancel, abandoned: Cancel::new(), budget }
    }

    /// An empty reservation.
    pub(crate) fn reservation(&self) -> Reservation {
        Reservation(self.budget.empty_charge())
    }

    /// Checks whether to continue. It takes some ten nanoseconds: call it once per series.
    ///
    /// # Errors
    /// [`QueryError::Canceled`] or [`QueryError::Timeout`].
    pub(crate) fn check(&self) -> Result<(), QueryError> {
        self.cancel.check(EVALUATION)?;
        self.abandoned.check(EVALUATION)?;
        if self.clock.now() >= self.deadline { Err(self.timeout()) } else { Ok(()) }
    }

    /// Runs `work` until it finishes or times out. A timeout also stops what it runs on other threads.
    pub(crate) async fn until_deadline<T>(
        &self,
        work: impl Future<Output = Result<T, QueryError>>,
    ) -> Result<T, QueryError> {
        let _guard = StopOnDrop(self.abandoned.clone());
        let left = self.deadline.saturating_duration_since(self.clock.now());
        self.clock.timeout(left, work).await.unwrap_or_else(|| Err(self.timeout()))
    }

    fn timeout(&self) -> QueryError {
        QueryError::Timeout { during: EVALUATION, limit: self.limit }
    }
}

impl Reservation {
    /// Reserves more bytes.
    ///
    /// # Errors
    /// If the budget does not have them.
    pub(crate) fn add(&mut self, bytes: usize) -> Result<(), QueryError> {
        self.0.grow(bytes as u64, || INTERMEDIATE.to_owned())
    }

    /// Reserves this many bytes in all.
    ///
    /// # Errors
    /// If the budget does not have them.
    pub(crate) fn set(&mut self, bytes: usize) -> Result<(), QueryError> {
        self.0.resize(bytes as u64, || INTERMEDIATE.to_owned())
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
