//! Cooperative scheduling of long computations.

use std::future::poll_fn;
use std::task::Poll;

/// Yields to other tasks. Decoding or searching a stripe takes about 0.1 ms, so a query over hundreds of stripes would
/// delay them.
pub(crate) async fn yield_now() {
    let mut gave_way = false;
    poll_fn(|context| {
        if gave_way {
            return Poll::Ready(());
        }
        gave_way = true;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
