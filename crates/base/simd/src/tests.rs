//! Compares the functions for this processor with their scalar twins.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

fn decimal() -> impl Strategy<Value = f64> {
    any::<i32>().prop_map(|digits| f64::from(digits) / 100.0)
}

fn float() -> impl Strategy<Value = f64> {
    let edges =
        [0.0, -0.0, 0.5, -1.5, LIMIT, -LIMIT, LIMIT - 0.5, f64::MAX, f64::INFINITY, f64::NEG_INFINITY, f64::NAN];
    prop_oneof![decimal(), any::<u64>().prop_map(f64::from_bits), prop::sample::select(edges.to_vec())]
}

/// Decimals, of which a few or none are other floats.
fn floats(most: usize) -> impl Strategy<Value = Vec<f64>> {
    vec(prop_oneof![30 => decimal(), 1 => float()], 0..most)
}

fn power() -> impl Strategy<Value = f64> {
    prop::sample::select(vec![1.0, 100.0, 1e9, 1e17])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn line_feeds_are_the_same(
        bytes in vec(prop_oneof![Just(b'\n'), any::<u8>()], 0..200),
    ) {
        let mut found = vec![7];
        let mut expected = vec![7];
        line_feeds(&bytes, &mut found);
        scalar::line_feeds(&bytes, &mut expected);
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn decimals_are_the_same(
        text in prop::array::uniform16(prop_oneof![24 => b'0'..=b'9', 2 => Just(b'.'), 1 => b'/'..=b':', 1 => any::<u8>()]),
    ) {
        prop_assert_eq!(last_decimal(&text), scalar::last_decimal(&text));
    }

    #[test]
    fn changes_are_the_same(pairs in vec((float(), prop::option::of(float())), 0..200)) {
        let (values, reference): (Vec<_>, Vec<_>) = pairs.iter().map(|(one, other)| (*one, other.unwrap_or(*one))).unzip();
        let mut found = vec![7];
        let mut expected = vec![7];
        changes(&values, &reference, &mut found);
        scalar::changes(&values, &reference, &mut expected);
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn integers_are_the_same(values in floats(40), factor in power()) {
        let mut found = vec![7; values.len()];
        let mut expected = vec![7; values.len()];
        prop_assert_eq!(to_integers(&values, factor, &mut found), scalar::to_integers(&values, factor, &mut expected));
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn quotients_are_the_same(
        integers in vec(prop_oneof![
            12 => -1i64 << 51..1 << 51,
            1 => any::<i64>(),
            3 => (-2i64..=2, -2i64..=2).prop_map(|(limits, more)| limits * LIMIT as i64 + more),
        ], 0..40),
        divisor in power(),
    ) {
        let mut found = integers.clone();
        let mut expected = integers;
        to_quotients(&mut found, divisor);
        scalar::to_quotients(&mut expected, divisor);
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn sums_are_the_same(lists in prop::array::uniform4(floats(30))) {
        let bits = |(sums, errors): ([f64; 4], [f64; 4])| -> Vec<_> {
            let all = sums.into_iter().zip(errors);
            all.map(|(sum, error)| ((!sum.is_nan()).then_some(sum.to_bits()), sum.is_finite().then_some(error.to_bits()))).collect()
        };
        let lists = lists.each_ref().map(Vec::as_slice);
        prop_assert_eq!(bits(compensated_sums(lists)), bits(scalar::compensated_sums(lists)));
    }
}

#[test]
fn a_decimal_ends_at_its_second_point() {
    assert_eq!(last_decimal(b"version=1.20.305"), Decimal { digits: 20_305, decimals: Some(3), length: 6 });
    assert_eq!(
        last_decimal(b"9999999999999999"),
        Decimal { digits: 9_999_999_999_999_999, decimals: None, length: 16 }
    );
}
