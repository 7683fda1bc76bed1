//! Keeps the pushes of one tenant from displacing those of others.

mod window;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use receiver::{Refusal, WriteError};
use series::Budget;
use stdx::{Account, Clock, Instant};

pub(crate) use self::window::InFlight;
use self::window::Window;

/// A tenant with competitors begins no request while its other ones take this many quarters of the memory, ...
const TENANT_QUARTERS: u64 = 1;
/// ... and those that have begun can't grow beyond this many.
const MOST_TENANT_QUARTERS: u64 = 3;
/// For how long a refusal by the rate limit is repeated without asking, at most. The limit may be raised meanwhile.
const REPEAT_REFUSAL: Duration = Duration::from_secs(1);
/// The refusals of a tenant with competitors are this far apart, so that clients that ignore `Retry-After` cost little, ...
const REFUSAL_INTERVAL: Duration = Duration::from_millis(100);
/// ... but none is delayed for longer than this.
const LONGEST_DELAY: Duration = Duration::from_secs(1);
/// How often tenants without requests are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// The requests with samples, and other large requests, that are being received.
pub(crate) struct Receiving {
    memory: Budget,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    tenants: BTreeMap<TenantId, Tenant>,
    swept: Option<Instant>,
}

struct Tenant {
    /// Its part of the memory.
    memory: Budget,
    /// The part of that for requests that begin while it has competitors.
    limited: Budget,
    /// The last refusal by the rate limit: its time, its message, and how long it lasts.
    refusal: Option<(Instant, String, Duration)>,
    /// The earliest time for the response with its next refusal.
    next_refusal: Instant,
    window: Arc<Window>,
    last_request: Instant,
}

impl Receiving {
    /// All requests together get this much memory. A sender repeats a request that is refused because of it.
    pub(crate) fn new(limit_bytes: u64) -> Self {
        Self { memory: Budget::new(limit_bytes), state: Mutex::default() }
    }

    /// This many quarters of the memory for all requests.
    pub(crate) fn quarters(&self, count: u64) -> u64 {
        self.memory.limit() / 4 * count
    }

    /// The memory of all requests.
    pub(crate) fn used(&self) -> u64 {
        self.memory.used()
    }

    /// The budget for a new request.
    pub(crate) fn budget(&self, tenant: &TenantId, now: Instant) -> Result<Budget, Refusal> {
        let mut state = self.state.lock();
        if state.swept.is_none_or(|swept| now >= swept + SWEEP_INTERVAL) {
            state.tenants.retain(|_, tenant| tenant.memory.used() > 0 || now < tenant.last_request + SWEEP_INTERVAL);
            state.swept = Some(now);
        }
        let new = || {
            let memory = self.memory.part();
            Tenant {
                limited: memory.limited_part(self.quarters(MOST_TENANT_QUARTERS)),
                memory,
                refusal: None,
                next_refusal: now,
                window: Arc::default(),
                last_request: now,
            }
        };
        let Tenant { memory, limited, last_request, .. } = state.tenants.entry(tenant.clone()).or_insert_with(new);
        *last_request = now;
        match has_competitors() {
            false => Ok(memory.clone()),
            true if memory.used() < self.quarters(TENANT_QUARTERS) => Ok(limited.clone()),
            true => Err(Refusal::Busy(format!("too many requests of tenant {tenant} are being received"))),
        }
    }

    /// Waits until a request that has its budget may be decoded. `None` if the tenant has no competitors, and so no bound.
    pub(crate) async fn enter(&self, tenant: &TenantId, bytes: u64, clock: &Clock) -> Option<InFlight> {
        let window = self.state.lock().tenants.get(tenant).filter(|_| has_competitors())?.window.clone();
        Some(window.enter(bytes, clock).await)
    }

    /// Repeats a recent refusal by the rate limit.
    pub(crate) fn check_rate(&self, tenant: &TenantId, now: Instant) -> Result<(), Refusal> {
        match self.state.lock().tenants.get(tenant).and_then(|tenant| tenant.refusal.as_ref()) {
            Some((at, why, wait)) if now < *at + REPEAT_REFUSAL.min(*wait) => {
                Err(Refusal::Throttled(why.clone(), *at + *wait - now))
            }
            _ => Ok(()),
        }
    }

    /// How long the response with a refusal by the rate limit has to wait.
    pub(crate) fn delay_refusal(&self, tenant: &TenantId, now: Instant) -> Duration {
        let mut state = self.state.lock();
        let Some(tenant) = state.tenants.get_mut(tenant).filter(|_| has_competitors()) else { return Duration::ZERO };
        let at = tenant.next_refusal.clamp(now, now + LONGEST_DELAY);
        tenant.next_refusal = at + REFUSAL_INTERVAL;
        at - now
    }

    /// Notes why a request was not stored.
    pub(crate) fn note(&self, tenant: &TenantId, error: &WriteError, now: Instant) {
        if let (WriteError::Throttled(why, wait), Some(tenant)) = (error, self.state.lock().tenants.get_mut(tenant)) {
            tenant.refusal = Some((now, why.clone(), *wait));
        }
    }
}

fn has_competitors() -> bool {
    Account::current().is_some_and(|account| account.has_competitors())
}

#[cfg(test)]
mod tests {
    use stdx::Competition;

    use super::*;

    const RECEIVING_BYTES: u64 = 4000;
    const TENANT_BYTES: u64 = 1000;
    const MOST_TENANT_BYTES: u64 = 3000;

    #[test]
    fn a_tenant_with_competitors_gets_a_part_of_the_memory() {
        let receiving = Receiving::new(RECEIVING_BYTES);
        let now = Clock::system().now();
        let [busy, other] = ["busy", "other"].map(|name| TenantId::new(name).unwrap());
        let first = receiving.budget(&busy, now).unwrap().charge(TENANT_BYTES, String::new).unwrap();
        assert!(receiving.budget(&busy, now).is_ok());
        let competition = Arc::<Competition>::default();
        competition.set(true);
        Account::competing(competition).measure(|| {
            assert!(matches!(receiving.budget(&busy, now + SWEEP_INTERVAL), Err(Refusal::Busy(_))));
            let begun = [(); 2].map(|()| receiving.budget(&other, now).unwrap());
            let _charge = begun[0].charge(MOST_TENANT_BYTES - 1, String::new).unwrap();
            assert_eq!(receiving.used(), RECEIVING_BYTES - 1);
            drop(first);
            assert!(begun[1].charge(2, String::new).is_err(), "requests that begin together share a limit");
        });
    }

    #[test]
    fn refusals_of_a_tenant_with_competitors_take_turns() {
        let receiving = Receiving::new(RECEIVING_BYTES);
        let tenant = TenantId::default();
        let now = Clock::system().now();
        receiving.budget(&tenant, now).unwrap();
        let delays_ms = |now| [(); 12].map(|()| receiving.delay_refusal(&tenant, now).as_millis());
        assert_eq!(delays_ms(now), [0; 12]);
        let competition = Arc::<Competition>::default();
        competition.set(true);
        Account::competing(competition).measure(|| {
            assert_eq!(delays_ms(now), [0, 100, 200, 300, 400, 500, 600, 700, 800, 900, 1000, 1000]);
            assert_eq!(delays_ms(now + LONGEST_DELAY * 2)[0], 0);
        });
    }

    #[test]
    fn a_refusal_is_repeated_for_a_moment() {
        let receiving = Receiving::new(RECEIVING_BYTES);
        let tenant = TenantId::default();
        let now = Clock::system().now();
        receiving.budget(&tenant, now).unwrap();
        receiving.note(&tenant, &WriteError::Throttled("why".to_owned(), Duration::from_secs(5)), now);
        let refusal = receiving.check_rate(&tenant, now + Duration::from_millis(500));
        assert!(matches!(refusal, Err(Refusal::Throttled(_, wait)) if wait.as_millis() == 4500));
        assert!(receiving.check_rate(&tenant, now + REPEAT_REFUSAL).is_ok());
    }
}
