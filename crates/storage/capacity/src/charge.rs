//! The charge of a series: the memory that the series takes in a head when it has the most open samples.
//!
//! A new histogram with 40 buckets takes less than 1 KB, and over 20 KB when it has 127 samples. A refusal at that time would break the
//! series, so it is charged the larger size from its first sample on. `head/tests/memory.rs` compares the constants here with the allocations.

/// The unit of charges, and the charge of an ordinary series: its labels, its index entry, and its floats until they are in a file.
pub const SERIES_BYTES: u64 = 600;

/// The place of a series in a head, and its compressed floats.
const BASE_BYTES: u64 = 300;
/// The id of a label pair in a series, and the id of the series in the postings of that pair.
const LABEL_BYTES: u64 = 6;
/// A head keeps up to this many samples of a series uncompressed. Pushed samples have no other limit, and all targets with the same
/// interval reach it at the same time, because each window starts their count anew.
const OPEN_SAMPLES: u64 = 32;
/// A head keeps up to this many further samples of a series in memory, compressed.
const COMPRESSED_SAMPLES: u64 = 96;
/// An open float with its start timestamp, and its part of the list of such samples.
const OPEN_FLOAT_BYTES: u64 = 40;
/// An open histogram without its cells.
const OPEN_HISTOGRAM_BYTES: u64 = 232;
/// A cell of an open histogram, and of a compressed one.
const OPEN_CELL_BYTES: u64 = 8;
const COMPRESSED_CELL_BYTES: u64 = 1;

/// A histogram begins with one bucket and gains others for hours. It is charged for at least this many cells, so that most histograms never
/// have to ask for more memory.
const LEAST_CELLS: u32 = 40;

/// What decides the charge of a series.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeriesShape {
    /// The number of labels.
    pub label_count: u32,
    /// By how much the series makes the index grow. An index stores each name and each label pair once, so only the first series with
    /// a long value pays for that value.
    pub index_bytes: u32,
    /// The largest sample of the series.
    pub samples: SampleShape,
}

/// What decides the memory of a sample. Larger samples compare as greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SampleShape {
    /// A float, which is compressed at once.
    #[default]
    Float,
    /// A float with a timestamp and a start timestamp of its own, which stays uncompressed for a while.
    FloatWithStart,
    /// A native histogram.
    Histogram {
        /// The number of its buckets, spans and custom bounds.
        cells: u32,
    },
}

/// What a series counts against the limit of the heads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Charge(u32);

impl Charge {
    /// The charge of an ordinary series, which is also the least.
    pub const ORDINARY: Self = Self(1);

    /// The charge in multiples of [`SERIES_BYTES`]: for how many ordinary series this one counts.
    pub fn units(self) -> u32 {
        self.0
    }

    /// By how much this charge exceeds a former one; `None` if it does not.
    pub fn rise_from(self, former: Self) -> Option<Self> {
        (self > former).then(|| Self(self.0 - former.0))
    }

    /// The charge in bytes.
    pub fn bytes(self) -> u64 {
        u64::from(self.0) * SERIES_BYTES
    }
}

/// The charge of a series, rounded to the nearest unit.
pub fn charge(series: SeriesShape) -> Charge {
    let label_bytes = u64::from(series.label_count) * LABEL_BYTES + u64::from(series.index_bytes);
    let sample_bytes = match series.samples {
        SampleShape::Float => 0,
        SampleShape::FloatWithStart => OPEN_SAMPLES * OPEN_FLOAT_BYTES,
        SampleShape::Histogram { cells } => {
            let cell_bytes = OPEN_SAMPLES * OPEN_CELL_BYTES + COMPRESSED_SAMPLES * COMPRESSED_CELL_BYTES;
            OPEN_SAMPLES * OPEN_HISTOGRAM_BYTES + u64::from(cells.max(LEAST_CELLS)) * cell_bytes
        }
    };
    let units = (BASE_BYTES + label_bytes + sample_bytes + SERIES_BYTES / 2) / SERIES_BYTES;
    Charge(u32::try_from(units).unwrap_or(u32::MAX)).max(Charge::ORDINARY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_series_are_charged_more_than_an_ordinary_one() {
        let histogram = |cells| SampleShape::Histogram { cells };
        for (what, label_count, index_bytes, samples, bytes) in [
            ("no labels", 0, 0, SampleShape::Float, 600),
            ("many labels that other series have, too", 60, 0, SampleShape::Float, 600),
            ("the first series of a pod", 15, 450, SampleShape::Float, 600),
            ("a new value of 4 KB", 5, 4_200, SampleShape::Float, 4_800),
            ("start timestamps", 10, 0, SampleShape::FloatWithStart, 1_800),
            ("an empty histogram", 10, 0, histogram(0), 21_600),
            ("40 buckets", 10, 0, histogram(41), 22_200),
            ("the most buckets", 10, 0, histogram(16_384), 5_775_000),
        ] {
            assert_eq!(charge(SeriesShape { label_count, index_bytes, samples }).bytes(), bytes, "{what}");
        }
    }
}
