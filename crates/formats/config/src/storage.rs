//! Storage settings.

use std::time::Duration;

use go_compat::quote;
use yaml::{At, Text, record};

use crate::values::Bytes;

record! {
    /// Storage settings.
    pub struct Storage: "config.StorageConfig" {
        /// Samples.
        pub tsdb: Option<Tsdb>,
        /// Exemplars.
        pub exemplars: Option<Exemplars>,
    }
}

record! {
    /// Storage settings.
    pub struct Tsdb: plain "config.TSDBConfig", check = complete {
        /// The next setting in milliseconds: Prometheus prints it, so it must be accepted.
        out_of_order_time_window_ms as "outofordertimewindow": i64 => always,
        /// How old an out-of-order sample may be. Receivers tell a window of 0 from none.
        pub out_of_order_time_window: Option<Duration>,
        /// The ratio of stale series that triggers an early compaction.
        pub stale_series_compaction_threshold: f64,
        /// How chunks are encoded.
        pub chunk_encoding: ChunkEncoding,
        /// Retention settings.
        pub retention: Option<Retention>,
    }
}

record! {
    /// How chunks are encoded.
    pub struct ChunkEncoding: "config.ChunkEncodingConfig" {
        /// Chunks of floats: `xor`, `xor2`, or empty for the default.
        pub floats: String,
    }
}

record! {
    /// Retention settings. The first limit that is reached applies.
    pub struct Retention: plain "config.TSDBRetentionConfig", check = validate {
        /// The retention time; 0 for the value of the command line. A setting of 0 still turns the default size limit off.
        pub time: Option<Duration>,
        /// The maximum size in bytes; 0 for no limit.
        pub size: Option<Bytes>,
        /// The maximum share of the disk, in per cent; 0 for no limit.
        pub percentage: Option<f64>,
    }
}

record! {
    /// Exemplar storage settings.
    pub struct Exemplars: "config.ExemplarsConfig" {
        /// How many.
        pub max_exemplars: i64,
    }
}

/// The default number of stored exemplars.
const MAX_EXEMPLARS: u64 = 100_000;

impl Storage {
    /// The setting `out_of_order_time_window`, if the file has it.
    pub fn out_of_order_window(&self) -> Option<Duration> {
        self.tsdb.as_ref()?.out_of_order_time_window
    }

    /// The number of stored exemplars if exemplar storage is enabled; 0 for none.
    pub fn max_exemplars(&self) -> u64 {
        let written = self.exemplars.as_ref().map(|exemplars| u64::try_from(exemplars.max_exemplars).unwrap_or(0));
        written.unwrap_or(MAX_EXEMPLARS)
    }

    /// Fills in the default number of exemplars, as when exemplar storage is enabled.
    pub fn complete_exemplars(&mut self) {
        self.exemplars.get_or_insert(Exemplars { max_exemplars: MAX_EXEMPLARS as i64 });
    }

    /// Fills in the defaults of an absent section.
    pub(crate) fn complete(&mut self) {
        self.tsdb.get_or_insert_with(|| Tsdb { retention: Some(Retention::default()), ..Tsdb::default() });
    }
}

impl Tsdb {
    fn complete(&mut self, at: &mut At<'_>) {
        let window = self.out_of_order_time_window.unwrap_or_default();
        self.out_of_order_time_window_ms = i64::try_from(window.as_millis()).unwrap_or(i64::MAX);
        if !matches!(self.chunk_encoding.floats.as_str(), "" | "xor" | "xor2") {
            let written = quote(&self.chunk_encoding.floats);
            let message = format!(
                "'storage.tsdb.chunk_encoding.floats' must be 'xor' or 'xor2', or the field must be omitted entirely, got {written}"
            );
            at.in_key("chunk_encoding", |at| at.invalid_key("floats", message));
        }
        self.retention.get_or_insert_default();
    }
}

impl Retention {
    fn validate(&mut self, at: &mut At<'_>) {
        if let Some(size) = self.size.filter(|size| *size < Bytes(0)) {
            let message = "'storage.tsdb.retention.size' must be greater than or equal to 0, got";
            at.invalid_key("size", format!("{message} {}", size.print()));
        }
        if let Some(percentage) = self.percentage.filter(|percentage| !(0.0..=100.0).contains(percentage)) {
            let message = "'storage.tsdb.retention.percentage' must be in the range [0, 100], got";
            at.invalid_key("percentage", format!("{message} {}", go_compat::format_float_g(percentage)));
        }
    }
}
