//! Limits the number of concurrent queries, with a fair queue.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use model::TenantId;
use parking_lot::Mutex;
use series::{Budget, QueryError};
use stdx::Clock;
use tokio::sync::oneshot;

use super::metrics::{GaugeGuard, Metrics};
use crate::answer::holding;

/// The phase of a waiting query in errors, worded as in Prometheus.
const QUEUE: &str = "query queue";

/// The maximum queue length of a tenant: further queries would time out before they run.
const MAX_WAITING: usize = 1000;

/// Once there are several tenants, each gets a slot only while it has fewer than this many for each free one.
const SLOTS_PER_FREE_SLOT: usize = 3;

/// Limits the number of concurrent queries. Waiting queries of a tenant run in order of arrival, and tenants take
/// turns. Busy tenants leave some slots free, so that the queries of the others need not wait for theirs to end.
pub(crate) struct Gate(Arc<Mutex<Queues>>);

#[derive(Default)]
struct Queues {
    /// The number of free slots.
    free: usize,
    /// The waiting queries by tenant. No queue is empty.
    waiting: BTreeMap<TenantId, VecDeque<oneshot::Sender<Pass>>>,
    /// The number of running queries of each tenant that has some.
    running: BTreeMap<TenantId, usize>,
    /// The most running queries of each tenant with running or waiting ones.
    limits: BTreeMap<TenantId, usize>,
    /// The tenants with waiting queries, in the order of their turns.
    rotation: VecDeque<TenantId>,
    /// The tenant of the first query.
    first: Option<TenantId>,
    /// Whether another tenant has sent one since.
    is_shared: bool,
}

/// A slot for a running query. When dropped, it is passed to the next waiting query.
struct Pass(Option<Arc<Mutex<Queues>>>, TenantId);

/// The permission to run, until it is dropped.
pub(crate) struct Turn {
    _pass: Pass,
    _running: GaugeGuard,
}

impl Turn {
    /// Ends the turn, but only after the response is sent if that holds much of its budget. Those of slow clients would add up.
    pub(crate) fn end_with(self, budget: &Budget, response: Response) -> Response {
        if budget.used() > budget.limit() / 16 { holding(response, self) } else { response }
    }
}

impl Gate {
    /// Creates a gate with `width` slots, at least one.
    pub(crate) fn new(width: usize) -> Self {
        Self(Arc::new(Mutex::new(Queues { free: width.max(1), ..Queues::default() })))
    }

    /// Waits for a slot for a tenant that may have `most` of them, and returns the waiting time.
    ///
    /// # Errors
    /// [`QueryError::Timeout`] after `limit`, or if too many queries of the tenant are waiting.
    pub(crate) async fn enter(
        &self,
        tenant: &TenantId,
        most: usize,
        clock: &Clock,
        limit: Duration,
        metrics: &Metrics,
    ) -> Result<(Turn, Duration), QueryError> {
        let start = clock.now();
        let too_late = QueryError::Timeout { during: QUEUE, limit };
        let pass = match self.try_enter(tenant, most) {
            Admission::Passed(pass) => pass,
            Admission::Full => return Err(too_late),
            Admission::Waiting(called) => {
                let _waiting = GaugeGuard::of(&metrics.queries_waiting);
                let called = clock.timeout(limit, called).await.ok_or(too_late)?;
                called.expect("a waiting query is called before its place is dropped")
            }
        };
        let turn = Turn { _pass: pass, _running: GaugeGuard::of(&metrics.queries_running) };
        Ok((turn, clock.now().saturating_duration_since(start)))
    }

    fn try_enter(&self, tenant: &TenantId, most: usize) -> Admission {
        let mut queues = self.0.lock();
        queues.limits.insert(tenant.clone(), most);
        if queues.first.get_or_insert_with(|| tenant.clone()) != tenant {
            queues.is_shared = true;
        }
        if queues.free > 0 && queues.has_room(tenant, queues.free) {
            queues.free -= 1;
            *queues.running.entry(tenant.clone()).or_default() += 1;
            return Admission::Passed(Pass(Some(self.0.clone()), tenant.clone()));
        }
        if !queues.waiting.contains_key(tenant) {
            queues.rotation.push_back(tenant.clone());
        }
        let queue = queues.waiting.entry(tenant.clone()).or_default();
        // Canceled queries do not count.
        queue.retain(|call| !call.is_closed());
        if queue.len() >= MAX_WAITING {
            return Admission::Full;
        }
        let (call, called) = oneshot::channel();
        queue.push_back(call);
        Admission::Waiting(called)
    }
}

enum Admission {
    Passed(Pass),
    Waiting(oneshot::Receiver<Pass>),
    Full,
}

impl Queues {
    /// Whether a tenant may take one of `free` slots.
    fn has_room(&self, tenant: &TenantId, free: usize) -> bool {
        let Some(running) = self.running.get(tenant) else { return true };
        let leaves_enough = !self.is_shared || *running < free.saturating_mul(SLOTS_PER_FREE_SLOT);
        leaves_enough && self.limits.get(tenant).is_none_or(|most| running < most)
    }

    /// Counts the end of a running query.
    fn leave(&mut self, tenant: &TenantId) {
        let running = self.running.get_mut(tenant).expect("the tenant has a slot");
        *running -= 1;
        if *running == 0 {
            self.running.remove(tenant);
            if !self.waiting.contains_key(tenant) {
                self.limits.remove(tenant);
            }
        }
    }

    /// The next query, which counts as running: the oldest waiting one of the first tenant in turn that is below its limit.
    fn next(&mut self) -> Option<(TenantId, oneshot::Sender<Pass>)> {
        while let Some(at) = self.rotation.iter().position(|tenant| self.has_room(tenant, self.free + 1)) {
            let tenant = self.rotation.remove(at).expect("it was found");
            let Some(queue) = self.waiting.get_mut(&tenant) else { continue };
            let call = loop {
                match queue.pop_front() {
                    // The client has disconnected, or the query timed out.
                    Some(call) if call.is_closed() => {}
                    other => break other,
                }
            };
            if queue.is_empty() {
                self.waiting.remove(&tenant);
            } else {
                self.rotation.push_back(tenant.clone());
            }
            if let Some(call) = call {
                *self.running.entry(tenant.clone()).or_default() += 1;
                return Some((tenant, call));
            }
            if !self.running.contains_key(&tenant) {
                self.limits.remove(&tenant);
            }
        }
        None
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        let Some(queues) = self.0.take() else { return };
        loop {
            let (tenant, call) = {
                let mut queues = queues.lock();
                queues.leave(&self.1);
                let Some(next) = queues.next() else {
                    queues.free += 1;
                    return;
                };
                next
            };
            self.1 = tenant.clone();
            match call.send(Self(Some(queues.clone()), tenant)) {
                Ok(()) => return,
                // The query was canceled concurrently. The returned slot must not look for the next query itself: this
                // loop does.
                Err(mut pass) => pass.0 = None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use telemetry::Registry;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).unwrap()
    }

    #[tokio::test]
    async fn tenants_take_turns() {
        let gate = Gate::new(1);
        let clock = Clock::system();
        let metrics = Metrics::register(&Registry::new());
        let enter = |name: &str| {
            let tenant = tenant(name);
            let gate = &gate;
            let clock = &clock;
            let metrics = &metrics;
            async move { gate.enter(&tenant, usize::MAX, clock, LIMIT, metrics).await.unwrap().0 }.boxed_local()
        };
        let mut running = Some(enter("a").await);
        let names = ["a", "a", "a", "b", "b", "c"];
        let mut waiting: Vec<_> = names.iter().map(|name| (*name, enter(name))).collect();
        for (_, turn) in &mut waiting {
            assert!(turn.now_or_never().is_none());
        }
        let mut order = Vec::new();
        while !waiting.is_empty() {
            drop(running.take());
            let next = waiting.iter_mut().enumerate().find_map(|(at, (_, turn))| Some((at, turn.now_or_never()?)));
            let (at, turn) = next.expect("a query is admitted");
            running = Some(turn);
            order.push(waiting.remove(at).0);
        }
        assert_eq!(order, ["a", "b", "c", "a", "b", "a"]);
    }

    #[test]
    fn busy_tenants_leave_slots_free_once_there_are_several() {
        let gate = Gate::new(20);
        let fill = |name: &str| {
            let admissions = std::iter::repeat_with(|| gate.try_enter(&tenant(name), usize::MAX));
            admissions.take_while(|it| matches!(it, Admission::Passed(_))).collect::<Vec<_>>()
        };
        assert_eq!(fill("a").len(), 20);
        let all = [fill("b"), fill("a"), fill("c")];
        assert_eq!(all.each_ref().map(Vec::len), [15, 4, 1]);
    }

    #[tokio::test]
    async fn canceled_queries_are_skipped() {
        let gate = Gate::new(1);
        let clock = Clock::system();
        let metrics = Metrics::register(&Registry::new());
        let a = tenant("a");
        let b = tenant("b");
        let running = gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).await.unwrap();
        let mut gone = gate.enter(&b, usize::MAX, &clock, LIMIT, &metrics).boxed_local();
        let mut called = gate.enter(&b, usize::MAX, &clock, LIMIT, &metrics).boxed_local();
        let mut patient = gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).boxed_local();
        assert!((&mut gone).now_or_never().is_none());
        assert!((&mut called).now_or_never().is_none());
        assert!((&mut patient).now_or_never().is_none());
        drop(gone);
        drop(running);
        // The second query of b gets the slot, and is canceled before it notices.
        drop(called);
        assert!((&mut patient).now_or_never().is_some_and(|turn| turn.is_ok()));
        assert_eq!(gate.0.lock().free, 1);
    }

    #[tokio::test]
    async fn queues_of_tenants_are_limited() {
        let gate = Gate::new(1);
        let clock = Clock::system();
        let metrics = Metrics::register(&Registry::new());
        let a = tenant("a");
        let b = tenant("b");
        let _running = gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).await.unwrap();
        let mut waiting: Vec<_> =
            (0..MAX_WAITING).map(|_| gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).boxed_local()).collect();
        for turn in &mut waiting {
            assert!(turn.now_or_never().is_none());
        }
        let refused = gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).now_or_never();
        assert!(matches!(refused, Some(Err(QueryError::Timeout { .. }))));
        assert!(gate.enter(&b, usize::MAX, &clock, LIMIT, &metrics).now_or_never().is_none());
        drop(waiting.pop());
        assert!(gate.enter(&a, usize::MAX, &clock, LIMIT, &metrics).now_or_never().is_none());
    }
}
