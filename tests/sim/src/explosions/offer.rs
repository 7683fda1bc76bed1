//! Which series a sender offers at each time. Series have numbers, and time is divided into steps.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Rng};

use super::Explosion;

/// The interval of scrapes, pushes and rules.
pub(super) const STEP: Duration = Duration::from_secs(3);
/// The value of a sample is its step times this factor, plus the number of its series.
pub(super) const STEP_FACTOR: u32 = 1_000_000;

/// The series of a sender. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct Offer {
    /// The beginning of step 0, which is a whole second.
    pub(super) start_ms: i64,
    phases: Arc<Mutex<Vec<Phase>>>,
}

/// Some steps, in each of which consecutive series are offered.
#[derive(Clone, Debug)]
pub(super) struct Phase {
    pub(super) steps: Range<u32>,
    /// The series of the first step.
    pub(super) initial: Range<u32>,
    /// How many of the oldest series are replaced by new ones in each further step.
    pub(super) replaced: u32,
    /// How many series are added in each further step.
    pub(super) added: u32,
    /// The number of series at which no more are added.
    pub(super) most: u32,
}

impl Offer {
    /// An offer whose steps begin now.
    pub(super) fn new(clock: &Clock, phase: Phase) -> Self {
        Self { start_ms: clock.wall_ms() / 1000 * 1000, phases: Arc::new(Mutex::new(vec![phase])) }
    }

    /// Adds a phase that begins after the end of the others.
    pub(super) fn add(&self, phase: Phase) {
        self.phases.lock().push(phase);
    }

    pub(super) fn last_phase(&self) -> Phase {
        self.phases.lock().last().unwrap().clone()
    }

    pub(super) fn step_at(&self, time_ms: i64) -> u32 {
        ((time_ms - self.start_ms).max(0) / STEP.as_millis() as i64) as u32
    }

    /// The numbers of the series of a step.
    pub(super) fn series_in(&self, step: u32) -> Range<u32> {
        let phases = self.phases.lock();
        let Some(phase) = phases.iter().find(|phase| phase.steps.contains(&step)) else { return 0..0 };
        let age = step - phase.steps.start;
        let first = phase.initial.start + age * phase.replaced;
        first..first + phase.most.min(phase.initial.len() as u32 + age * phase.added)
    }
}

impl Phase {
    /// The same series from a step on.
    pub(super) fn constant(first_step: u32, series: Range<u32>) -> Self {
        Self { steps: first_step..u32::MAX, most: series.len() as u32, initial: series, replaced: 0, added: 0 }
    }

    /// One more series in each step, up to a last one.
    pub(super) fn trickle(last_step: u32) -> Self {
        Self { added: 1, most: 1 + last_step, ..Self::constant(0, 0..1) }
    }

    /// An explosion that would exceed the limit of the heads within three to six steps.
    pub(super) fn explosion(explosion: &Explosion, rng: &Rng) -> Self {
        let per_step = explosion.limit_series * (18 + rng.below(20) as u32) / 100;
        let phase = Self { steps: explosion.steps(), ..Self::constant(0, 0..per_step) };
        if explosion.has_ending_series {
            Self { replaced: per_step, ..phase }
        } else {
            // With four machines, an ingester may have only two of three shards.
            Self { added: per_step, most: explosion.limit_series * 3 / 2, ..phase }
        }
    }
}

/// The value of a series in a step.
pub(super) fn value_of(number: u32, step: u32) -> f64 {
    f64::from(step) * f64::from(STEP_FACTOR) + f64::from(number)
}

/// The step that a value names.
pub(super) fn step_of(value: f64) -> u32 {
    (value / f64::from(STEP_FACTOR)) as u32
}
