//! Counts queries, and adds the counts to the shared state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{METRIC_NAME, MatchOp, Matcher, Timestamp};
use parking_lot::Mutex;
use shared_state::{SharedState, StateError, Version};
use stdx::{Clock, Rng};

use crate::counts::add;
use crate::format::Saved;
use crate::{Counts, Owner, Used};

/// The time between two saves.
const INTERVAL: Duration = Duration::from_secs(60);
/// The most that is saved for an owner: about 50,000 metrics. It is below the limit of a value, however badly it compresses.
const OWNER_BYTES: usize = 3 << 20;
/// The most that a process holds for all owners while it can't save.
const UNSAVED_BYTES: usize = 16 << 20;
/// What an owner counts with for that limit.
const BYTES_PER_OWNER: usize = 512;
/// Longer names and regular expressions are not counted.
const MAX_TEXT_BYTES: usize = 16 << 10;
/// How many ids of batches a value keeps.
const BATCH_IDS: usize = 64;
/// How often a batch is tried in one save while other processes change the value.
const ATTEMPTS: usize = 10;
/// The longest pause between these attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// The counts of an owner without queries are deleted after this time.
const KEEP_FOR: Duration = Duration::from_secs(400 * 86_400);

/// The use of metrics. Cheap to clone.
#[derive(Clone)]
pub struct Usage(Arc<Inner>);

struct Inner {
    /// `None`: counts stay in this process.
    shared: Option<SharedState>,
    clock: Clock,
    rng: Rng,
    /// When the process began to count.
    started: Timestamp,
    unsaved: Mutex<Unsaved>,
}

/// [`Counts::since`] is the earliest time here, unless queries were forgotten for lack of memory.
#[derive(Default)]
struct Unsaved {
    fresh: BTreeMap<Owner, Counts>,
    fresh_bytes: usize,
    /// What is being saved, with its id. A batch does not change until it is known to be saved.
    batches: BTreeMap<Owner, (u64, Arc<Counts>)>,
}

impl Usage {
    /// Begins to count. Without shared state, only the queries of this process are known.
    pub fn new(shared: Option<SharedState>, clock: Clock, rng: Rng) -> Self {
        let started = Timestamp(clock.wall_ms());
        Self(Arc::new(Inner { shared, clock, rng, started, unsaved: Mutex::default() }))
    }

    /// Counts a query once for each metric that its selectors name, and for each regular expression by which they match names.
    /// An expression that matches all names says nothing about any metric, and is left out.
    pub fn count<'a>(&self, owner: &Owner, selectors: impl IntoIterator<Item = &'a [Matcher]>) {
        let mut names = BTreeSet::new();
        let mut patterns = BTreeSet::new();
        for matchers in selectors {
            let values = |op| {
                let of_name = matchers.iter().filter(move |it| it.name() == METRIC_NAME && it.op() == op);
                of_name
                    .filter(|it| !matches_any_name(it))
                    .map(Matcher::value)
                    .filter(|text| (1..=MAX_TEXT_BYTES).contains(&text.len()))
            };
            match values(MatchOp::Equal).next() {
                Some(name) => drop(names.insert(name)),
                None => patterns.extend(values(MatchOp::Regex)),
            }
        }
        if !names.is_empty() || !patterns.is_empty() {
            let used = Used { queries: 1, last: Timestamp(self.0.clock.wall_ms()) };
            self.0.unsaved.lock().add(owner, &names, &patterns, used);
        }
    }

    /// The counts of an owner: all that are saved, and the others of this process.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn of(&self, owner: &Owner) -> Result<Counts, StateError> {
        // These are read first, so that a save in between can't hide counts. It may make the fresh ones count twice.
        let (batch, fresh) = {
            let unsaved = self.0.unsaved.lock();
            (unsaved.batches.get(owner).cloned(), unsaved.fresh.get(owner).cloned())
        };
        let mut saved = match &self.0.shared {
            Some(shared) => self.load(shared, owner).await?.1,
            None => self.nothing(),
        };
        let batch = batch.filter(|(id, _)| !saved.batches.contains(id));
        for counts in batch.iter().map(|(_, counts)| &**counts).chain(&fresh) {
            saved.add(counts);
        }
        Ok(saved.counts)
    }

    /// Saves the counts every minute. Never returns.
    pub async fn run(self) {
        loop {
            self.0.clock.sleep_about(INTERVAL).await;
            if let Err(error) = self.save().await {
                tracing::warn!(%error, "can't save the usage of metrics; the next attempt is in a minute");
            }
        }
    }

    /// Adds the counts of this process to the shared state.
    ///
    /// # Errors
    /// If meta does not answer, and the counts are kept for the next save; or if it refuses those of an owner, which are dropped.
    pub async fn save(&self) -> Result<(), StateError> {
        // An owner is in both if the batch of an earlier save is to be repeated first.
        let owners: Vec<Owner> = {
            let unsaved = self.0.unsaved.lock();
            unsaved.batches.keys().chain(unsaved.fresh.keys()).cloned().collect()
        };
        if owners.is_empty() {
            return Ok(());
        }
        let Some(shared) = &self.0.shared else { return Ok(()) };
        let mut outcome = Ok(());
        for owner in &owners {
            let Some((id, counts)) = self.0.unsaved.lock().batch_of(owner, &self.0.rng) else { continue };
            match self.add_batch(shared, owner, id, &counts).await {
                Ok(()) => {}
                Err(error @ StateError::Refused(_)) => outcome = Err(error),
                Err(error) => return Err(error),
            }
            // A concurrent save may have finished this batch, and begun the next one.
            let mut unsaved = self.0.unsaved.lock();
            if unsaved.batches.get(owner).is_some_and(|(current, _)| *current == id) {
                unsaved.batches.remove(owner);
            }
        }
        outcome
    }

    async fn add_batch(&self, shared: &SharedState, owner: &Owner, id: u64, counts: &Counts) -> Result<(), StateError> {
        for _ in 0..ATTEMPTS {
            let (version, mut saved) = self.load(shared, owner).await?;
            if saved.batches.contains(&id) {
                return Ok(());
            }
            saved.add(counts);
            saved.counts.shrink_to(OWNER_BYTES);
            saved.batches.insert(0, id);
            saved.batches.truncate(BATCH_IDS);
            match shared.swap_expiring(&owner.key(), version, Some(saved.encode().into()), KEEP_FOR).await {
                Err(StateError::Conflict) => self.0.clock.sleep(self.0.rng.duration(Duration::ZERO, PAUSE)).await,
                swapped => return swapped.map(drop),
            }
        }
        Err(StateError::Conflict)
    }

    async fn load(&self, shared: &SharedState, owner: &Owner) -> Result<(Version, Saved), StateError> {
        let key = owner.key();
        let (version, why) = match shared.get(&key).await {
            Ok(None) => return Ok((Version::Absent, self.nothing())),
            Ok(Some(entry)) => match Saved::decode(&entry.value) {
                Ok(saved) => return Ok((entry.version, saved)),
                Err(error) => (entry.version, error.to_string()),
            },
            Err(StateError::Damaged(version, why)) => (version, why),
            Err(error) => return Err(error),
        };
        tracing::warn!(%key, why, "the saved usage of metrics is damaged, so counting begins again");
        Ok((version, Saved { counts: Counts::new(Timestamp(self.0.clock.wall_ms())), batches: Vec::new() }))
    }

    fn nothing(&self) -> Saved {
        Saved { counts: Counts::new(self.0.started), batches: Vec::new() }
    }
}

/// Whether a matcher is one of the many spellings of `__name__=~".+"`, judged by two names that have nothing in common.
fn matches_any_name(matcher: &Matcher) -> bool {
    ["q", "zx_y9"].iter().all(|name| matcher.matches(name))
}

impl Saved {
    fn add(&mut self, unsaved: &Counts) {
        self.counts.add(unsaved);
        self.counts.since = self.counts.since.max(unsaved.since);
    }
}

impl Unsaved {
    fn add(&mut self, owner: &Owner, names: &BTreeSet<&str>, patterns: &BTreeSet<&str>, used: Used) {
        let counts = self.fresh.entry(owner.clone()).or_insert_with(|| {
            self.fresh_bytes += BYTES_PER_OWNER;
            Counts::new(Timestamp::MIN)
        });
        for (counts, texts) in [(&mut counts.metrics, names), (&mut counts.patterns, patterns)] {
            self.fresh_bytes += texts.iter().map(|text| add(counts, text, used)).sum::<usize>();
        }
        if self.fresh_bytes > UNSAVED_BYTES {
            self.shrink();
        }
    }

    /// Halves the memory. Owners with few names keep all of them, as long as there are not too many owners.
    fn shrink(&mut self) {
        let most_owners = UNSAVED_BYTES / 4 / BYTES_PER_OWNER;
        if self.fresh.len() > most_owners {
            tracing::warn!(
                owners = self.fresh.len(),
                "too many tenants have unsaved usage of metrics; some is dropped"
            );
            self.fresh = std::mem::take(&mut self.fresh).into_iter().take(most_owners).collect();
        }
        let share = UNSAVED_BYTES / 4 / self.fresh.len();
        self.fresh.values_mut().for_each(|counts| counts.shrink_to(share));
        self.fresh_bytes = self.fresh.values().map(|counts| counts.size_bytes() + BYTES_PER_OWNER).sum();
    }

    /// The batch of an owner that is not known to be saved, or else a new one with its fresh counts.
    fn batch_of(&mut self, owner: &Owner, rng: &Rng) -> Option<(u64, Arc<Counts>)> {
        if !self.batches.contains_key(owner) {
            let counts = self.fresh.remove(owner)?;
            self.fresh_bytes -= counts.size_bytes() + BYTES_PER_OWNER;
            self.batches.insert(owner.clone(), (rng.u64(), Arc::new(counts)));
        }
        self.batches.get(owner).cloned()
    }
}
