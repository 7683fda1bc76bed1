//! Decides which selectors read hourly aggregates.

use std::str::FromStr;

use series::{Aggregated, HOUR_MS, QueryError, Queryable};

use crate::grid::Grid;
use crate::range::RangeFunction;
use crate::read::{Reader, Reference};
use crate::{Annotation, Engine, PushDown, Query, QueryTimes, Severity};

/// In a window of this length, the estimated hours at the edges have little weight.
const LONG_WINDOW_MS: i64 = 24 * HOUR_MS;

/// When a query reads hourly aggregates. Functions that can't be computed from them always read raw samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Resolution {
    /// Never.
    Raw,
    /// If steps and windows are whole hours, so that the result is that of raw samples. [`Self::Hours`] if these are gone.
    #[default]
    Exact,
    /// Also if the step is at least an hour, or the window at least a day: samples within an hour are then estimated.
    Auto,
    /// Always, with those estimates.
    Hours,
}

/// What a selector reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Raw,
    /// Aggregates, and no window begins or ends within one.
    WholeHours,
    /// Aggregates, within which samples are estimated.
    Estimates,
}

impl Resolution {
    /// Its name in requests.
    pub fn name(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::Exact => "exact",
            Self::Auto => "auto",
            Self::Hours => "1h",
        }
    }

    /// What a reader reads for some steps.
    pub(crate) fn detail(self, reader: &Reader, grid: Grid) -> Detail {
        let (reference, window_ms) = match reader {
            Reader::Instant { reference, .. } => (*reference, 0),
            Reader::Range(call) if reader.hour_fields(false).is_some() => (call.reference, call.range),
            _ => return Detail::Raw,
        };
        let is_whole = |ms: i64| ms % HOUR_MS == 0;
        let is_irate = matches!(reader, Reader::Range(call) if call.function == RangeFunction::Irate);
        let is_exact = is_whole(reference.time(grid.start()))
            && (grid.is_instant() || is_whole(grid.step()) || matches!(reference, Reference::At(_)))
            && is_whole(window_ms)
            && !is_irate;
        match self {
            Self::Raw => Detail::Raw,
            _ if is_exact => Detail::WholeHours,
            Self::Exact => Detail::Raw,
            Self::Auto if grid.step() < HOUR_MS && (window_ms < LONG_WINDOW_MS || is_irate) => Detail::Raw,
            Self::Auto | Self::Hours => Detail::Estimates,
        }
    }
}

/// A text is not the name of a [`Resolution`].
#[derive(Debug, thiserror::Error)]
#[error("expected raw, exact, auto or 1h, not {text:?}")]
pub struct UnknownResolution {
    text: String,
}

impl FromStr for Resolution {
    type Err = UnknownResolution;

    fn from_str(text: &str) -> Result<Self, UnknownResolution> {
        let mut all = [Self::Raw, Self::Exact, Self::Auto, Self::Hours].into_iter();
        all.find(|it| it.name() == text).ok_or_else(|| UnknownResolution { text: text.to_owned() })
    }
}

impl Engine {
    /// Decides what a query reads from a storage, and returns the notice for its result if that is approximate. The slices of a query
    /// must agree on it.
    ///
    /// # Errors
    /// If a function has an invalid argument.
    pub fn resolve(&self, query: &mut Query, storage: &dyn Queryable) -> Result<Option<Annotation>, QueryError> {
        query.reads = Resolution::Raw;
        query.raw_after_ms = None;
        if query.request.resolution == Resolution::Raw || storage.aggregated(model::TimeRange::ALL) == Aggregated::No {
            return Ok(None);
        }
        let raw = self.plan(query)?;
        let aggregated = raw.selections.iter().map(|it| storage.aggregated(it.range)).max().unwrap_or_default();
        query.reads = match aggregated {
            Aggregated::No => return Ok(None),
            Aggregated::Yes => query.request.resolution,
            Aggregated::Only => Resolution::Hours,
        };
        // An alert that compares the present with the past must see the present exactly.
        if matches!(query.request.times, QueryTimes::Instant(_)) {
            let gone = raw.selections.iter().filter(|it| storage.aggregated(it.range) == Aggregated::Only);
            query.raw_after_ms = gone.map(|it| it.range.start().as_ms()).max();
        }
        let plan = self.plan(query)?;
        match plan.selections.iter().any(|selection| selection.hints.hourly) {
            // Storage would plan the query for raw samples.
            true => query.request.push_down = PushDown::Never,
            false => query.reads = Resolution::Raw,
        }
        let why = match aggregated {
            Aggregated::Only => "retention has removed raw samples of this range",
            _ => "resolution=exact avoids that",
        };
        let text = format!("approximate result from hourly aggregates, with estimated samples within each hour: {why}");
        Ok(plan.is_approximate.then_some(Annotation { severity: Severity::Info, text }))
    }
}
