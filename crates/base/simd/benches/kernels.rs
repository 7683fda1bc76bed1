//! Each function beside its scalar twin.

use std::hint::black_box;

use divan::Bencher;
use simd::scalar;

const TWINS: [&str; 2] = ["scalar", "vector"];
/// A function is so short that it is called this many times for one measurement.
const CALLS: u32 = 200;

fn main() {
    divan::Divan::from_args().sample_size(CALLS).main();
}

fn choose<T>(twin: &str, scalar: T, vector: T) -> T {
    if twin == "scalar" { scalar } else { vector }
}

fn page() -> Vec<u8> {
    (0..700)
        .flat_map(|line| format!("node_synthetic_{line}_total{{device=\"nvme0n1p1\"}} {}\n", line * 977).into_bytes())
        .collect()
}

fn values(count: u32) -> Vec<f64> {
    (0..count).map(|at| f64::from(at * 977) / 100.0).collect()
}

#[divan::bench(args = TWINS)]
fn line_feeds_of_a_page(bencher: Bencher<'_, '_>, twin: &str) {
    let page = page();
    let find = choose::<fn(&[u8], &mut Vec<u64>)>(twin, scalar::line_feeds, simd::line_feeds);
    bencher.with_inputs(|| Vec::with_capacity(page.len() / 32)).bench_refs(|words| find(black_box(&page), words));
}

#[divan::bench]
fn hash_of_a_page(bencher: Bencher<'_, '_>) {
    let page = page();
    bencher.bench(|| simd::xxhash::xxh3_128_with_seed(black_box(&page), 1));
}

#[divan::bench(args = TWINS)]
fn decimal_of_12_digits(bencher: Bencher<'_, '_>, twin: &str) {
    let parse = choose::<fn(&[u8; 16]) -> simd::Decimal>(twin, scalar::last_decimal, simd::last_decimal);
    bencher.bench(|| parse(black_box(b"\"} 1.23456789012")));
}

#[divan::bench(args = TWINS)]
fn changes_of_512_values(bencher: Bencher<'_, '_>, twin: &str) {
    let values = values(513);
    let find = choose::<fn(&[f64], &[f64], &mut Vec<u64>)>(twin, scalar::changes, simd::changes);
    bencher
        .with_inputs(|| Vec::with_capacity(8))
        .bench_refs(|words| find(black_box(&values[1..]), &values[..512], words));
}

#[divan::bench(args = TWINS)]
fn integers_of_128_values(bencher: Bencher<'_, '_>, twin: &str) {
    let convert = choose::<fn(&[f64], f64, &mut [i64]) -> simd::Scaled>(twin, scalar::to_integers, simd::to_integers);
    let values = values(128);
    let mut integers = [0; 128];
    bencher.bench_local(|| convert(black_box(&values), 100.0, &mut integers));
}

#[divan::bench(args = TWINS)]
fn quotients_of_128_integers(bencher: Bencher<'_, '_>, twin: &str) {
    let convert = choose::<fn(&mut [i64], f64)>(twin, scalar::to_quotients, simd::to_quotients);
    bencher.with_inputs(|| [123_456; 128]).bench_refs(|integers| convert(integers, black_box(100.0)));
}

#[divan::bench(args = TWINS)]
fn sums_of_four_windows_of_20(bencher: Bencher<'_, '_>, twin: &str) {
    type Sums = fn([&[f64]; 4]) -> ([f64; 4], [f64; 4]);
    let values = values(32);
    let sum = choose::<Sums>(twin, scalar::compensated_sums, simd::compensated_sums);
    bencher.bench(|| sum(black_box([0, 4, 8, 12].map(|from| &values[from..from + 20]))));
}
