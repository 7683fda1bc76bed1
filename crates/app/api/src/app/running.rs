//! The queries that run, and the slowest ones of the past.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use proto::peer::{ListedQuery, QueriesReply, QueriesRequest};
use sha2::{Digest, Sha256};
use stdx::{Clock, Instant};
use tokio::sync::oneshot;
use usage::Owner;

/// The number of past queries that are kept, and that of those listed.
const MAX_PAST: usize = 1000;
pub(crate) const MAX_LISTED: usize = 50;
/// Longer queries are only listed while they run.
const MAX_PAST_BYTES: usize = 16 << 10;

/// The queries of a process.
pub(crate) struct Queries(Mutex<State>);

/// Who has sent a query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Asker {
    pub(crate) owner: Owner,
    pub(crate) matchers: Vec<String>,
    pub(crate) user: String,
    pub(crate) dashboard: String,
}

#[derive(Default)]
struct State {
    next_id: u64,
    running: BTreeMap<u64, Running>,
    past: HashMap<(Asker, String), Past>,
}

struct Running {
    text: String,
    owner: Asker,
    since: Instant,
    /// Dropped to cancel the query.
    _keep: oneshot::Sender<()>,
}

/// All runs of a query.
#[derive(Clone, Copy, Debug, Default)]
struct Past {
    count: u64,
    total: Duration,
    longest: Duration,
}

/// A query that is in the list until this is dropped.
pub(crate) struct Listed<'a> {
    queries: &'a Queries,
    clock: &'a Clock,
    id: u64,
    canceled: oneshot::Receiver<()>,
    /// Whether it may be among the slowest queries afterwards.
    pub(crate) is_kept: bool,
}

impl Queries {
    /// Ids count up from `first_id`.
    pub(crate) fn new(first_id: u64) -> Self {
        Self(Mutex::new(State { next_id: first_id, ..State::default() }))
    }

    pub(crate) fn add<'a>(&'a self, text: &str, owner: Asker, clock: &'a Clock) -> Listed<'a> {
        let (keep, canceled) = oneshot::channel();
        let mut state = self.0.lock();
        let id = state.next_id;
        state.next_id += 1;
        let running = Running { text: text.to_owned(), owner, since: clock.now(), _keep: keep };
        state.running.insert(id, running);
        Listed { queries: self, clock, id, canceled, is_kept: true }
    }

    /// Lists the queries that a user may see as of `now`, or cancels one of them.
    pub(crate) fn answer(&self, request: &QueriesRequest, now: Instant) -> QueriesReply {
        let sees = sees(request);
        let mut state = self.0.lock();
        if let Some(id) = request.cancel {
            let is_own = state.running.get(&id).is_some_and(|query| sees(&query.owner));
            return QueriesReply {
                has_canceled: is_own && state.running.remove(&id).is_some(),
                ..QueriesReply::default()
            };
        }
        let running = state.running.iter().filter(|(_, query)| sees(&query.owner)).map(|(id, query)| {
            let took = now.saturating_duration_since(query.since);
            ListedQuery { id: *id, ..listed(&query.owner, &query.text, Past { count: 1, total: took, longest: took }) }
        });
        let mut past: Vec<_> = state.past.iter().filter(|((asker, _), _)| sees(asker)).collect();
        past.sort_by_key(|((_, text), past)| (std::cmp::Reverse(past.longest), text));
        let slowest = past.into_iter().take(MAX_LISTED).map(|((asker, text), past)| listed(asker, text, *past));
        QueriesReply { running: running.collect(), slowest: slowest.collect(), has_canceled: false }
    }
}

/// Whose queries a user may see. The text of a query over several tenants may tell of any of them, and that of a user with other
/// matchers of other series.
fn sees(user: &QueriesRequest) -> impl Fn(&Asker) -> bool {
    let of_all: [u8; 32] = Sha256::digest(user.tenants.join("|")).into();
    move |asker| match &asker.owner {
        _ if !user.matchers.is_empty() && user.matchers != asker.matchers => false,
        Owner::One(tenant) => user.tenants.binary_search_by_key(&tenant.as_str(), String::as_str).is_ok(),
        Owner::Several(_, hash) => *hash == of_all,
    }
}

fn listed(asker: &Asker, text: &str, past: Past) -> ListedQuery {
    ListedQuery {
        id: 0,
        text: text.to_owned(),
        tenant: if let Owner::One(tenant) = &asker.owner { tenant.to_string() } else { String::new() },
        user: asker.user.clone(),
        dashboard: asker.dashboard.clone(),
        count: past.count,
        total_seconds: past.total.as_secs_f64(),
        max_seconds: past.longest.as_secs_f64(),
    }
}

impl State {
    fn end(&mut self, query: Running, now: Instant) {
        if query.text.len() > MAX_PAST_BYTES {
            return;
        }
        let took = now.saturating_duration_since(query.since);
        let past = self.past.entry((query.owner, query.text)).or_default();
        past.count += 1;
        past.total += took;
        past.longest = past.longest.max(took);
        if self.past.len() > MAX_PAST {
            // Half of them, so that this is rare.
            let mut longest: Vec<Duration> = self.past.values().map(|past| past.longest).collect();
            let (_, median, _) = longest.select_nth_unstable(MAX_PAST / 2);
            let median = *median;
            self.past.retain(|_, past| past.longest > median);
        }
    }
}

impl Listed<'_> {
    /// Waits until the query is canceled.
    pub(crate) async fn canceled(&mut self) {
        // The sender sends nothing: it is dropped.
        let _ = (&mut self.canceled).await;
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        let mut state = self.queries.0.lock();
        if let Some(query) = state.running.remove(&self.id).filter(|_| self.is_kept) {
            state.end(query, self.clock.now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_slowest_queries_are_kept() {
        let queries = Queries::new(0);
        let clock = Clock::system();
        let tenant = Asker {
            owner: Owner::One(model::TenantId::default()),
            matchers: Vec::new(),
            user: String::new(),
            dashboard: String::new(),
        };
        for number in 0..=MAX_PAST {
            let listed = queries.add(&number.to_string(), tenant.clone(), &clock);
            clock.sleep(Duration::from_millis(number as u64)).await;
            drop(listed);
        }
        let state = queries.0.lock();
        assert!(state.past.len() <= MAX_PAST / 2 + 1);
        assert!(state.past.contains_key(&(tenant.clone(), MAX_PAST.to_string())));
        assert!(!state.past.contains_key(&(tenant.clone(), "0".to_owned())));
    }
}
