//! The memory of one target, and of one of its scrapes.

use std::time::Duration;

use stdx::ByteSize;

use super::{Footprint, MemoryError, SMALL_BYTES, ScrapeMemory, Shortage};

/// A scrape may exceed the usual size by this fraction without counting as growing. The usual size falls by at most this fraction
/// with each scrape, so that it outlasts the empty pages of a restart.
const TOLERANCE_FRACTION: u64 = 8;
/// Sizes are rounded up to this unit, so that the digits of values seldom change them.
const UNIT_BYTES: u64 = 4 << 10;
/// A scrape that grows line by line takes memory in steps of at most this size.
const LARGEST_STEP_BYTES: u64 = 1 << 20;
/// Between two full attempts at a page that was too large, a scrape may hold this fraction of what the last attempt has held.
const RESTRICTED_FRACTION: u64 = 4;
/// The longest run of such restricted scrapes lasts for this time, or for [`RESTRICTED_SCRAPES`] if that is longer.
const RESTRICTED_TIME: Duration = Duration::from_secs(45);
const RESTRICTED_SCRAPES: u32 = 3;

/// The memory of one target. Dropping it releases what the target keeps.
#[derive(Debug)]
pub(crate) struct TargetMemory {
    memory: ScrapeMemory,
    footprint: Footprint,
    /// Set from a scrape that was too large until the next successful one.
    failure: Option<Failure>,
}

/// The last full attempt at a page that was too large.
#[derive(Debug)]
struct Failure {
    error: MemoryError,
    /// The most bytes that the attempt has used.
    peak: u64,
    /// The number of restricted scrapes that follow this attempt.
    pause: u32,
    /// The number of scrapes since this attempt.
    scrapes_since: u32,
}

/// The memory of one scrape. Dropping it releases the memory.
#[derive(Debug)]
pub(crate) struct Charge {
    memory: ScrapeMemory,
    target: Footprint,
    /// The most that a restricted scrape may hold.
    restriction: Option<u64>,
    held: u64,
    /// The bytes for the body, as it is received and decompressed.
    page: u64,
    /// The bytes for parsing the page and encoding its series.
    series: u64,
    /// The largest sum of `page` and `series` so far.
    peak: u64,
    /// The size of the page, as far as it is known.
    page_size: u64,
}

impl TargetMemory {
    pub(crate) fn new(memory: &ScrapeMemory) -> Self {
        Self { memory: memory.clone(), footprint: Footprint::default(), failure: None }
    }

    /// The charge of the next scrape, which holds nothing yet.
    pub(crate) fn charge(&self) -> Charge {
        let restriction = match &self.failure {
            Some(failure) if failure.scrapes_since < failure.pause => Some(failure.peak / RESTRICTED_FRACTION),
            _ => None,
        };
        let memory = self.memory.clone();
        Charge { memory, target: self.footprint, restriction, held: 0, page: 0, series: 0, peak: 0, page_size: 0 }
    }

    /// Ends a successful scrape, after which the target keeps `kept` bytes.
    pub(crate) fn note_success(&mut self, charge: &Charge, kept: u64) {
        self.failure = None;
        let old = self.footprint;
        let needed = charge.peak.next_multiple_of(UNIT_BYTES);
        let mut state = self.memory.0.state.lock();
        // Without the check, a target could grow without bounds in steps within the tolerance.
        let is_new_size = needed <= old.usual || charge.is_growing() || state.check_lasting_room(old, needed).is_ok();
        let usual = if is_new_size { needed.max(old.usual - old.usual / TOLERANCE_FRACTION) } else { old.usual };
        self.footprint = Footprint { usual, kept };
        state.replace_footprint(old, self.footprint);
    }

    /// Ends a scrape that has got no memory. Returns the error to show: a restricted scrape knows less than the last full attempt.
    pub(crate) fn note_failure(&mut self, charge: &Charge, error: MemoryError, interval: Duration) -> MemoryError {
        let MemoryError::TooLarge { cause, .. } = error else { return error };
        if let Some(failure) = &mut self.failure
            && charge.restriction.is_some()
        {
            failure.scrapes_since += 1;
            return if cause == Shortage::RecentFailure { failure.error.clone() } else { error };
        }
        // The first failure may be due to a passing shortage, so the next attempt is a full one.
        let longest_pause = (RESTRICTED_TIME.div_duration_f64(interval) as u32).max(RESTRICTED_SCRAPES);
        let pause = self.failure.as_ref().map_or(0, |last| (2 * last.pause + 1).min(longest_pause));
        self.failure = Some(Failure { error: error.clone(), peak: charge.peak, pause, scrapes_since: 0 });
        error
    }
}

impl Drop for TargetMemory {
    fn drop(&mut self) {
        self.memory.change(|state| state.replace_footprint(self.footprint, Footprint::default()));
    }
}

impl Charge {
    /// A charge that is never refused, for tests and benchmarks.
    pub(crate) fn unlimited() -> Self {
        TargetMemory::new(&ScrapeMemory::default()).charge()
    }

    /// Waits until the scrape holds the usual size of its target.
    pub(crate) async fn hold_usual(&mut self) {
        if self.target.usual > 0 {
            self.memory.hold_usual(self.target.usual).await;
            self.held += self.target.usual;
        }
    }

    /// The error of a scrape that has timed out in [`Self::hold_usual`].
    pub(crate) fn busy(&self) -> MemoryError {
        MemoryError::Busy { needed: ByteSize(self.target.usual), budget: self.memory.budget() }
    }

    /// Whether the scrape holds clearly more than the usual size of its target, and is not small.
    pub(crate) fn is_large_and_growing(&self) -> bool {
        self.is_growing() && self.held > SMALL_BYTES
    }

    /// Waits until a scrape that has not grown needs the memory of this one. Returns the error with which this scrape ends.
    pub(crate) async fn displaced(&self) -> MemoryError {
        self.memory.demanded().await;
        let of_others = self.memory.budget().bytes().saturating_sub(self.held);
        self.too_large(self.held, Shortage::OtherTargets(ByteSize(of_others)))
    }

    /// The most bytes that the scrape has needed at once.
    pub(crate) fn peak(&self) -> u64 {
        self.peak
    }

    /// Notes that the page has at least this size, for the message of an error.
    pub(crate) fn note_page_size(&mut self, bytes: usize) {
        self.page_size = self.page_size.max(bytes as u64);
    }

    /// Sets the memory for the body. It must be called before the memory is allocated.
    pub(crate) fn set_page(&mut self, bytes: usize) -> Result<(), MemoryError> {
        self.need(bytes as u64 + self.series)?;
        self.page = bytes as u64;
        Ok(())
    }

    /// Sets the memory for parsing the page and encoding its series. It must be called before the memory is allocated.
    pub(crate) fn set_series(&mut self, bytes: usize) -> Result<(), MemoryError> {
        self.need(self.page + bytes as u64)?;
        self.series = bytes as u64;
        Ok(())
    }

    /// Gives back all memory of a scrape that has failed.
    pub(crate) fn release(&mut self) {
        let held = std::mem::take(&mut self.held);
        self.memory.change(|state| state.held -= held);
    }

    fn tolerated(&self) -> u64 {
        self.target.usual + self.target.usual / TOLERANCE_FRACTION
    }

    fn is_growing(&self) -> bool {
        self.held > self.tolerated()
    }

    fn need(&mut self, bytes: u64) -> Result<(), MemoryError> {
        if bytes > self.held {
            self.take(bytes).map_err(|cause| self.too_large(bytes, cause))?;
        }
        self.peak = self.peak.max(bytes);
        Ok(())
    }

    #[cold]
    fn take(&mut self, bytes: u64) -> Result<(), Shortage> {
        if bytes <= self.tolerated() {
            self.memory.0.state.lock().held += self.tolerated() - self.held;
            self.held = self.tolerated();
            return Ok(());
        }
        if self.restriction.is_some_and(|most| bytes > most.max(SMALL_BYTES)) {
            return Err(Shortage::RecentFailure);
        }
        let step = (self.held / TOLERANCE_FRACTION).clamp(UNIT_BYTES, LARGEST_STEP_BYTES);
        let wanted = bytes.max(self.held + step);
        self.memory.grow(self.target, self.held, wanted)?;
        self.held = wanted;
        Ok(())
    }

    fn too_large(&self, needed: u64, cause: Shortage) -> MemoryError {
        let budget = self.memory.budget();
        MemoryError::TooLarge { page: ByteSize(self.page_size), metric: None, needed: ByteSize(needed), budget, cause }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.release();
    }
}
