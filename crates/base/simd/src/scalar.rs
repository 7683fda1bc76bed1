//! The functions of this crate without vector instructions.

use crate::{Decimal, LIMIT, ROUND, Scaled};

/// See [`crate::line_feeds`].
pub fn line_feeds(bytes: &[u8], words: &mut Vec<u64>) {
    words.extend(bytes.chunks(64).map(|bytes| word_of(bytes.iter().map(|byte| *byte == b'\n'))));
}

/// See [`crate::last_decimal`].
pub fn last_decimal(text: &[u8; 16]) -> Decimal {
    let mut found = Decimal { digits: 0, decimals: None, length: 0 };
    let mut weight = 1;
    for character in text.iter().rev() {
        match character {
            b'0'..=b'9' => {
                found.digits += weight * u64::from(character - b'0');
                weight *= 10;
            }
            b'.' if found.decimals.is_none() => found.decimals = Some(found.length),
            _ => break,
        }
        found.length += 1;
    }
    found
}

/// See [`crate::changes`].
pub fn changes(values: &[f64], reference: &[f64], words: &mut Vec<u64>) {
    words.extend(values.chunks(64).zip(reference.chunks(64)).map(|(values, reference)| {
        word_of(values.iter().zip(reference).map(|(value, reference)| value.to_bits() != reference.to_bits()))
    }));
}

/// See [`crate::to_integers`].
pub fn to_integers(values: &[f64], factor: f64, integers: &mut [i64]) -> Scaled {
    let mut differences = 0;
    let mut all_fit = true;
    for (value, integer) in values.iter().zip(integers) {
        let product = value * factor;
        let fits = product.abs() < LIMIT;
        let rounded = if fits { product } else { 0.0 } + ROUND;
        all_fit &= fits;
        differences |= value.to_bits() ^ ((rounded - ROUND) / factor).to_bits();
        *integer = rounded.to_bits().wrapping_sub(ROUND.to_bits()) as i64;
    }
    Scaled { all_fit, all_exact: differences == 0 }
}

/// See [`crate::to_quotients`].
pub fn to_quotients(integers: &mut [i64], divisor: f64) {
    // Integers are common, and divisions are slow.
    if divisor == 1.0 {
        integers.iter_mut().for_each(|integer| *integer = (*integer as f64).to_bits() as i64);
    } else {
        integers.iter_mut().for_each(|integer| *integer = (*integer as f64 / divisor).to_bits() as i64);
    }
}

/// See [`crate::compensated_sums`].
pub fn compensated_sums(lists: [&[f64]; 4]) -> ([f64; 4], [f64; 4]) {
    let both = lists.map(|list| {
        list.iter().fold((0.0f64, 0.0), |(sum, error), value| {
            let total = sum + value;
            let (large, small) = if sum.abs() >= value.abs() { (sum, *value) } else { (*value, sum) };
            (total, error + ((large - total) + small))
        })
    });
    (both.map(|(sum, _)| sum), both.map(|(_, error)| error))
}

/// Up to 64 bits as a word, the first one lowest.
fn word_of(bits: impl Iterator<Item = bool>) -> u64 {
    bits.enumerate().fold(0, |word, (at, bit)| word | u64::from(bit) << at)
}
