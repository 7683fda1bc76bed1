//! The queries that run, and the slowest ones of the past.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use model::Matcher;
use parking_lot::Mutex;
use stdx::{Clock, Instant};
use tokio::sync::oneshot;
use usage::Owner;

use crate::json::{Json, ToJson};

/// The number of past queries that are kept, and that of those listed.
const MAX_PAST: usize = 1000;
const MAX_LISTED: usize = 50;
/// Longer queries are only listed while they run.
const MAX_PAST_BYTES: usize = 16 << 10;

/// The queries of a process.
#[derive(Default)]
pub(crate) struct Queries(Mutex<State>);

/// Who has sent a query, as far as it matters for who may see its text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Asker {
    pub(crate) owner: Owner,
    pub(crate) matchers: Vec<Matcher>,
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
    pub(crate) fn add<'a>(&'a self, text: &str, owner: Asker, clock: &'a Clock) -> Listed<'a> {
        let (keep, canceled) = oneshot::channel();
        let mut state = self.0.lock();
        let id = state.next_id;
        state.next_id += 1;
        let running = Running { text: text.to_owned(), owner, since: clock.now(), _keep: keep };
        state.running.insert(id, running);
        Listed { queries: self, clock, id, canceled, is_kept: true }
    }

    /// Cancels a query whose asker passes `sees`. Returns whether it was running.
    pub(crate) fn cancel(&self, id: u64, sees: &dyn Fn(&Asker) -> bool) -> bool {
        let mut state = self.0.lock();
        let is_own = state.running.get(&id).is_some_and(|query| sees(&query.owner));
        is_own && state.running.remove(&id).is_some()
    }

    /// The queries whose askers pass `sees`, as of `now`. `names` is shown as the tenant of queries over several tenants.
    pub(crate) fn list(&self, sees: &dyn Fn(&Asker) -> bool, names: &str, now: Instant) -> impl ToJson + use<> {
        let names = Arc::<str>::from(names);
        let name_of = |asker: &Asker| match &asker.owner {
            Owner::One(tenant) => tenant.as_str().into(),
            Owner::Several(..) => names.clone(),
        };
        let state = self.0.lock();
        let own = state.running.iter().filter(|(_, query)| sees(&query.owner));
        let running = own.map(|(id, query)| RunningRow {
            id: *id,
            text: query.text.clone(),
            tenant: name_of(&query.owner),
            seconds: now.saturating_duration_since(query.since).as_secs_f64(),
        });
        let past = state.past.iter().filter(|((owner, _), _)| sees(owner));
        let past =
            past.map(|((owner, text), past)| PastRow { tenant: name_of(owner), text: text.clone(), past: *past });
        let running = running.collect();
        let mut slowest = past.collect::<Vec<_>>();
        slowest.sort_by(|a, b| b.past.longest.cmp(&a.past.longest).then_with(|| a.text.cmp(&b.text)));
        slowest.truncate(MAX_LISTED);
        List { running, slowest }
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

struct List {
    running: Vec<RunningRow>,
    slowest: Vec<PastRow>,
}

struct PastRow {
    tenant: Arc<str>,
    text: String,
    past: Past,
}

struct RunningRow {
    id: u64,
    text: String,
    tenant: Arc<str>,
    seconds: f64,
}

impl ToJson for List {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.key("running").list(&self.running);
            json.key("slowest").open_array();
            for PastRow { tenant, text, past } in &self.slowest {
                json.object(|json| {
                    json.member("query", text);
                    json.member("tenant", &**tenant);
                    json.member("count", past.count);
                    json.member("totalSeconds", past.total.as_secs_f64());
                    json.member("maxSeconds", past.longest.as_secs_f64());
                });
            }
            json.close_array();
        });
    }
}

impl ToJson for RunningRow {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("id", self.id);
            json.member("query", &self.text);
            json.member("tenant", &*self.tenant);
            json.member("seconds", self.seconds);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_slowest_queries_are_kept() {
        let queries = Queries::default();
        let clock = Clock::system();
        let tenant = Asker { owner: Owner::One(model::TenantId::default()), matchers: Vec::new() };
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
