//! Applies the limits of a tenant to a series that is new, or was released.

use std::ops::Range;
use std::sync::Arc;

use model::LabelsRef;
use record::{RecordLimits, RecordResult, SeriesLimits, WAITS_FOR_ROOM};

use super::Quota;
use super::rooms::Taken;

/// How many characters of a label a message shows.
const SHOWN_CHARS: usize = 60;

impl Quota {
    /// Forgets the limits if the tenant of a record has none any more.
    pub(crate) fn follow(&mut self, limits: &RecordLimits) {
        if limits.series == SeriesLimits::None && self.is_used() {
            *self = Self { round: self.round, ..Self::default() };
        }
    }

    /// Whether series need room.
    pub(crate) fn is_enforced(&self, limits: &RecordLimits) -> bool {
        match limits.series {
            SeriesLimits::None => false,
            SeriesLimits::Unknown => self.rooms.is_some(),
            SeriesLimits::Hashed(_) => true,
        }
    }

    /// Whether the last round has found a limit reached.
    pub(crate) fn has_refusal(&self) -> bool {
        self.rooms.as_ref().is_some_and(|rooms| rooms.has_refusal())
    }

    /// Whether a limit was reached so long ago that series may have ended since.
    pub(crate) fn has_expired_refusal(&self, limits: &RecordLimits) -> bool {
        self.rooms.as_ref().is_some_and(|rooms| limits.wall_ms > rooms.granted.final_until_ms && rooms.has_refusal())
    }

    /// Whether the last round has begun within these times, in ms, and has found no limit reached.
    pub(crate) fn has_found_room(&self, times_ms: Range<i64>) -> bool {
        // The number of a round is its time.
        times_ms.contains(&self.round.cast_signed())
            && !self.is_collected
            && self.rooms.as_ref().is_some_and(|rooms| !rooms.has_refusal())
    }

    /// Takes room for a series, or returns why it is refused. The answer gets the limit, and whether another round is needed.
    pub(crate) fn admit(
        &mut self,
        labels: LabelsRef<'_>,
        is_scraped: bool,
        limits: &RecordLimits,
        answer: &mut RecordResult,
    ) -> Result<(), Arc<str>> {
        if let Some((limit, why)) = label_fault(labels, limits) {
            answer.limit = Some(limit);
            return Err(why.into());
        }
        if !self.is_enforced(limits) {
            return Ok(());
        }
        let is_current =
            |hash: u64| hash != 0 && [SeriesLimits::Unknown, SeriesLimits::Hashed(hash)].contains(&limits.series);
        let rooms = self.rooms.as_mut().filter(|rooms| is_current(rooms.granted.limits));
        let is_expired = rooms.as_ref().is_none_or(|rooms| limits.wall_ms > rooms.granted.final_until_ms);
        let rooms = rooms.filter(|_| !self.is_collected).map(Arc::make_mut);
        let taken = rooms.map(|rooms| rooms.take(labels, is_scraped));
        if is_scraped && !matches!(taken, Some(Taken::Room { .. })) {
            self.last_scrape_wait_ms = limits.wall_ms;
        }
        match taken {
            Some(Taken::Room { is_low }) => {
                answer.needs_room |= is_low;
                return Ok(());
            }
            // A pushed sample would be lost, so it waits for a round. A scraper sends the series again anyway.
            Some(Taken::Refused(limit, why)) if is_scraped || !is_expired => {
                answer.needs_room |= is_expired;
                answer.limit = Some(limit);
                return Err(answer.reason.clone().filter(|last| **last == *why).unwrap_or_else(|| why.into()));
            }
            Some(Taken::Refused(..) | Taken::NotHere) => {}
            None => self.waiting += 1,
        }
        answer.needs_room = true;
        Err(WAITS_FOR_ROOM.into())
    }
}

/// The limit that the labels of a series exceed: its setting, and the message.
fn label_fault(labels: LabelsRef<'_>, limits: &RecordLimits) -> Option<(&'static str, String)> {
    let exceeds = |count: usize, limit: u64| limit > 0 && count as u64 > limit;
    let shown = |text: &str| text.chars().take(SHOWN_CHARS).collect::<String>();
    let too_long = |(name, value): (&str, &str)| {
        if exceeds(name.len(), limits.max_name_bytes) {
            let what = format!("the label name {:?} has {} bytes", shown(name), name.len());
            return Some(("max_label_name_length", limits.max_name_bytes, what));
        }
        let what = || format!("the value of the label {:?} has {} bytes", shown(name), value.len());
        exceeds(value.len(), limits.max_value_bytes).then(|| ("max_label_value_length", limits.max_value_bytes, what()))
    };
    let count = labels.iter().count();
    let (setting, limit, what) = match exceeds(count, limits.max_labels) {
        true => ("max_label_names_per_series", limits.max_labels, format!("a series has {count} labels")),
        false => labels.iter().find_map(too_long)?,
    };
    let metric = shown(labels.get(model::METRIC_NAME).unwrap_or_default());
    Some((setting, format!("the tenant's limit {setting} is {limit}, but {what} in the metric {metric:?}")))
}
