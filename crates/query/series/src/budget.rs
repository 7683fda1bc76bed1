//! Memory budgets and cancellation of queries.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use crate::{MemoryPool, QueryError, Trace};

/// The memory limit of one query in bytes, for labels, chunks, matrices and histograms on every node. Clones share it.
///
/// Dropping a charge returns its bytes, on whichever thread that happens.
#[derive(Clone)]
pub struct Budget(Arc<Account>);

struct Account {
    limit: u64,
    used: AtomicU64,
    peak: AtomicU64,
    trace: Trace,
    /// The budget that this one is a part of.
    whole: Option<Budget>,
    /// The pool of the process. A part is charged to it through its whole.
    pool: Option<MemoryPool>,
}

/// Refers to a budget as long as that is in use.
pub(crate) struct WeakBudget(Weak<Account>);

/// What has no room for a charge.
enum Exhausted {
    Budget,
    Pool,
}

impl WeakBudget {
    pub(crate) fn upgrade(&self) -> Option<Budget> {
        self.0.upgrade().map(Budget)
    }
}

impl Budget {
    /// Creates a budget of `limit` bytes.
    pub fn new(limit_bytes: u64) -> Self {
        Self::traced(limit_bytes, Trace::default())
    }

    /// Creates a budget that takes a trace to all storage that the query reads.
    pub fn traced(limit_bytes: u64, trace: Trace) -> Self {
        Self::in_pool(limit_bytes, trace, None)
    }

    pub(crate) fn in_pool(limit_bytes: u64, trace: Trace, pool: Option<MemoryPool>) -> Self {
        let used = AtomicU64::new(0);
        let peak = AtomicU64::new(0);
        Self(Arc::new(Account { limit: limit_bytes, used, peak, trace, whole: None, pool }))
    }

    pub(crate) fn downgrade(&self) -> WeakBudget {
        WeakBudget(Arc::downgrade(&self.0))
    }

    /// Creates a budget with the trace and the pool of this one, whose charges do not count for this one.
    pub fn sibling(&self, limit_bytes: u64) -> Self {
        Self::in_pool(limit_bytes, self.trace().clone(), self.0.pool.clone())
    }

    /// Creates a budget that measures a part of the query. Its charges also count for this one, whose limit and trace it has.
    pub fn part(&self) -> Self {
        self.limited_part(self.limit())
    }

    /// Like [`Self::part`], with a limit of its own.
    pub fn limited_part(&self, limit_bytes: u64) -> Self {
        Self(Arc::new(Account {
            limit: limit_bytes,
            used: AtomicU64::new(0),
            peak: AtomicU64::new(0),
            trace: self.trace().clone(),
            whole: Some(self.clone()),
            pool: self.0.pool.clone(),
        }))
    }

    /// The trace of the query.
    pub fn trace(&self) -> &Trace {
        &self.0.trace
    }

    /// Creates a budget that is never exceeded, for tests and tools.
    pub fn unlimited() -> Self {
        Self::new(u64::MAX)
    }

    /// Charges bytes until the returned charge is dropped.
    ///
    /// # Errors
    /// [`QueryError::OverBudget`], or [`QueryError::OutOfMemory`] if the pool has no room. Both name `what`.
    pub fn charge(&self, bytes: u64, what: impl FnOnce() -> String) -> Result<Charge, QueryError> {
        let mut charge = self.empty_charge();
        charge.grow(bytes, what)?;
        Ok(charge)
    }

    /// A charge of no bytes, which can grow.
    pub fn empty_charge(&self) -> Charge {
        Charge { budget: self.clone(), bytes: 0 }
    }

    /// The bytes currently charged.
    pub fn used(&self) -> u64 {
        self.0.used.load(Ordering::Relaxed)
    }

    /// The peak of the bytes charged.
    pub fn peak(&self) -> u64 {
        self.0.peak.load(Ordering::Relaxed)
    }

    /// The limit in bytes.
    pub fn limit(&self) -> u64 {
        self.0.limit
    }
}

impl Account {
    /// Adds bytes, unless that exceeds a limit.
    fn add(&self, bytes: u64) -> Result<(), Exhausted> {
        if bytes == 0 {
            return Ok(());
        }
        let used = add_within(&self.used, bytes, self.limit).ok_or(Exhausted::Budget)?;
        let added = match (&self.whole, &self.pool) {
            (Some(whole), _) => whole.0.add(bytes),
            (None, Some(pool)) if !pool.add(bytes, used) => Err(Exhausted::Pool),
            (None, _) => Ok(()),
        };
        match added {
            Ok(()) => self.peak.fetch_max(used, Ordering::Relaxed),
            Err(_) => self.used.fetch_sub(bytes, Ordering::Relaxed),
        };
        added
    }

    fn remove(&self, bytes: u64) {
        if bytes == 0 {
            return;
        }
        self.used.fetch_sub(bytes, Ordering::Relaxed);
        match (&self.whole, &self.pool) {
            (Some(whole), _) => whole.0.remove(bytes),
            (None, Some(pool)) => pool.remove(bytes),
            (None, None) => {}
        }
    }
}

/// Adds to a counter unless it would exceed a limit, and returns the sum. A refused amount is never seen by other threads.
pub(crate) fn add_within(counter: &AtomicU64, amount: u64, limit: u64) -> Option<u64> {
    let sum = |before: u64| before.checked_add(amount).filter(|sum| *sum <= limit);
    counter.try_update(Ordering::Relaxed, Ordering::Relaxed, sum).ok().map(|before| before + amount)
}

impl fmt::Debug for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Budget({} of {})", self.used(), self.limit())
    }
}

/// Bytes charged to a budget; returned when dropped.
#[derive(Debug)]
pub struct Charge {
    budget: Budget,
    bytes: u64,
}

impl Charge {
    /// Charges additional bytes.
    ///
    /// # Errors
    /// As [`Budget::charge`]; the charge is then unchanged.
    pub fn grow(&mut self, bytes: u64, what: impl FnOnce() -> String) -> Result<(), QueryError> {
        self.budget.0.add(bytes).map_err(|exhausted| match exhausted {
            Exhausted::Budget => QueryError::OverBudget { limit_bytes: self.budget.limit(), what: what() },
            Exhausted::Pool => QueryError::OutOfMemory { what: what() },
        })?;
        self.bytes += bytes;
        Ok(())
    }

    /// The number of bytes charged.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Changes the charge to this number of bytes.
    ///
    /// # Errors
    /// As [`Budget::charge`]; the charge is then unchanged.
    pub fn resize(&mut self, bytes: u64, what: impl FnOnce() -> String) -> Result<(), QueryError> {
        if bytes > self.bytes {
            return self.grow(bytes - self.bytes, what);
        }
        self.shrink(self.bytes - bytes);
        Ok(())
    }

    /// Returns this many bytes, or all if there are fewer.
    pub fn shrink(&mut self, bytes: u64) {
        let bytes = bytes.min(self.bytes);
        self.bytes -= bytes;
        self.budget.0.remove(bytes);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.shrink(self.bytes);
    }
}

/// Cancels work that runs outside the async runtime. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<AtomicBool>);

impl Cancel {
    /// Creates a token that is not cancelled.
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes [`Cancel::check`] fail from here on.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Checks whether to continue. Cheap: call it once every few thousand samples.
    ///
    /// # Errors
    /// [`QueryError::Canceled`] after cancellation.
    pub fn check(&self, during: &'static str) -> Result<(), QueryError> {
        if self.0.load(Ordering::Relaxed) { Err(QueryError::Canceled { during }) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_charges_are_returned() {
        let budget = Budget::new(100);
        let mut first = budget.charge(60, String::new).unwrap();
        let refused = budget.charge(50, || "up".to_owned()).map(drop);
        assert_eq!(refused, Err(QueryError::OverBudget { limit_bytes: 100, what: "up".to_owned() }));
        first.shrink(20);
        let second = budget.charge(50, String::new).unwrap();
        assert_eq!((budget.used(), budget.peak()), (90, 90));
        drop(first);
        drop(second);
        assert_eq!((budget.used(), budget.peak()), (0, 90));
    }

    #[test]
    fn parts_share_the_limit_and_are_measured_separately() {
        let whole = Budget::new(100);
        let one = whole.part();
        let other = whole.part();
        let first = one.charge(60, String::new).unwrap();
        assert!(other.charge(50, String::new).is_err());
        let _second = other.charge(40, String::new).unwrap();
        drop(first);
        assert_eq!([&whole, &one, &other].map(|budget| (budget.used(), budget.peak())), [(40, 100), (0, 60), (40, 40)]);
    }
}
