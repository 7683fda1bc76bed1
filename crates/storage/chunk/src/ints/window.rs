//! Selects the range of values that are packed without a patch.

use super::patches::position_width;
use crate::wire::{bit_length, zigzag};

/// The values that need no patch: those in `[base, base + 2^width)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) base: i64,
    /// At most 64, and never 63.
    pub(super) width: u32,
    /// The approximate number of bits for the packed values and the patches.
    pub(super) cost: usize,
}

/// The size in bits of the flags, the count and the width of patches.
const COST_OF_PATCHING: usize = 24;

impl Window {
    /// A window around a typical value: best if there are outliers on both sides, or most values are equal.
    pub(super) fn around_centre(values: &[i64]) -> Self {
        let centre = centre(values);
        let lengths = lengths(values, |value| zigzag(value.wrapping_sub(centre)));
        let (width, cost) = cheapest(&lengths, values.len());
        let below = if width == 0 { 0 } else { 1 << (width - 1) };
        Self { base: centre.wrapping_sub_unsigned(below), width, cost }
    }

    /// A window that starts at the lowest value: best if outliers are high, or there are none.
    pub(super) fn from_lowest(values: &[i64]) -> Self {
        let base = values.iter().copied().min().unwrap_or(0);
        let lengths = lengths(values, |value| value.wrapping_sub(base) as u64);
        let (width, cost) = cheapest(&lengths, values.len());
        Self { base, width, cost }
    }

    /// The cheaper of two windows, preferring the other one if they cost the same.
    pub(super) fn or_cheaper(self, other: Self) -> Self {
        if other.cost <= self.cost { other } else { self }
    }
}

/// The median of a few values, which is robust against outliers.
fn centre(values: &[i64]) -> i64 {
    const SAMPLE: usize = 9;
    let mut sample = [0; SAMPLE];
    if values.is_empty() {
        return 0;
    }
    for (i, slot) in sample.iter_mut().enumerate() {
        *slot = values[(2 * i + 1) * values.len() / (2 * SAMPLE)];
    }
    sample.sort_unstable();
    sample[SAMPLE / 2]
}

/// The number of values by bit length, after mapping them.
fn lengths(values: &[i64], map: impl Fn(i64) -> u64) -> [u32; 65] {
    let mut lengths = [0; 65];
    for value in values {
        lengths[bit_length(map(*value)) as usize] += 1;
    }
    lengths
}

/// The width that minimizes the total size of `count` packed values and the patches of longer ones, with that size in
/// bits.
fn cheapest(lengths: &[u32; 65], count: usize) -> (u32, usize) {
    let longest = lengths.iter().rposition(|count| *count > 0).unwrap_or(0);
    let position = position_width(count) as usize;
    let mut best = (longest, longest * count);
    let mut patched = 0;
    for width in (0..longest).rev() {
        patched += lengths[width + 1] as usize;
        let patches = COST_OF_PATCHING + patched * (position + longest - width);
        if patches >= best.1 {
            break;
        }
        if width * count + patches < best.1 {
            best = (width, width * count + patches);
        }
    }
    // The format can't represent 63.
    let width = if best.0 == 63 { 64 } else { best.0 as u32 };
    (width, best.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outliers_do_not_widen_the_window() {
        let quiet: Vec<i64> = (0..100).map(|i| 50 + i * 7 % 30).collect();
        let lowest = Window::from_lowest(&quiet);
        assert_eq!((lowest.base, lowest.width, lowest.cost), (50, 5, 500));
        let mut high = quiet.clone();
        high[70] = 1 << 40;
        assert_eq!(Window::from_lowest(&high).width, 5);
        high[20] = -(1 << 40);
        let both = Window::around_centre(&high);
        assert!(both.width <= 6 && both.cost < 800 && Window::from_lowest(&high).cost > 3000, "{both:?}");
    }
}
