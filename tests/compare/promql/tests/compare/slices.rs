//! Random queries have the same results in slices as without. `ROUNDS=1000` runs more of them.

use std::time::Duration;

use compare_promql::{Data, Dice, Mode, Ours, Outcome, compare, random_query};
use engine::QueryTimes;

const QUERIES_PER_ROUND: usize = 50;

#[test]
fn random_queries_have_the_same_results_in_slices() {
    let rounds: u64 = std::env::var("ROUNDS").map_or(40, |rounds| rounds.parse().unwrap());
    let mut whole = Ours::new().unwrap();
    let mut sliced = Ours::new().unwrap();
    let mut differences = Vec::new();
    for seed in 0..rounds {
        let mut dice = Dice::from_seed(seed);
        let data = Data::random(&mut dice).to_string();
        whole.load(&data).unwrap();
        sliced.load(&data).unwrap();
        sliced.use_slices(Duration::from_secs([10, 45, 60, 300][dice.index(4)]));
        for _ in 0..QUERIES_PER_ROUND {
            let query = random_query(&mut dice);
            let start = dice.within(-4..20) * 30_000;
            let step = [15_000, 30_000, 47_123, 60_000, 400_000][dice.index(5)];
            let times = QueryTimes::Range { start, end: start + dice.within(600_000..1_800_000), step };
            let lookback_ms = [17_000, 60_000, 300_000][dice.index(3)];
            let mode = Mode { lookback_ms, delayed_name_removal: dice.one_in(3), type_and_unit_labels: dice.one_in(5) };
            let expected = whole.ask(&query, times, mode);
            let got = sliced.ask(&query, times, mode);
            if let Some(difference) = compare(&query, &expected, &got) {
                differences.push(format!("seed {seed}, {times:?}, {mode:?}: {query}\n{difference}"));
            } else if let (Outcome::Answered { infos: expected, .. }, Outcome::Answered { infos, .. }) = (expected, got)
            {
                // The comparison above ignores the counts in these texts.
                assert_eq!(infos, expected, "seed {seed}: {query}");
            }
        }
    }
    let asked = rounds as usize * QUERIES_PER_ROUND;
    println!("{} of {asked} queries were evaluated in slices", sliced.sliced());
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
    assert!(sliced.sliced() > asked / 4);
}
