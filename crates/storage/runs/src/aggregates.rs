//! The list of the hourly aggregates of a period.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::day_range;
use cluster_state::wire::{WireError, id_from_proto, id_to_proto};
use model::{BlockId, TimeRange};
use proto::runs as wire;

use crate::RunFile;

/// The hourly aggregates of the floats of one tenant, for some days of a period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aggregates {
    /// Each change has a new one.
    pub id: BlockId,
    /// In the order of their series. A series is in one of them, with all days.
    pub files: Vec<Arc<RunFile>>,
    /// The days, by their numbers.
    pub days: BTreeMap<i64, AggregatedDay>,
    /// The metrics that have native histograms, which stay in the runs.
    pub histogram_metrics: BTreeSet<String>,
}

/// A day that has aggregates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AggregatedDay {
    /// The [content](crate::Run::content) of the runs from which they were computed. With another one they are outdated, and not read.
    /// Once raw floats are gone, it is the sum over all runs that have lost theirs, unless aggregates were added from elsewhere.
    pub content: u128,
    /// Whether they have floats that no run has. They are then read whatever its runs are, together with the floats of these.
    pub raw_is_gone: bool,
    /// From then on, the [ids](crate::DayFilter::ids) of the deletions and retention rules whose hours they do not have.
    pub applied: BTreeSet<u64>,
    /// The content of its runs when floats that came later were added to the aggregates, until these floats are dropped too.
    pub late_content: Option<u128>,
}

impl Aggregates {
    /// From the first day to the last one.
    pub fn range(&self) -> Option<TimeRange> {
        self.days.keys().copied().map(day_range).reduce(TimeRange::union)
    }

    /// The days whose raw floats are gone.
    pub fn raw_gone_days(&self) -> BTreeSet<i64> {
        self.days.iter().filter(|(_, day)| day.raw_is_gone).map(|(day, _)| *day).collect()
    }

    /// The size of the files.
    pub fn size_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size_bytes).sum()
    }

    /// The message.
    pub fn to_proto(&self) -> wire::Aggregates {
        let days = self.days.iter().map(|(day, it)| wire::AggregatedDay {
            day: *day,
            content: id_to_proto(it.content),
            raw_is_gone: it.raw_is_gone,
            applied: it.applied.iter().copied().collect(),
            late_content: it.late_content.map(id_to_proto).unwrap_or_default(),
        });
        wire::Aggregates {
            id: id_to_proto(self.id.0),
            files: self.files.iter().map(|file| file.to_proto()).collect(),
            days: days.collect(),
            histogram_metrics: self.histogram_metrics.iter().cloned().collect(),
        }
    }

    /// The aggregates of a message.
    ///
    /// # Errors
    /// If an id or a range is invalid.
    pub fn from_proto(message: wire::Aggregates) -> Result<Self, WireError> {
        let day = |wire::AggregatedDay { day, content, raw_is_gone, applied, late_content }| {
            let content = id_from_proto(&content)?;
            let applied = applied.into_iter().collect();
            let late_content = (!late_content.is_empty()).then(|| id_from_proto(&late_content)).transpose()?;
            Ok((day, AggregatedDay { content, raw_is_gone, applied, late_content }))
        };
        let files = message.files.into_iter().map(|file| RunFile::from_proto(file).map(Arc::new));
        Ok(Self {
            id: BlockId(id_from_proto(&message.id)?),
            files: files.collect::<Result<_, _>>()?,
            days: message.days.into_iter().map(day).collect::<Result<_, _>>()?,
            histogram_metrics: message.histogram_metrics.into_iter().collect(),
        })
    }
}
