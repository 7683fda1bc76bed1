//! Keeps schedules as shared state, and creates their silences: see `docs/formats/silence-schedules.md`.

use std::time::Duration;

use model::TenantId;
use notifier::Notifier;
use serde_json::{Value, json};
use shared_state::{Key, Listing, SharedState, Space, StateError};
use stdx::{Classified, Clock, ErrorClass, Rng};

use crate::client::{ApiError, State, comment_of, end_silence, list, now, put_silence, state_of};
use crate::schedule::{InvalidSchedule, Schedule};

/// How long before its window a silence is created. An outage of rulers or of meta that is shorter has no effect.
const LEAD: Duration = Duration::from_secs(24 * 3600);
/// The longest time between two checks. It is random, so that two rulers rarely create the same silence.
const INTERVAL_MS: u64 = 600_000;

/// Why a change of schedules is not complete. It may be repeated.
#[derive(Debug, thiserror::Error)]
pub enum ScheduleError {
    /// Meta has failed, or has refused the change.
    #[error(transparent)]
    State(#[from] StateError),
    /// Alertmanager has failed, or has refused a silence.
    #[error(transparent)]
    Alertmanager(#[from] ApiError),
}

impl Classified for ScheduleError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::State(error) => error.class(),
            Self::Alertmanager(error) => error.class(),
        }
    }
}

/// The schedules of a tenant.
#[derive(Clone)]
pub struct Schedules {
    state: SharedState,
    tenant: TenantId,
    notifier: Notifier,
    clock: Clock,
}

impl Schedules {
    /// The schedules for the Alertmanagers of `notifier`.
    pub fn new(state: SharedState, tenant: TenantId, notifier: Notifier, clock: Clock) -> Self {
        Self { state, tenant, notifier, clock }
    }

    /// All schedules as JSON, each with its id and its next window. One that can't be read has only `id` and `error`.
    ///
    /// # Errors
    /// If they can't be read.
    pub async fn list(&self) -> Result<Value, StateError> {
        let shown = |(id, schedule): (String, Result<Schedule, InvalidSchedule>)| match schedule {
            Ok(schedule) => {
                let next = schedule.windows(now(&self.clock)).next().map(|window| window.start.to_string());
                json!({"id": id, "schedule": schedule.spec, "next": next})
            }
            Err(error) => json!({"id": id, "error": error.to_string()}),
        };
        Ok(self.load().await?.into_iter().map(shown).collect())
    }

    /// Adds a schedule, and creates the silences that are due. Returns its id. Repeating the call has no further effect.
    ///
    /// # Errors
    /// If meta or Alertmanager fails.
    pub async fn add(&self, schedule: &Schedule) -> Result<String, ScheduleError> {
        let mut silences = list(&self.notifier, "silences").await?;
        let json = schedule.spec.to_json();
        let id = format!("{:016x}", simd::xxhash::xxh3_64(json.as_bytes()));
        self.state.put(&self.key(&id), Some(json.into())).await?;
        // The same schedule may have been removed a moment ago.
        silences.retain(|silence| !has_expired(silence));
        self.create_due(&id, schedule, &silences).await?;
        Ok(id)
    }

    /// Removes a schedule, and ends its silences.
    ///
    /// # Errors
    /// If meta or Alertmanager fails.
    pub async fn remove(&self, id: &str) -> Result<(), ScheduleError> {
        let silences = list(&self.notifier, "silences").await?;
        let mark = mark_of(id);
        // Only the mark tells the silences of a schedule that is missing or can't be read.
        let schedule = self.state.get(&self.key(id)).await?.and_then(|entry| Schedule::parse(&entry.value).ok());
        let is_own =
            |silence| comment_of(silence).contains(&mark) && schedule.as_ref().is_none_or(|it| it.covers(silence));
        for silence in silences.iter().filter(|it| is_own(it) && !has_expired(it)) {
            end_silence(&self.notifier, silence).await?;
        }
        Ok(self.state.put(&self.key(id), None).await?)
    }

    /// Creates silences before their windows. Never returns.
    pub async fn run(self, rng: Rng) {
        loop {
            self.clock.sleep(Duration::from_millis(rng.below(INTERVAL_MS))).await;
            if !self.notifier.endpoints().is_empty()
                && let Err(error) = self.create_all_due().await
            {
                tracing::warn!(%error, "can't create scheduled silences");
            }
        }
    }

    async fn create_all_due(&self) -> Result<(), ScheduleError> {
        let schedules = self.load().await?;
        if schedules.is_empty() {
            return Ok(());
        }
        let silences = list(&self.notifier, "silences").await?;
        for (id, schedule) in schedules {
            let failure = match schedule {
                Ok(schedule) => self.create_due(&id, &schedule, &silences).await.err().map(|error| error.to_string()),
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = failure {
                tracing::warn!(schedule = id, error, "can't create a scheduled silence");
            }
        }
        Ok(())
    }

    /// Creates the silences that are due and not among `silences`. So one that a person has ended stays ended.
    async fn create_due(&self, id: &str, schedule: &Schedule, silences: &[Value]) -> Result<(), ApiError> {
        let now = now(&self.clock);
        let spec = &schedule.spec;
        let due: Vec<_> = schedule.windows(now).take_while(|window| window.start <= now + LEAD).collect();
        for window in due {
            let mark = format!("{}{}]", mark_of(id), window.start);
            let is_for_window = |silence: &&Value| comment_of(silence).contains(&mark) && schedule.covers(silence);
            let mut found: Vec<Value> = silences.iter().filter(is_for_window).cloned().collect();
            if found.is_empty() {
                let silence = json!({
                    "matchers": spec.matchers,
                    "startsAt": window.start.to_string(),
                    "endsAt": window.end.to_string(),
                    "createdBy": spec.created_by,
                    "comment": format!("{} {mark}", spec.comment),
                });
                put_silence(&self.notifier, &silence).await?;
                found = list(&self.notifier, "silences").await?.iter().filter(is_for_window).cloned().collect();
            }
            self.end_duplicates(found).await;
        }
        Ok(())
    }

    /// Alertmanager can't create a silence only if it is missing. So all who see several equal ones keep that with the lowest id.
    async fn end_duplicates(&self, mut silences: Vec<Value>) {
        silences.retain(|silence| !has_expired(silence));
        silences.sort_by(|a, b| a["id"].as_str().cmp(&b["id"].as_str()));
        let Some((kept, others)) = silences.split_first() else { return };
        let is_equal = |other: &Value| ["matchers", "endsAt", "createdBy"].iter().all(|key| other[key] == kept[key]);
        for duplicate in others {
            if is_equal(duplicate)
                && let Err(error) = end_silence(&self.notifier, duplicate).await
            {
                tracing::warn!(%error, "can't end a duplicate of a scheduled silence; the next check tries again");
            }
        }
    }

    async fn load(&self) -> Result<Vec<(String, Result<Schedule, InvalidSchedule>)>, StateError> {
        let mut listing = Listing::default();
        self.state.list(Space::Schedules, Some(&self.tenant), &mut listing).await?;
        let ids = listing.versions.into_keys().map(|key| key.name).collect();
        let found = self.state.get_many(Space::Schedules, &self.tenant, ids).await?;
        Ok(found.entries.into_iter().map(|(id, entry)| (id, Schedule::parse(&entry.value))).collect())
    }

    fn key(&self, id: &str) -> Key {
        Key { space: Space::Schedules, tenant: self.tenant.clone(), name: id.to_owned() }
    }
}

/// What the comments of a schedule's silences have before the start of their window.
fn mark_of(id: &str) -> String {
    format!("[schedule {id} ")
}

fn has_expired(silence: &Value) -> bool {
    state_of(silence) == Some(State::Expired)
}
