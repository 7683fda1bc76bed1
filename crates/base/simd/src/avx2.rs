//! The functions of this crate for AVX2. What is left after the last whole vector goes to their scalar twins.

use std::arch::x86_64::*;

use bytemuck::must_cast as cast;

use crate::{Decimal, LIMIT, ROUND, Scaled, decimal_of, for_each_column, scalar};

#[target_feature(enable = "avx2")]
pub(crate) fn line_feeds(bytes: &[u8], words: &mut Vec<u64>) {
    let (blocks, rest) = bytes.as_chunks::<64>();
    let start = words.len();
    words.resize(start + blocks.len(), 0);
    for (word, block) in words[start..].iter_mut().zip(blocks) {
        let [low, high]: [__m256i; 2] = cast(*block);
        let bits =
            |half| u64::from(_mm256_movemask_epi8(_mm256_cmpeq_epi8(half, _mm256_set1_epi8(b'\n' as i8))) as u32);
        *word = bits(low) | bits(high) << 32;
    }
    scalar::line_feeds(rest, words);
}

#[target_feature(enable = "avx2")]
pub(crate) fn last_decimal(text: &[u8; 16]) -> Decimal {
    let values = _mm_sub_epi8(cast(*text), _mm_set1_epi8(b'0' as i8));
    let are_digits = _mm_cmpeq_epi8(_mm_min_epu8(values, _mm_set1_epi8(9)), values);
    decimal_of(text, !_mm_movemask_epi8(are_digits) as u16, |after_point, count| {
        let positions = _mm_setr_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
        let below = |end: u8| _mm_cmpgt_epi8(_mm_set1_epi8(end as i8), positions);
        // The digits before the point move over it. A negative position selects a zero.
        let sources = _mm_or_si128(_mm_add_epi8(positions, below(after_point)), below(16 - count));
        let twos = _mm_maddubs_epi16(_mm_shuffle_epi8(values, sources), _mm_set1_epi16(1 << 8 | 10));
        let fours = _mm_madd_epi16(twos, _mm_set1_epi32(1 << 16 | 100));
        let eights: [u32; 4] = cast(_mm_madd_epi16(_mm_packus_epi32(fours, fours), _mm_set1_epi32(1 << 16 | 10_000)));
        u64::from(eights[0]) * 100_000_000 + u64::from(eights[1])
    })
}

#[target_feature(enable = "avx2")]
pub(crate) fn changes(values: &[f64], reference: &[f64], words: &mut Vec<u64>) {
    let (blocks, rest) = values.as_chunks::<64>();
    let (references, reference_rest) = reference.as_chunks::<64>();
    for (values, reference) in blocks.iter().zip(references) {
        let mut same = 0;
        for (at, (values, reference)) in values.as_chunks::<4>().0.iter().zip(reference.as_chunks::<4>().0).enumerate()
        {
            let equal = _mm256_cmpeq_epi64(cast(*values), cast(*reference));
            same |= (_mm256_movemask_pd(cast(equal)) as u64) << (4 * at);
        }
        words.push(!same);
    }
    scalar::changes(rest, reference_rest, words);
}

#[target_feature(enable = "avx2")]
pub(crate) fn to_integers(values: &[f64], factor: f64, integers: &mut [i64]) -> Scaled {
    let (values, last_values) = values.as_chunks::<4>();
    let (integers, last_integers) = integers.as_chunks_mut::<4>();
    let factors = _mm256_set1_pd(factor);
    let round = _mm256_set1_pd(ROUND);
    let mut differences = _mm256_setzero_pd();
    let mut fitting = cast([u64::MAX; 4]);
    for (values, integers) in values.iter().zip(integers) {
        let products = _mm256_mul_pd(cast(*values), factors);
        let fit = _mm256_cmp_pd::<_CMP_LT_OQ>(abs(products), _mm256_set1_pd(LIMIT));
        let rounded = _mm256_add_pd(_mm256_and_pd(products, fit), round);
        let quotients = _mm256_div_pd(_mm256_sub_pd(rounded, round), factors);
        fitting = _mm256_and_pd(fitting, fit);
        differences = _mm256_or_pd(differences, _mm256_xor_pd(cast(*values), quotients));
        *integers = cast(_mm256_sub_epi64(cast(rounded), cast(round)));
    }
    let rest = scalar::to_integers(last_values, factor, last_integers);
    Scaled {
        all_fit: rest.all_fit && _mm256_movemask_pd(fitting) == 0b1111,
        all_exact: rest.all_exact && cast::<_, [u64; 4]>(differences) == [0; 4],
    }
}

#[target_feature(enable = "avx2")]
pub(crate) fn to_quotients(integers: &mut [i64], divisor: f64) {
    let (vectors, rest) = integers.as_chunks_mut::<4>();
    let round = _mm256_set1_pd(ROUND);
    for integers in vectors {
        // AVX2 can't convert integers of 64 bits. Small ones are added to the bits of a float, which is subtracted again.
        let raised = _mm256_add_epi64(cast(*integers), _mm256_set1_epi64x(LIMIT as i64));
        if _mm256_testz_si256(raised, _mm256_set1_epi64x(-2 * LIMIT as i64)) == 0 {
            scalar::to_quotients(integers, divisor);
            continue;
        }
        let floats = _mm256_sub_pd(cast(_mm256_add_epi64(cast(*integers), cast(round))), round);
        *integers = cast(if divisor == 1.0 { floats } else { _mm256_div_pd(floats, _mm256_set1_pd(divisor)) });
    }
    scalar::to_quotients(rest, divisor);
}

#[target_feature(enable = "avx2")]
pub(crate) fn compensated_sums(lists: [&[f64]; 4]) -> ([f64; 4], [f64; 4]) {
    let mut sums = _mm256_setzero_pd();
    let mut errors = _mm256_setzero_pd();
    for_each_column(lists, |values| {
        let values = cast(values);
        let totals = _mm256_add_pd(sums, values);
        let sum_is_large = _mm256_cmp_pd::<_CMP_GE_OQ>(abs(sums), abs(values));
        let large = _mm256_blendv_pd(values, sums, sum_is_large);
        let small = _mm256_blendv_pd(sums, values, sum_is_large);
        sums = totals;
        errors = _mm256_add_pd(errors, _mm256_add_pd(_mm256_sub_pd(large, totals), small));
    });
    (cast(sums), cast(errors))
}

#[target_feature(enable = "avx2")]
fn abs(values: __m256d) -> __m256d {
    _mm256_andnot_pd(_mm256_set1_pd(-0.0), values)
}
