//! Generates pushes in the protobuf format of `io.prometheus.client`.

use crate::pushes::Dice;

pub(super) const CONTENT_TYPES: [&str; 3] = [
    "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited",
    "application/vnd.google.protobuf;encoding=delimited;proto=\"io.prometheus.client.MetricFamily\"",
    "Application/Vnd.Google.Protobuf; Proto=io.prometheus.client.MetricFamily; Encoding=delimited",
];

/// The number of each type, and that of its field in a metric.
const COUNTER: (u64, u64) = (0, 3);
const GAUGE: (u64, u64) = (1, 2);
const SUMMARY: (u64, u64) = (2, 4);
const UNTYPED: (u64, u64) = (3, 5);
const HISTOGRAM: (u64, u64) = (4, 7);

pub(super) fn generate(dice: &mut Dice) -> Vec<u8> {
    let has_both = dice.has("both kinds of buckets");
    let mut body = Vec::new();
    for kind in dice.some(if has_both { &[HISTOGRAM] } else { &[COUNTER, GAUGE, SUMMARY, UNTYPED, HISTOGRAM] }, 1) {
        let mut family = [bytes(1, format!("{}_protobuf_{}", dice.name, kind.0).as_bytes()), whole(3, kind.0)].concat();
        for number in 0..1 + dice.below(2) {
            let value = dice.pick(&[0.0, 1.5, 1e20, f64::INFINITY]);
            let totals = [whole(1, 4), double(2, value)].concat();
            let contents = match kind {
                SUMMARY => [totals, bytes(3, &[double(1, 0.5), double(2, 3.0)].concat())].concat(),
                HISTOGRAM => [totals, buckets(dice, has_both)].concat(),
                _ => double(1, value),
            };
            let label = [bytes(1, b"number"), bytes(2, number.to_string().as_bytes())].concat();
            family.extend(bytes(4, &[bytes(1, &label), bytes(kind.1, &contents)].concat()));
        }
        body.extend([varint(family.len() as u64), family].concat());
    }
    body.truncate(body.len() - dice.odd("protobuf that is cut short", &[1, 5, 20]).unwrap_or(0));
    body
}

/// The classic or the native buckets of four observations, or both.
fn buckets(dice: &mut Dice, has_both: bool) -> Vec<u8> {
    let bounds = &[(1, 0.5), (3, 2.0), (4, f64::INFINITY)][..2 + dice.below(2)];
    let classic: Vec<u8> =
        bounds.iter().flat_map(|(count, bound)| bytes(3, &[whole(1, *count), double(2, *bound)].concat())).collect();
    // Signed numbers are doubled: the schema is 3, and the two buckets have 1 and 2 observations.
    let span = [whole(1, 2 * dice.below(5) as u64), whole(2, 2)].concat();
    let native = [whole(5, 6), double(6, 1e-9), whole(7, 1), bytes(12, &span), whole(13, 2), whole(13, 2)].concat();
    match dice.one_in(2) {
        _ if has_both => [classic, native].concat(),
        true => classic,
        false => native,
    }
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut encoded = Vec::new();
    while number >= 0x80 {
        encoded.push(number as u8 | 0x80);
        number >>= 7;
    }
    encoded.push(number as u8);
    encoded
}

fn whole(field: u64, number: u64) -> Vec<u8> {
    [varint(field << 3), varint(number)].concat()
}

fn double(field: u64, number: f64) -> Vec<u8> {
    [varint(field << 3 | 1), number.to_le_bytes().to_vec()].concat()
}

fn bytes(field: u64, contents: &[u8]) -> Vec<u8> {
    [varint(field << 3 | 2), varint(contents.len() as u64), contents.to_vec()].concat()
}
