//! `target_info`: the attributes of a resource as labels.

use super::labels::IDENTIFYING;
use super::messages::{Resource, to_ms};
use super::points::{Converter, finished};
use crate::received::Timed;

const TARGET_INFO: &str = "target_info";
/// The most samples for one resource. Shards accept none that are as old as the first ones of more.
const MOST: u64 = 1000;
/// The memory of a sample, with its entry in the set of written samples.
const SAMPLE_BYTES: u64 = 96;

/// The time span of data points, in ns.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Span(Option<(u64, u64)>);

impl Span {
    pub(super) fn add(&mut self, time: u64) {
        let (first, last) = self.0.unwrap_or((time, time));
        self.0 = Some((first.min(time), last.max(time)));
    }
}

impl Converter<'_> {
    /// Adds the samples of `target_info` for a resource: often enough that queries find one at any time of the span.
    pub(super) fn target_info(&mut self, resource: &Resource, span: Span) {
        let Some((first, last)) = span.0 else { return };
        // Without other attributes, it would say nothing.
        if resource.attributes.iter().all(|attribute| IDENTIFYING.contains(&attribute.key.as_str())) {
            return;
        }
        let ignored = if self.settings.keeps_identifying_attributes { &[][..] } else { &IDENTIFYING };
        let labels = match self.labels.of_resource(resource, ignored) {
            Ok(labels) => finished(&labels, TARGET_INFO, &[]),
            Err(fault) => return self.received.reject(1, format!("{fault}, in the attributes of a resource")),
        };
        if labels.get("job").is_none() && labels.get("instance").is_none() {
            return;
        }
        let interval = (self.settings.lookback.as_nanos() as u64 / 2).max(1_000_000);
        let steps = (last - first).div_ceil(interval);
        // Two data points can stand for a thousand samples.
        self.received.text_bytes += steps.min(MOST) * SAMPLE_BYTES;
        if !self.memory.keep_up(self.received) || self.received.is_too_large() {
            self.received.text_bytes += labels.size_bytes() as u64;
            return;
        }
        let times = (steps.saturating_sub(MOST)..steps).map(|step| first + step * interval).chain([last]);
        let mut times: Vec<i64> = times.map(to_ms).collect();
        // Several resources of a request may have the same attributes.
        times.retain(|time| self.infos.insert((labels.clone(), *time)));
        let floats = times.into_iter().map(|time| Timed { time, value: 1.0, start: 0 });
        self.received.add(labels, floats, std::iter::empty(), Vec::new());
    }
}
