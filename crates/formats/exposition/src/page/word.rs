//! Parsing of the last word of a line, eight or sixteen bytes at a time.
//!
//! Most words are short, and their lengths vary from line to line, which makes loops over their bytes mispredict: here the end
//! of the line is read as one integer, its first character in the highest byte.

use model::Timestamp;

use crate::float::{scale, small_exponent};

/// Eight bytes with the value 1.
const ONES: u64 = u64::MAX / 0xff;
/// The highest bit of each byte.
const HIGH_BITS: u64 = ONES << 7;

/// The last word of a line, of at most seven bytes.
#[derive(Clone, Copy)]
pub(super) struct Word {
    /// Its characters, the last one in the lowest byte; the other bytes are zero.
    characters: u64,
    pub(super) length: u32,
}

impl Word {
    /// The word at the end of `line`; `None` if it is longer than seven bytes, or the line shorter than eight.
    #[inline]
    pub(super) fn last_of(line: &[u8]) -> Option<Self> {
        let end = u64::from_be_bytes(*line.last_chunk::<8>()?);
        // Marks bytes below 0x21. Above a marked byte there may be false marks, from the borrow: the lowest one is true.
        let blanks = end.wrapping_sub(ONES * 0x21) & !end & HIGH_BITS;
        let length = blanks.trailing_zeros() / 8;
        (blanks != 0).then(|| Self { characters: end & lowest(length), length })
    }

    /// The value of the word, if it is a plain number: digits, with an optional decimal point and an optional minus sign.
    #[inline]
    pub(super) fn number(self) -> Option<f64> {
        let Self { characters, length } = self;
        let negative = length > 0 && (characters >> (8 * length - 8)) as u8 == b'-';
        let not_points = characters ^ (ONES * u64::from(b'.'));
        let points = not_points.wrapping_sub(ONES) & !not_points & HIGH_BITS;
        // Without a point, all characters are treated as after it.
        let (has_point, after_point) = match points {
            0 => (0, 7),
            _ => (1, points.trailing_zeros() / 8),
        };
        let after = lowest(after_point);
        let characters = ((characters >> 8) & !after) | (characters & after);
        let digit_count = length.checked_sub(has_point + u32::from(negative)).filter(|count| *count > 0)?;
        // All other bytes, including the minus sign, become leading zeros.
        let digits = (characters ^ (ONES * u64::from(b'0'))) & lowest(digit_count);
        let power = -((has_point * after_point) as i32);
        if are_digits(digits) { scale(join(digits), power, negative) } else { None }
    }
}

/// The length and the value of the last word of a line, if it has up to 16 digits and points, with an optional minus sign and an
/// exponent as Go writes it.
#[inline]
pub(super) fn long_number(line: &[u8]) -> Option<(usize, f64)> {
    let (number, exponent) = match line.split_last_chunk::<4>() {
        Some((number, [b'e', exponent @ ..])) => (number, small_exponent(exponent)?),
        _ => (line, 0),
    };
    let found = simd::last_decimal(number.last_chunk()?);
    let before = &number[..number.len() - found.length as usize];
    let (before, negative) = before.strip_suffix(b"-").map_or((before, false), |rest| (rest, true));
    if !before.ends_with(b" ") || found.length == u32::from(found.decimals.is_some()) {
        return None;
    }
    let value = scale(found.digits, exponent - found.decimals.unwrap_or(0) as i32, negative)?;
    Some((line.len() - before.len(), value))
}

/// A timestamp of 13 digits, as all have from 2001 to 2286.
#[inline]
pub(super) fn recent_timestamp(word: &[u8]) -> Option<Timestamp> {
    let digits = |bytes: &[u8; 8]| u64::from_be_bytes(*bytes) ^ (ONES * u64::from(b'0'));
    let high = digits(word.first_chunk()?) >> 24;
    let low = digits(word.last_chunk()?);
    (word.len() == 13 && are_digits(high) && are_digits(low))
        .then(|| Timestamp((join(high) * 100_000_000 + join(low)) as i64))
}

/// Whether no byte is above nine: adding six would carry into its high half.
#[inline]
fn are_digits(bytes: u64) -> bool {
    (bytes | bytes.wrapping_add(ONES * 0x06)) & (ONES * 0xf0) == 0
}

/// A mask of the lowest `count` bytes, of at most seven.
#[inline]
fn lowest(count: u32) -> u64 {
    (1 << (8 * count)) - 1
}

/// The number of eight digits, the first one in the highest byte.
#[inline]
fn join(digits: u64) -> u64 {
    // Adjacent digits are combined: into four numbers of two digits, two of four, one of eight.
    let pairs = ((digits >> 8) & 0x00ff_00ff_00ff_00ff) * 10 + (digits & 0x00ff_00ff_00ff_00ff);
    let fours = ((pairs >> 16) & 0x0000_ffff_0000_ffff) * 100 + (pairs & 0x0000_ffff_0000_ffff);
    (fours >> 32) * 10_000 + (fours & 0xffff_ffff)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::float::parse_float;

    proptest! {
        #[test]
        fn words_are_parsed_like_floats(word in r"[-+0-9.e]{0,9}|[!-~é]{0,9}|-?[0-9]{0,5}\.?[0-9]{0,5}", blank in "[ \t]") {
            let line = format!("some_metric_name{{label=\"value\"}}{blank}{word}");
            let found = Word::last_of(line.as_bytes());
            prop_assert_eq!(found.map(|word| word.length as usize), Some(word.len()).filter(|length| *length < 8));
            if let Some(number) = found.and_then(Word::number) {
                let expected = parse_float(word.as_bytes()).map(f64::to_bits);
                prop_assert_eq!(Ok(number.to_bits()), expected, "{}", word);
            }
        }

        #[test]
        fn long_words_are_parsed_like_floats(word in r"[-+0-9.e]{0,22}|-?[0-9]{0,10}\.?[0-9]{0,10}(e[-+][0-3][0-9])?") {
            if let Some((length, number)) = long_number(format!("some_metric_name {word}").as_bytes()) {
                prop_assert_eq!((length, Ok(number.to_bits())), (word.len(), parse_float(word.as_bytes()).map(f64::to_bits)));
            }
        }

        #[test]
        fn long_numbers_as_go_writes_them_are_read(word in r"-?[0-9](\.[0-9]{1,14})?(e\+[01][0-9]|e-0[0-8])?") {
            let line = format!("some_metric_total {word}");
            prop_assert!(long_number(line.as_bytes()).is_some());
        }

        #[test]
        fn recent_timestamps_are_parsed_like_others(word in "[0-9]{12,14}|[/-:]{13}") {
            let expected = crate::text::parse_timestamp(word.as_bytes()).filter(|_| word.len() == 13);
            prop_assert_eq!(recent_timestamp(word.as_bytes()), expected);
        }

        #[test]
        fn short_plain_numbers_are_read(word in r"-?[0-9]{1,3}(\.[0-9]{0,2})?|\.[0-9]") {
            let line = format!("some_metric_name {word}");
            prop_assert!(Word::last_of(line.as_bytes()).and_then(Word::number).is_some());
        }
    }
}
