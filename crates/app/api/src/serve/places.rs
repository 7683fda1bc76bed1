//! Limits the open connections without locking a client out.
//!
//! Clients keep their connections open between requests. So at the limit, the connection that has been idle longest is closed, and the
//! requests of one client never occupy all others.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use parking_lot::Mutex;
use stdx::{Clock, Instant};
use tokio::sync::{Notify, oneshot};

/// A connection has this long for its first request, and for each next one, before it may be closed.
const SHORTEST_IDLE: Duration = Duration::from_millis(250);
/// A client may always have this many requests under way, and otherwise three for every four places.
const LEAST_REQUESTS: usize = 512;
/// How often the log says that the limit is reached.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// What tells the clients of different tenants apart before they are authenticated.
pub(super) type Client = Option<HeaderValue>;

/// The places for the connections of a server.
pub(super) struct Places {
    limit: usize,
    clock: Clock,
    state: Mutex<State>,
    /// Notified when a connection ends.
    freed: Notify,
}

#[derive(Default)]
struct State {
    last_id: u64,
    open: BTreeMap<u64, Open>,
    /// The connections without a request, by the time since when.
    idle: BTreeSet<(Instant, u64)>,
    requests: HashMap<Client, usize>,
    warned: Option<Instant>,
}

struct Open {
    requests: usize,
    idle_since: Instant,
    /// The connection closes when this is dropped.
    _keep: oneshot::Sender<()>,
}

/// The place of a connection, until it is dropped.
pub(super) struct Place {
    places: Arc<Places>,
    id: u64,
}

/// A request that is under way, until it is dropped.
pub(super) struct Busy {
    place: Arc<Place>,
    client: Client,
}

impl Places {
    pub(super) fn new(limit: usize, clock: Clock) -> Arc<Self> {
        Arc::new(Self { limit: limit.max(1), clock, state: Mutex::default(), freed: Notify::new() })
    }

    /// Waits for a place. The receiver ends when the connection has lost it to another one.
    pub(super) async fn take(self: &Arc<Self>) -> (Arc<Place>, oneshot::Receiver<()>) {
        while let Some(wait) = self.make_room() {
            self.clock.timeout(wait, self.freed.notified()).await;
        }
        let (keep, lost) = oneshot::channel();
        let idle_since = self.clock.now();
        let mut state = self.state.lock();
        state.last_id += 1;
        let id = state.last_id;
        state.open.insert(id, Open { requests: 0, idle_since, _keep: keep });
        state.idle.insert((idle_since, id));
        (Arc::new(Place { places: self.clone(), id }), lost)
    }

    /// Frees a place if none is free, or returns how long that takes at least.
    fn make_room(&self) -> Option<Duration> {
        let mut state = self.state.lock();
        if state.open.len() < self.limit {
            return None;
        }
        let now = self.clock.now();
        if state.warned.is_none_or(|at| now >= at + WARNING_INTERVAL) {
            state.warned = Some(now);
            tracing::warn!(
                limit = self.limit,
                "--web.max-connections is reached; idle connections are closed for new ones"
            );
        }
        match state.idle.first().copied() {
            Some((since, id)) if now >= since + SHORTEST_IDLE => {
                state.remove(id);
                None
            }
            Some((since, _)) => Some(since + SHORTEST_IDLE - now),
            None => Some(SHORTEST_IDLE),
        }
    }
}

impl State {
    fn remove(&mut self, id: u64) {
        if let Some(open) = self.open.remove(&id) {
            self.idle.remove(&(open.idle_since, id));
        }
    }
}

impl Place {
    /// Counts a request of a client.
    pub(super) fn begin(self: &Arc<Self>, client: Client) -> Busy {
        let state = &mut *self.places.state.lock();
        *state.requests.entry(client.clone()).or_default() += 1;
        if let Some(open) = state.open.get_mut(&self.id) {
            open.requests += 1;
            state.idle.remove(&(open.idle_since, self.id));
        }
        Busy { place: self.clone(), client }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.places.state.lock().remove(self.id);
        self.places.freed.notify_one();
    }
}

impl Busy {
    /// Whether its client has more than its share of requests under way.
    pub(super) fn is_excess(&self) -> bool {
        let places = &self.place.places;
        places.state.lock().requests[&self.client] > LEAST_REQUESTS.max(places.limit / 4 * 3)
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        let Place { places, id } = &*self.place;
        let state = &mut *places.state.lock();
        match state.requests.get_mut(&self.client) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(state.requests.remove(&self.client)),
        }
        if let Some(open) = state.open.get_mut(id) {
            open.requests -= 1;
            if open.requests == 0 {
                open.idle_since = places.clock.now();
                state.idle.insert((open.idle_since, *id));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use oneshot::error::TryRecvError;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_connection_that_has_been_idle_longest_makes_room() {
        let clock = Clock::system();
        let places = Places::new(3, clock.clone());
        let mut taken = [places.take().await, places.take().await, places.take().await];
        let _busy = taken[0].0.begin(None);
        clock.sleep(SHORTEST_IDLE).await;
        drop(taken[1].0.begin(None));
        let (new, _) = places.take().await;
        assert_eq!(
            taken.each_mut().map(|(_, lost)| lost.try_recv() == Err(TryRecvError::Closed)),
            [false, false, true]
        );

        let _all_busy = [new.begin(None), taken[1].0.begin(None)];
        assert!(clock.timeout(Duration::from_secs(60), places.take()).await.is_none());
    }

    #[tokio::test]
    async fn one_client_leaves_a_quarter_to_the_others() {
        let (place, _) = Places::new(1000, Clock::system()).take().await;
        let busy: Vec<_> = std::iter::repeat_with(|| place.begin(None)).take_while(|it| !it.is_excess()).collect();
        assert_eq!(busy.len(), 750);
        assert!(!place.begin(Some(HeaderValue::from_static("other"))).is_excess());
    }
}
