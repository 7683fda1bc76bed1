//! Attributes reads to the query that causes them.
//!
//! Queries share open blocks, so the trace of a query travels with its task, not with the reader.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use futures::{StreamExt, stream};
use series::{QueryError, SeriesStream, Trace, Work};

tokio::task_local! {
    static TRACE: Trace;
}

/// Adds the reads of a selection, and those of the stream that it returns, to a trace.
///
/// # Errors
/// That of the selection. Both fail as soon as the query has read more than its limit.
pub async fn traced(
    trace: Trace,
    select: impl Future<Output = Result<SeriesStream, QueryError>>,
) -> Result<SeriesStream, QueryError> {
    let mut series = with_trace(trace.clone(), select).await?;
    let polled = stream::poll_fn(move |context| {
        poll_traced(&trace, || series.poll_next_unpin(context)).unwrap_or_else(|error| Poll::Ready(Some(Err(error))))
    });
    Ok(polled.boxed())
}

fn poll_traced<T>(trace: &Trace, poll: impl FnOnce() -> Poll<T>) -> Result<Poll<T>, QueryError> {
    trace.check_bucket_bytes(0)?;
    let polled = TRACE.sync_scope(trace.clone(), poll);
    trace.check_bucket_bytes(0).map(|()| polled)
}

/// Adds the reads of other work of a query to its trace.
///
/// # Errors
/// That of the work, or as soon as the query has read more than its limit.
pub async fn with_trace<T>(trace: Trace, work: impl Future<Output = Result<T, QueryError>>) -> Result<T, QueryError> {
    let mut work = pin!(work);
    poll_fn(|context| poll_traced(&trace, || work.as_mut().poll(context))?).await
}

/// Passes the trace of the calling task on to work that runs in another task.
pub(crate) fn inherit<F: Future>(work: F) -> impl Future<Output = F::Output> {
    TRACE.scope(TRACE.try_with(Trace::clone).unwrap_or_default(), work)
}

/// Counts a request, if a query has caused it.
pub(crate) fn count_read(bytes: usize) {
    let work = Work { bucket_requests: 1, bucket_bytes: bytes as u64, ..Work::default() };
    TRACE.try_with(|trace| trace.add_work(work)).unwrap_or_default();
}
