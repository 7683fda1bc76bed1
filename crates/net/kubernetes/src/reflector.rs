//! Keeps the objects of a watch up to date: one list, then events.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use stdx::{Backoff, Clock, ErrorClass, Rng};
use telemetry::Counter;

use crate::connection::{Body, Connection, TIMEOUT, next_data};
use crate::decode::{Event, event, page};
use crate::failure::Failure;
use crate::object::AnyKind;
use crate::store::Store;
use crate::watch::encode;

/// The number of objects per page of a list.
const PAGE_LENGTH: usize = 500;
/// How long a watch is requested for: between this and twice as much, so that not all watches end at the same time.
const WATCH_TIME: Duration = Duration::from_secs(5 * 60);
/// The pauses before a failed or short request is repeated.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));
/// The maximum time for which a server can ask not to be called.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(5 * 60);
/// A watch that lasted this long was no failure, however it ended: the next one begins at once. After a shorter one there is a pause,
/// since a server may end every watch immediately.
const STEADY: Duration = Duration::from_secs(10);

/// The task of one watch.
pub(crate) struct Reflector {
    kind: AnyKind,
    connection: Arc<Connection>,
    /// The path of the objects, with parameters.
    path: String,
    store: Arc<Store>,
    clock: Clock,
    rng: Rng,
    backoff: Backoff,
    failures: Counter,
    /// The message of the last failure that was logged; `None` after a success.
    logged: Option<String>,
}

impl Reflector {
    pub(crate) fn new(
        kind: AnyKind,
        connection: Arc<Connection>,
        path: String,
        store: Arc<Store>,
        clock: Clock,
        rng: Rng,
        failures: Counter,
    ) -> Self {
        let backoff = Backoff::new(PAUSES.0, PAUSES.1, rng.fork());
        Self { kind, connection, path, store, clock, rng, backoff, failures, logged: None }
    }

    pub(crate) async fn run(mut self) {
        loop {
            match self.list().await {
                Ok(version) => self.follow(version).await,
                Err(failure) => self.fail(failure).await,
            }
        }
    }

    /// Reads all objects, and returns the version from which to watch.
    async fn list(&mut self) -> Result<String, Failure> {
        let kind = self.kind;
        let mut objects = Vec::new();
        let mut undecodable = Vec::new();
        let mut next = String::new();
        loop {
            let path = format!("{}&limit={PAGE_LENGTH}&continue={}", self.path, encode(&next));
            let text = self.connection.get(&path, &self.clock).await?;
            let decoded = tokio::task::spawn_blocking(move || page(kind, &text)).await;
            let page = decoded.map_err(|error| {
                Failure::new(ErrorClass::Unavailable, "the runtime is shutting down".to_owned(), error)
            })??;
            objects.extend(page.objects);
            undecodable.extend(page.undecodable);
            next = page.next;
            if next.is_empty() {
                self.store.replace(objects, &undecodable);
                self.store.set_failure(None);
                return Ok(page.version);
            }
        }
    }

    /// Watches from a version, with as many requests as it takes, until the objects have to be listed again.
    ///
    /// As in client-go, a failed watch is followed by a new list. So the objects also stay up to date, with a delay, for an account that
    /// may list them but not watch them.
    async fn follow(&mut self, mut version: String) {
        loop {
            let started = self.clock.now();
            let before = version.clone();
            let result = self.watch(&mut version).await;
            let was_steady = self.clock.now() - started >= STEADY;
            if was_steady || version != before {
                self.backoff.reset();
            }
            match result {
                Ok(()) if was_steady => {}
                Ok(()) => self.pause(None).await,
                Err(failure) if failure.is_expired() => return self.pause(None).await,
                Err(failure) if failure.is_busy_or_away() => self.fail(failure).await,
                Err(failure) => return self.fail(failure).await,
            }
        }
    }

    /// Requests the events after a version, and moves the version forward with them. Ends when the server ends the response or the
    /// connection breaks, neither of which is a failure.
    async fn watch(&mut self, version: &mut String) -> Result<(), Failure> {
        let time = self.rng.duration(WATCH_TIME, 2 * WATCH_TIME);
        let path = format!(
            "{}&watch=true&allowWatchBookmarks=true&resourceVersion={}&timeoutSeconds={}",
            self.path,
            encode(version),
            time.as_secs()
        );
        let body = self.connection.open(&path, &self.clock).await?.into_body();
        self.succeed();
        let clock = self.clock.clone();
        // A server that has not ended the response by then is gone.
        clock.timeout(time + TIMEOUT, self.read(body, version)).await.unwrap_or(Ok(()))
    }

    async fn read(&self, mut body: Body, version: &mut String) -> Result<(), Failure> {
        let mut text = BytesMut::new();
        while let Ok(Some(data)) = next_data(&mut body).await {
            let mut searched = text.len();
            text.extend_from_slice(&data);
            while let Some(length) = memchr::memchr(b'\n', &text[searched..]) {
                let line = text.split_to(searched + length);
                text.advance(1);
                searched = 0;
                if line.trim_ascii().is_empty() {
                    continue;
                }
                let newest = self.apply(&line)?;
                if !newest.is_empty() {
                    *version = newest;
                }
            }
        }
        Ok(())
    }

    /// Applies an event, and returns its version.
    fn apply(&self, line: &[u8]) -> Result<String, Failure> {
        let (event, version) = event(self.kind, line)?;
        match event {
            Event::Put(object) => self.store.put(object),
            Event::Deleted(key) => self.store.delete(key),
            Event::Undecodable | Event::Bookmark => {}
        }
        Ok(version)
    }

    fn succeed(&mut self) {
        self.store.set_failure(None);
        if self.logged.take().is_some() {
            tracing::info!(kind = self.kind.plural, path = self.path, "watching Kubernetes objects again");
        }
    }

    /// Reports a failure, logs it if the last one was another, and waits.
    async fn fail(&mut self, failure: Failure) {
        self.failures.inc();
        if self.logged.as_ref() != Some(&failure.message) {
            let kind = self.kind.plural;
            let path = &self.path;
            let error = &failure.message;
            tracing::warn!(
                kind,
                path,
                error,
                "cannot watch Kubernetes objects, keeping the last ones and trying again"
            );
            self.logged = Some(failure.message.clone());
        }
        let retry_after = failure.retry_after;
        self.store.set_failure(Some(failure));
        self.pause(retry_after).await;
    }

    /// Waits before the next request, and at least as long as the server wants.
    async fn pause(&mut self, retry_after: Option<Duration>) {
        let pause = self.backoff.next_pause() + retry_after.unwrap_or_default().min(MAX_RETRY_AFTER);
        self.clock.sleep(pause).await;
    }
}
