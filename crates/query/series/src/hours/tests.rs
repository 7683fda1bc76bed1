use model::{STALE_NAN, Sample, Value};

use super::*;
use crate::Times;

/// Some fields of an aggregate.
type Values = fn(&Hour) -> [f64; 3];

fn raw(samples: impl IntoIterator<Item = (i64, f64, i64)>) -> Series {
    let mut all = Samples::new();
    for (time_ms, value, start_ms) in samples {
        all.push(&Sample { timestamp: Timestamp(time_ms), value: Value::Float(value) }, start_ms);
    }
    Series { labels: Labels::empty(), chunks: vec![Chunk::Samples(Arc::new(all))] }
}

fn hours_of(series: &Series, range: TimeRange) -> Vec<Hour> {
    let mut hours = Vec::new();
    series.read_hours(range, &mut hours, &mut Samples::new()).unwrap();
    hours
}

fn stored(hours: &[Hour], days: TimeRange) -> Series {
    let chunk = |column: HourColumn<'_>| Chunk::Encoded {
        times: Arc::new(Times::new(column.times.to_vec().into())),
        bytes: column.bytes.to_vec().into(),
    };
    Series::of_aggregates(Labels::empty(), HourEncoder::new(0, 3).encode(hours).map(chunk).collect(), [days].into())
}

fn bits(hours: &[Hour]) -> Vec<[u64; 14]> {
    hours.iter().map(Hour::to_bits).collect()
}

#[test]
fn an_hour_includes_its_end_and_midnight_is_by_itself() {
    let times = [1, 1000, HOUR_MS, HOUR_MS + 1, DAY_MS - 1, DAY_MS, DAY_MS + 1];
    let values = [5.0, 2.0, 3.0, STALE_NAN, 1.0, 2.0, 3.0];
    let hours = hours_of(&raw(times.into_iter().zip(values).map(|(time, value)| (time, value, 0))), TimeRange::ALL);
    let found: Vec<_> = hours.iter().map(|hour| (hour.start_ms, hour.count, hour.stale_ms)).collect();
    let expected = [
        (1, 3, None),
        (HOUR_MS + 1, 0, Some(HOUR_MS + 1)),
        (23 * HOUR_MS + 1, 1, None),
        (DAY_MS, 1, None),
        (DAY_MS + 1, 1, None),
    ];
    assert_eq!(found, expected);
    let Hour { sum, min, max, resets, first, last, .. } = hours[0];
    assert_eq!([sum, min, max, resets, first.value, last.value], [10.0, 2.0, 5.0, 5.0, 5.0, 3.0]);
}

#[test]
fn stored_aggregates_equal_those_of_the_raw_samples() {
    for seed in 0..60 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let step_ms = [600_000, 900_001, 5 * HOUR_MS][seed as usize % 3];
        let oddity = [3, 50, 10_000][rng.usize(..3)];
        let mut value = 0.0;
        let mut start_ms = 0;
        let samples = (0..3 * DAY_MS).step_by(step_ms as usize).map(|time_ms| {
            value += f64::from(rng.u8(..seed as u8 % 4 + 1));
            match rng.u32(..oddity) {
                0 => (time_ms, [STALE_NAN, f64::NAN, f64::INFINITY, -0.0, -7.5][rng.usize(..5)], 0),
                1 => {
                    start_ms = time_ms - 5;
                    (time_ms, value, start_ms)
                }
                _ => (time_ms, value, start_ms),
            }
        });
        let raw = raw(samples.collect::<Vec<_>>());
        let all = hours_of(&raw, TimeRange::ALL);
        assert_eq!(bits(&hours_of(&stored(&all, TimeRange::ALL), TimeRange::ALL)), bits(&all), "seed {seed}");

        let of_fields: [(HourFields, Values); 6] = [
            (HourFields::LAST, |it| {
                [it.last.time_ms as f64, it.last.start_ms as f64, it.stale_ms.unwrap_or(-1) as f64]
            }),
            (HourFields::FIRST, |it| [it.first.value, it.first.time_ms as f64, it.first.start_ms as f64]),
            (HourFields::RESETS, |it| [it.first.value, it.resets, it.restarts]),
            (HourFields::MIN, |it| [it.min, it.last.value, it.count.into()]),
            (HourFields::MAX, |it| [it.max, it.last.value, it.count.into()]),
            (HourFields::SUM, |it| [it.sum, it.last.value, it.count.into()]),
        ];
        for (fields, values) in of_fields {
            let mut some = Vec::new();
            stored(&all, TimeRange::ALL)
                .read_hour_fields(TimeRange::ALL, fields, &mut some, &mut Samples::new())
                .unwrap();
            let bits = |hours: &[Hour]| hours.iter().map(|hour| values(hour).map(f64::to_bits)).collect::<Vec<_>>();
            assert_eq!(bits(&some), bits(&all), "seed {seed}, {fields:?}");
        }

        // The second day is read from aggregates, and the others from raw samples.
        let mut both = stored(&all, TimeRange::new(Timestamp(DAY_MS), Timestamp(2 * DAY_MS)));
        both.chunks.extend(raw.chunks.clone());
        let range = TimeRange::inclusive(Timestamp(5 * HOUR_MS + 1), Timestamp(2 * DAY_MS));
        assert_eq!(bits(&hours_of(&both, range)), bits(&hours_of(&raw, range)), "seed {seed}");
    }
}

#[test]
fn a_deletion_removes_the_hours_that_have_one_of_its_times() {
    let all = hours_of(&raw((1..=8).map(|half| (half * HOUR_MS / 2, 1.0, 0))), TimeRange::ALL);
    let mut series = stored(&all, TimeRange::ALL);
    series.delete(&[TimeRange::new(Timestamp(HOUR_MS + 1), Timestamp(5 * HOUR_MS / 2 + 1))], TimeRange::ALL).unwrap();
    let starts: Vec<i64> = hours_of(&series, TimeRange::ALL).iter().map(|hour| hour.start_ms).collect();
    assert_eq!(starts, [1, 3 * HOUR_MS + 1]);
}

/// A counter with a sample every five minutes of three hours, which resets now and then.
fn counter(rows: impl Iterator<Item = i64>) -> Series {
    raw(rows.map(|row| (row * 300_000, (row % 7) as f64, 0)))
}

fn with_raw(mut stored: Series, raw: Series) -> Series {
    stored.chunks.extend(raw.chunks);
    stored
}

#[test]
fn raw_floats_beside_an_aggregate_count_once() {
    let all = hours_of(&counter(0..36), TimeRange::ALL);
    assert_eq!(bits(&all.iter().map(|hour| Hour::from_bits(hour.to_bits())).collect::<Vec<_>>()), bits(&all));
    for (from, to) in (0..36).flat_map(|from| (from..36).map(move |to| (from, to))) {
        let part = stored(&hours_of(&counter(from..to), TimeRange::ALL), TimeRange::ALL);
        for raw in [counter(0..36), counter((0..from).chain(to..36))] {
            assert_eq!(bits(&hours_of(&with_raw(part.clone(), raw), TimeRange::ALL)), bits(&all), "{from}..{to}");
        }
    }
}

#[test]
fn aggregates_are_joined_unless_they_overlap() {
    let hour = |rows| hours_of(&counter(rows), TimeRange::ALL)[0];
    assert_eq!(hour(7..13).joined(hour(1..7)).unwrap().to_bits(), hour(1..13).to_bits());
    assert!(hour(1..8).joined(hour(7..13)).is_none());
    assert_eq!(
        [1..9, 1..4, 5..9, 2..4, 1..10].map(|rows| hour(1..9).includes(&hour(rows))),
        [true, true, true, false, false]
    );
}

#[test]
fn covered_floats_are_known_only_if_the_aggregate_shows_it() {
    let aggregate = stored(&hours_of(&counter(2..9), TimeRange::ALL), TimeRange::ALL);
    let check = |raw| {
        let covered = with_raw(aggregate.clone(), raw).read_covered(&mut Samples::new()).unwrap();
        covered.iter().map(|it| (it.count, it.is_known)).collect::<Vec<_>>()
    };
    assert_eq!(check(counter(0..36)), [(7, true)]);
    assert_eq!(check(counter(8..36)), [(1, true)]);
    assert_eq!(check(counter(9..36)), []);
    assert_eq!(check(counter(2..4)), [(2, false)]);
    assert_eq!(
        check(raw((2..9).map(|row| (row * 300_000, if row == 4 { 4.5 } else { (row % 7) as f64 }, 0)))),
        [(7, false)]
    );
}

#[test]
fn the_edges_of_aggregates_are_read_as_samples() {
    let series = with_raw(stored(&hours_of(&counter(0..14), TimeRange::ALL), TimeRange::ALL), counter(20..21));
    let mut samples = Samples::new();
    assert_eq!(series.read_with_edges(TimeRange::ALL, &mut samples).unwrap(), 10);
    assert_eq!(samples.float_times, [0, 1, 12, 13, 20].map(|row| row * 300_000));
    assert_eq!(samples.floats, [0.0, 1.0, 5.0, 6.0, 6.0]);
}
