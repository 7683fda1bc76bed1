//! Aborts responses to stalled clients.

use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::response::Response;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use stdx::{Clock, Tasks};
use tokio::sync::mpsc;

/// Aborts a response if its client stops reading for `limit`, and releases what the response holds: memory of a query's
/// budget, streams from other processes, a slot in the queue.
///
/// The server polls a body only when the client has read the previous part, so the timeout needs a task of its own.
pub(super) fn end_stalled(response: Response, limit: Duration, clock: &Clock, tasks: &Tasks) -> Response {
    if response.body().size_hint().exact().is_some() {
        // The body is complete, and holds no other resources.
        return response;
    }
    let (parts, body) = response.into_parts();
    // The channel buffers a single piece, so that the body is produced no further ahead of the client than without it.
    let (pieces, sent) = mpsc::channel(1);
    tasks.spawn("http-answer", send(body, pieces, limit, clock.clone()));
    let body = futures::stream::unfold(sent, |mut sent| async {
        match sent.recv().await {
            Some(Piece::Last) => None,
            Some(Piece::Of(piece)) => Some((piece, sent)),
            None => Some((Err(axum::Error::new(Stalled)), sent)),
        }
    });
    Response::from_parts(parts, Body::new(StreamBody::new(body)))
}

enum Piece {
    Of(Result<Frame<Bytes>, axum::Error>),
    /// Without an error, an aborted response would look complete.
    Last,
}

#[derive(Debug, thiserror::Error)]
#[error("the client stopped reading")]
struct Stalled;

async fn send(mut body: Body, pieces: mpsc::Sender<Piece>, limit: Duration, clock: Clock) {
    loop {
        let piece = tokio::select! {
            piece = body.frame() => piece,
            () = pieces.closed() => return,
        };
        let is_last = piece.is_none();
        let sending = pieces.send(piece.map_or(Piece::Last, Piece::Of));
        match clock.timeout(limit, sending).await {
            Some(Ok(())) if !is_last => {}
            Some(_) => return,
            None => return tracing::warn!(?limit, "a client stopped reading: the response is aborted"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use futures::StreamExt;

    use super::*;

    /// Reports when it is dropped.
    struct Held(Arc<AtomicBool>);

    impl Drop for Held {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    fn answer(pieces: usize, is_gone: &Arc<AtomicBool>) -> Response {
        let held = Held(is_gone.clone());
        let pieces = futures::stream::iter(0..pieces).map(move |_| {
            let _ = &held;
            Ok::<_, std::io::Error>(Bytes::from_static(b"piece"))
        });
        Response::new(Body::from_stream(pieces))
    }

    #[tokio::test(start_paused = true)]
    async fn reading_clients_get_the_whole_response() {
        let clock = Clock::system();
        let tasks = Tasks::new();
        let response = end_stalled(answer(3, &Arc::default()), Duration::from_secs(1), &clock, &tasks);
        let mut body = response.into_body().into_data_stream();
        let mut read = 0;
        while let Some(piece) = body.next().await {
            read += piece.unwrap().len();
            clock.sleep(Duration::from_millis(900)).await;
        }
        assert_eq!(read, 15);
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_and_disconnected_clients_release_resources() {
        for leaves in [false, true] {
            let clock = Clock::system();
            let tasks = Tasks::new();
            let is_gone = Arc::default();
            let response = end_stalled(answer(9, &is_gone), Duration::from_secs(1), &clock, &tasks);
            let mut body = response.into_body().into_data_stream();
            assert!(body.next().await.unwrap().is_ok());
            if leaves {
                drop(body);
                clock.sleep(Duration::from_millis(1)).await;
                assert!(is_gone.load(Ordering::Relaxed));
                continue;
            }
            clock.sleep(Duration::from_millis(999)).await;
            assert!(!is_gone.load(Ordering::Relaxed));
            clock.sleep(Duration::from_millis(2)).await;
            assert!(is_gone.load(Ordering::Relaxed));
            // Buffered data is still delivered, then the response is aborted.
            assert!(body.next().await.unwrap().is_ok());
            assert!(body.next().await.unwrap().is_err());
        }
    }
}
