//! Attributes reads to the query that causes them.
//!
//! Queries share open blocks, so the trace of a query travels with its task, not with the reader.

use futures::{StreamExt, stream};
use series::{QueryError, SeriesStream, Trace, Work};

tokio::task_local! {
    static TRACE: Trace;
}

/// Adds the reads of a selection, and those of the stream that it returns, to a trace.
///
/// # Errors
/// That of the selection.
pub async fn traced(
    trace: Trace,
    select: impl Future<Output = Result<SeriesStream, QueryError>>,
) -> Result<SeriesStream, QueryError> {
    let mut series = TRACE.scope(trace.clone(), select).await?;
    Ok(stream::poll_fn(move |context| TRACE.sync_scope(trace.clone(), || series.poll_next_unpin(context))).boxed())
}

/// Adds the reads of other work of a query to its trace.
pub async fn with_trace<F: Future>(trace: Trace, work: F) -> F::Output {
    TRACE.scope(trace, work).await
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
