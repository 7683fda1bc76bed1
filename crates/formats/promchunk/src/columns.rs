//! The columns that a chunk is decoded into.

use crate::DecodeError;

/// The samples of one type, to which those of a chunk are appended.
#[derive(Debug)]
pub struct Columns<'a, V> {
    /// The timestamps, in ms.
    pub times: &'a mut Vec<i64>,
    /// The values.
    pub values: &'a mut Vec<V>,
    /// The start timestamp of each sample, in ms, 0 where unknown; empty while all are unknown.
    pub starts: &'a mut Vec<i64>,
}

impl<V> Columns<'_, V> {
    #[inline(always)]
    pub(crate) fn push(&mut self, time: i64, value: V, start: i64) {
        if start != 0 {
            self.starts.resize(self.times.len(), 0);
            self.starts.push(start);
        }
        self.times.push(time);
        self.values.push(value);
    }

    /// Appends all samples that `decode` pushes, or none if it fails.
    pub(crate) fn extend(
        mut self,
        decode: impl FnOnce(&mut Self) -> Result<(), DecodeError>,
    ) -> Result<(), DecodeError> {
        let samples = self.times.len();
        let starts = self.starts.len();
        let decoded = decode(&mut self);
        if decoded.is_err() {
            self.times.truncate(samples);
            self.values.truncate(samples);
            self.starts.truncate(starts);
        } else if !self.starts.is_empty() {
            self.starts.resize(self.times.len(), 0);
        }
        decoded
    }
}
