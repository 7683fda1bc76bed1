//! The functions of this crate for NEON. What is left after the last whole vector goes to their scalar twins.

use std::arch::aarch64::*;

use bytemuck::must_cast as cast;

use crate::{Decimal, LIMIT, ROUND, Scaled, decimal_of, for_each_column, scalar};

#[target_feature(enable = "neon")]
pub(crate) fn line_feeds(bytes: &[u8], words: &mut Vec<u64>) {
    let (blocks, rest) = bytes.as_chunks::<64>();
    words.reserve(blocks.len() + 1);
    for block in blocks {
        let quarters: [uint8x16_t; 4] = cast(*block);
        words.push(word_of(quarters.map(|quarter| vceqq_u8(quarter, vdupq_n_u8(b'\n')))));
    }
    scalar::line_feeds(rest, words);
}

#[target_feature(enable = "neon")]
pub(crate) fn last_decimal(text: &[u8; 16]) -> Decimal {
    let values = vsubq_u8(cast(*text), vdupq_n_u8(b'0'));
    decimal_of(text, word_of([vcgtq_u8(values, vdupq_n_u8(9)); 4]) as u16, |after_point, count| {
        let positions = cast::<[u8; 16], _>([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);
        let below = |end: u8| vcltq_u8(positions, vdupq_n_u8(end));
        // The digits before the point move over it. A position beyond the vector selects a zero.
        let sources = vorrq_u8(vaddq_u8(positions, below(after_point)), below(16 - count));
        let twos = vpaddlq_u8(vmulq_u8(vqtbl1q_u8(values, sources), cast([[10u8, 1]; 8])));
        let fours = vpaddlq_u16(vmulq_u16(twos, cast([[100u16, 1]; 4])));
        let [high, low]: [u64; 2] = cast(vpaddlq_u32(vmulq_u32(fours, cast([[10_000u32, 1]; 2]))));
        high * 100_000_000 + low
    })
}

#[target_feature(enable = "neon")]
pub(crate) fn changes(values: &[f64], reference: &[f64], words: &mut Vec<u64>) {
    let (blocks, rest) = values.as_chunks::<64>();
    let (references, reference_rest) = reference.as_chunks::<64>();
    for (values, reference) in blocks.iter().zip(references) {
        let mut same = vdupq_n_u64(0);
        for (values, reference) in values.as_chunks::<2>().0.iter().zip(reference.as_chunks::<2>().0).rev() {
            // Each lane collects every second bit.
            same = vsraq_n_u64::<63>(vshlq_n_u64::<2>(same), vceqq_u64(cast(*values), cast(*reference)));
        }
        let [even, odd]: [u64; 2] = cast(same);
        words.push(!(even | odd << 1));
    }
    scalar::changes(rest, reference_rest, words);
}

#[target_feature(enable = "neon")]
pub(crate) fn to_integers(values: &[f64], factor: f64, integers: &mut [i64]) -> Scaled {
    let (values, last_values) = values.as_chunks::<2>();
    let (integers, last_integers) = integers.as_chunks_mut::<2>();
    let factors = vdupq_n_f64(factor);
    let round = vdupq_n_f64(ROUND);
    let mut differences = vdupq_n_u64(0);
    let mut fitting = vdupq_n_u64(u64::MAX);
    for (values, integers) in values.iter().zip(integers) {
        let products = vmulq_f64(cast(*values), factors);
        let fit = vcaltq_f64(products, vdupq_n_f64(LIMIT));
        let rounded = vaddq_f64(cast(vandq_u64(cast(products), fit)), round);
        let quotients = vdivq_f64(vsubq_f64(rounded, round), factors);
        fitting = vandq_u64(fitting, fit);
        differences = vorrq_u64(differences, veorq_u64(cast(*values), cast(quotients)));
        *integers = cast(vsubq_u64(cast(rounded), cast(round)));
    }
    let rest = scalar::to_integers(last_values, factor, last_integers);
    Scaled {
        all_fit: rest.all_fit && cast::<_, [u64; 2]>(fitting) == [u64::MAX; 2],
        all_exact: rest.all_exact && cast::<_, [u64; 2]>(differences) == [0; 2],
    }
}

#[target_feature(enable = "neon")]
pub(crate) fn to_quotients(integers: &mut [i64], divisor: f64) {
    let (vectors, rest) = integers.as_chunks_mut::<2>();
    for integers in vectors {
        let floats = vcvtq_f64_s64(cast(*integers));
        *integers = cast(if divisor == 1.0 { floats } else { vdivq_f64(floats, vdupq_n_f64(divisor)) });
    }
    scalar::to_quotients(rest, divisor);
}

#[target_feature(enable = "neon")]
pub(crate) fn compensated_sums(lists: [&[f64]; 4]) -> ([f64; 4], [f64; 4]) {
    let mut sums = [vdupq_n_f64(0.0); 2];
    let mut errors = [vdupq_n_f64(0.0); 2];
    for_each_column(lists, |values| {
        let halves: [float64x2_t; 2] = cast(values);
        for ((sums, errors), values) in sums.iter_mut().zip(&mut errors).zip(halves) {
            let totals = vaddq_f64(*sums, values);
            let sum_is_large = vcageq_f64(*sums, values);
            let large = vbslq_f64(sum_is_large, *sums, values);
            let small = vbslq_f64(sum_is_large, values, *sums);
            *sums = totals;
            *errors = vaddq_f64(*errors, vaddq_f64(vsubq_f64(large, totals), small));
        }
    });
    (cast(sums), cast(errors))
}

/// A bit for each of 64 bytes, which have all bits set or none.
#[target_feature(enable = "neon")]
fn word_of(masks: [uint8x16_t; 4]) -> u64 {
    let [a, b, c, d] = masks.map(|mask| vandq_u8(mask, cast([[1u8, 2, 4, 8, 16, 32, 64, 128]; 2])));
    let sums = vpaddq_u8(vpaddq_u8(a, b), vpaddq_u8(c, d));
    cast::<_, [u64; 2]>(vpaddq_u8(sums, sums))[0]
}
