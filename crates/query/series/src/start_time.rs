//! Counter resets according to start timestamps.

/// The timestamp and the start timestamp of a sample; the latter is 0 if it is unknown.
#[derive(Clone, Copy, Debug)]
pub struct SampleStart {
    /// The timestamp, in ms.
    pub time: i64,
    /// The start timestamp, in ms.
    pub start: i64,
}

/// Whether a counter was reset between two samples.
pub fn is_reset(before: SampleStart, now: SampleStart) -> bool {
    // A start timestamp that is not before the sample is invalid, or stands for an unknown one.
    if now.start == before.start || now.start == 0 || now.start >= now.time || now.start < before.time {
        return false;
    }
    if now.start > before.time {
        return true;
    }
    // The sample's start is the previous sample: it is a delta, unless the start of the previous sample is unknown too.
    before.start != 0 && before.start < before.time
}

/// Whether a counter is known to have started after a time.
pub fn is_reset_after(time: i64, now: SampleStart) -> bool {
    // As if a sample of which no start is known stood there.
    now.start > time && is_reset(SampleStart { time, start: time }, now)
}

/// Whether a sample overlaps with the previous one, though their start timestamps differ.
pub fn is_overlap(before: SampleStart, now: SampleStart) -> bool {
    now.start != 0 && now.start < before.time && now.start != before.start
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_between_samples_are_resets() {
        for (before_start, start, reset, overlap) in [
            (0, 0, false, false),
            (10, 10, false, false),
            (10, 150, true, false),
            (0, 150, true, false),
            (10, 100, true, false),
            (0, 100, false, false),
            (100, 100, false, false),
            (150, 100, false, false),
            (10, 50, false, true),
            (10, 200, false, false),
            (10, 250, false, false),
        ] {
            let before = SampleStart { time: 100, start: before_start };
            let now = SampleStart { time: 200, start };
            assert_eq!((is_reset(before, now), is_overlap(before, now)), (reset, overlap), "{before:?} {now:?}");
        }
        let is_after = |time, start| is_reset_after(time, SampleStart { time: 200, start });
        assert!(is_after(100, 150) && !is_after(100, 100) && !is_after(100, 200) && !is_after(-100, 0));
    }
}
