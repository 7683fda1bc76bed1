//! The cluster's time.

/// Clocks with at most this difference agree.
const AGREEMENT_MS: i64 = 5_000;

/// The cluster's time. `clocks` are the recent readings of some of the `ingesters`; `going_on` is the last known time, advanced
/// by the time since then. Tolerates wrong clocks on fewer than half of all ingesters, including that of this node. `None`
/// while there are too few readings.
pub(crate) fn agreed(mut clocks: Vec<i64>, ingesters: usize, going_on: Option<i64>) -> Option<i64> {
    clocks.sort_unstable();
    let ingesters = ingesters.max(clocks.len());
    let wrong = ingesters.saturating_sub(1) / 2;
    if clocks.len() <= wrong {
        return going_on;
    }
    // A time outside `low..=high` would require more wrong clocks than are tolerated.
    let last = clocks.len() - 1;
    let middle = clocks.len() / 2;
    let low = clocks[(last - wrong).min(last / 2)];
    let high = clocks[wrong.max(middle)];
    match going_on {
        Some(time) => Some(time.clamp(low, high)),
        None => (high - low <= AGREEMENT_MS || clocks.len() == ingesters).then_some(low),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_wrong_clock_of_three_has_no_effect() {
        for wrong in [-3_600_000, 3_600_000] {
            let middle = if wrong > 0 { 1_040 } else { 1_000 };
            assert_eq!(agreed(vec![1_000, 1_040, wrong], 3, Some(1_020)), Some(middle));
            assert_eq!(agreed(vec![1_000, 1_040, wrong], 3, None), Some(middle));
            assert_eq!(agreed(vec![wrong], 3, None), None, "it may be the wrong one");
            assert_eq!(agreed(vec![wrong, 1_000], 3, None), None, "either may be the wrong one");
            assert_eq!(agreed(vec![wrong, 1_000], 3, Some(1_020)), Some(if wrong > 0 { 1_020 } else { 1_000 }));
            assert_eq!(agreed(vec![wrong], 3, Some(1_020)), Some(1_020));
        }
    }

    #[test]
    fn two_that_agree_are_enough_of_three() {
        assert_eq!(agreed(vec![1_000, 1_040], 3, None), Some(1_000));
        assert_eq!(agreed(vec![1_000, 1_040], 5, None), None);
    }

    #[test]
    fn the_known_time_advances_between_two_middle_clocks() {
        assert_eq!(agreed(vec![0, 100_000], 2, Some(50_000)), Some(50_000));
        assert_eq!(agreed(vec![0, 100_000], 2, None), Some(0), "all clocks are known");
        assert_eq!(agreed(vec![0, 10, 20, 100_000], 4, Some(15)), Some(15));
        assert_eq!(agreed(vec![0, 10, 20, 100_000], 4, Some(70)), Some(20));
    }

    #[test]
    fn a_single_clock_is_the_clusters_time() {
        assert_eq!(agreed(vec![7], 1, None), Some(7));
        assert_eq!(agreed(vec![7], 0, Some(3)), Some(7));
        assert_eq!(agreed(vec![], 0, None), None);
    }
}
