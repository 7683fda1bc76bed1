//! Loops with vector instructions: AVX2 or NEON, if the processor has them.
//!
//! Each function outside [`xxhash`] has a twin in [`scalar`] that defines its result. The results are the same bit for bit, because replicas on different
//! processors must store the same bytes. `make test-neon` compares the twins under an emulator.

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(all(target_arch = "aarch64", target_endian = "little"))]
mod neon;
pub mod scalar;
#[cfg(test)]
mod tests;
pub mod xxhash;

/// The exclusive limit of the integers' magnitude, up to which [`ROUND`] works.
pub const LIMIT: f64 = (1u64 << 51) as f64;
/// 1.5 · 2^52: added to a float below [`LIMIT`], it leaves the nearest integer in the lowest bits.
pub const ROUND: f64 = 6_755_399_441_055_744.0;

/// Returns the result of the best version of a function.
macro_rules! dispatch {
    ($function:ident($($argument:expr),*)) => {{
        #[cfg(target_arch = "x86_64")]
        if std::arch::is_x86_feature_detected!("avx2") {
            #[expect(unsafe_code, reason = "the function is safe on a processor with AVX2, which was detected")]
            return unsafe { avx2::$function($($argument),*) };
        }
        #[cfg(all(target_arch = "aarch64", target_endian = "little"))]
        if std::arch::is_aarch64_feature_detected!("neon") {
            #[expect(unsafe_code, reason = "the function is safe on a processor with NEON, which was detected")]
            return unsafe { neon::$function($($argument),*) };
        }
        scalar::$function($($argument),*)
    }};
}

/// Digits with at most one decimal point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decimal {
    /// The number without the point; 0 if there are no digits.
    pub digits: u64,
    /// The number of digits after the point; `None` if there is no point.
    pub decimals: Option<u32>,
    /// The number of characters.
    pub length: u32,
}

/// How well integers represent some floats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scaled {
    /// Whether all products are below [`LIMIT`].
    pub all_fit: bool,
    /// Whether each integer, divided by the factor, has the bits of its float.
    pub all_exact: bool,
}

/// Appends a word for every 64 bytes, with a bit for each line feed. The lowest bit is for the first byte.
pub fn line_feeds(bytes: &[u8], words: &mut Vec<u64>) {
    dispatch!(line_feeds(bytes, words))
}

/// The longest end of a text that has only digits and at most one point.
#[inline]
pub fn last_decimal(text: &[u8; 16]) -> Decimal {
    dispatch!(last_decimal(text))
}

/// Appends a word for every 64 values, with a bit for each one whose bits differ from those of its reference.
///
/// # Panics
/// If the lengths differ.
pub fn changes(values: &[f64], reference: &[f64], words: &mut Vec<u64>) {
    assert_eq!(values.len(), reference.len());
    dispatch!(changes(values, reference, words))
}

/// Fills `integers` with those nearest to the values multiplied by `factor`; 0 for a product that is not below [`LIMIT`].
///
/// # Panics
/// If the lengths differ.
pub fn to_integers(values: &[f64], factor: f64, integers: &mut [i64]) -> Scaled {
    assert_eq!(values.len(), integers.len());
    dispatch!(to_integers(values, factor, integers))
}

/// Replaces each integer by the bits of its quotient with `divisor`, which must be positive.
pub fn to_quotients(integers: &mut [i64], divisor: f64) {
    dispatch!(to_quotients(integers, divisor))
}

/// The sums of four lists, and their accumulated rounding errors, by Neumaier's summation. The error of a sum that is not finite, and
/// the bits of a NaN, are unspecified.
#[inline]
pub fn compensated_sums(lists: [&[f64]; 4]) -> ([f64; 4], [f64; 4]) {
    dispatch!(compensated_sums(lists))
}

/// The length and the point of the last decimal of a text, given a bit for each character that is not a digit. `digits` computes its
/// number from the position after the point (0: no point) and the number of digits.
#[cfg(any(target_arch = "x86_64", all(target_arch = "aarch64", target_endian = "little")))]
#[inline(always)] // `digits` can be inlined only into a function with its instructions.
fn decimal_of(text: &[u8; 16], others: u16, digits: impl FnOnce(u8, u8) -> u64) -> Decimal {
    let tail = others.leading_zeros();
    let after_point = 16 - tail as usize;
    if after_point == 0 || text[after_point - 1] != b'.' {
        return Decimal { digits: digits(0, tail as u8), decimals: None, length: tail };
    }
    let length = (others ^ 1 << (after_point - 1)).leading_zeros();
    Decimal { digits: digits(after_point as u8, length as u8 - 1), decimals: Some(tail), length }
}

/// Passes the first values of all lists to `add`, then the second ones, and so on. A list that has ended has zeros.
#[cfg(any(target_arch = "x86_64", all(target_arch = "aarch64", target_endian = "little")))]
#[inline(always)] // As above.
fn for_each_column(lists: [&[f64]; 4], mut add: impl FnMut([f64; 4])) {
    let [a, b, c, d] = lists;
    for (((a, b), c), d) in a.iter().zip(b).zip(c).zip(d) {
        add([*a, *b, *c, *d]);
    }
    let [a, b, c, d] = lists.map(<[f64]>::len);
    for at in a.min(b).min(c).min(d)..a.max(b).max(c).max(d) {
        add(lists.map(|list| list.get(at).copied().unwrap_or(0.0)));
    }
}
