//! Decides how many slices of a query run at once in each querier.
//!
//! Small slices mostly wait for the bucket, so many of them run together. Large ones fill the memory and the processors by themselves.

/// The most slices that run at once: as many as requests to the bucket.
const MAX_WIDTH: usize = 64;
/// The number of slices that run at once until as many have shown their size.
const FIRST_WIDTH: usize = 4;
/// The most slices that ask all shards at once.
const RECENT_WIDTH: usize = 8;
/// The memory that running slices should need together, unless that is more than an eighth of the query's limit.
const SHARE_BYTES: u64 = 64 << 20;

/// The number of slices that may run at once.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    limit_bytes: u64,
    max_width: usize,
    /// The number of slices that were evaluated, and the largest memory of one.
    measured: usize,
    largest_bytes: u64,
}

impl Pace {
    /// The pace of a query with this memory limit.
    pub(crate) fn new(limit_bytes: u64) -> Self {
        Self { limit_bytes, max_width: MAX_WIDTH, measured: 0, largest_bytes: 0 }
    }

    /// Notes the peak memory of a slice that was evaluated.
    pub(crate) fn measure(&mut self, peak_bytes: u64) {
        self.measured += 1;
        self.largest_bytes = self.largest_bytes.max(peak_bytes);
    }

    /// Slows down, after this many slices at once have exceeded the limit.
    pub(crate) fn reduce(&mut self, width: usize) {
        self.max_width = (width.min(self.max_width) / 8).max(1);
    }

    /// Whether it has slowed down to one slice at a time, for all queriers together.
    pub(crate) fn is_serial(&self) -> bool {
        self.max_width == 1
    }

    /// How many slices may run at once, if the next one reads only the history or not.
    pub(crate) fn width(&self, is_history: bool) -> usize {
        let share_bytes = SHARE_BYTES.min(self.limit_bytes / 8);
        let fitting = (share_bytes / self.largest_bytes.max(1)) as usize;
        // One slice can read while the other one is evaluated.
        let least = if self.largest_bytes <= self.limit_bytes / 4 { 2 } else { 1 };
        let most = match (self.measured < FIRST_WIDTH, is_history) {
            (true, _) => FIRST_WIDTH,
            (false, false) => RECENT_WIDTH,
            (false, true) => MAX_WIDTH,
        };
        fitting.clamp(least, most).min(self.max_width)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(peaks_kib: &[u64]) -> Pace {
        let mut pace = Pace::new(512 << 20);
        peaks_kib.iter().for_each(|kib| pace.measure(kib << 10));
        pace
    }

    #[test]
    fn the_largest_slice_decides() {
        let widths = [&[][..], &[1; 3], &[1; 4], &[1, 4 << 10, 1, 1], &[100 << 10], &[200 << 10]];
        assert_eq!(widths.map(|peaks| after(peaks).width(true)), [4, 4, 64, 16, 2, 1]);
        assert_eq!(after(&[1; 4]).width(false), 8);
    }
}
