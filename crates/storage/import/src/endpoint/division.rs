//! Divides a request that exceeds a limit of its server.
//!
//! The halves of a part have a matcher and its negation, or adjacent time ranges. So each sample is in exactly one of them, whatever
//! the server has listed: its lists only help to find halves of about the same size.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use model::{METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use simd::xxhash::xxh3_64_with_seed;

/// A time range is not divided below this length, in ms. A server returns whole chunks anyway.
const SHORTEST_MS: u64 = 60_000;
/// The labels by which series are divided in turn if the server lists none, and how often at most.
const USUAL_LABELS: [&str; 4] = [METRIC_NAME, "instance", METRIC_NAME, "job"];
const MOST_GUESSES: usize = 32;

/// The samples that one request asks for.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) selector: Vec<Matcher>,
    pub(super) range: TimeRange,
    /// How often its series were divided without a list.
    guesses: usize,
}

/// What a request has too much of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    Series,
    /// Samples, chunks, bytes or time.
    Size,
}

/// How a part is divided.
pub(super) enum Division {
    Time,
    /// By a matcher and its negation, which follow from the listed values of their label.
    Listed([Matcher; 2]),
    /// The same without a list.
    Guessed([Matcher; 2]),
}

/// Lists the labels of a part, and perhaps others. `None` if the server does not.
pub(super) trait Listing {
    fn names(&self, part: &Part) -> Option<Vec<String>>;
    fn values(&self, name: &str, part: &Part) -> Option<Vec<String>>;
}

impl Part {
    pub(super) fn new(selector: Vec<Matcher>, range: TimeRange) -> Self {
        Self { selector, range, guesses: 0 }
    }

    pub(super) fn length_ms(&self) -> u64 {
        self.range.end().as_ms().abs_diff(self.range.start().as_ms())
    }

    /// How to divide it; `None` if nothing is left to try.
    pub(super) fn division(&self, limit: Limit, listing: &dyn Listing) -> Option<Division> {
        let by_time = || (self.length_ms() >= 2 * SHORTEST_MS).then_some(Division::Time);
        let by_series =
            || self.by_list(listing).map(Division::Listed).or_else(|| self.by_guess().map(Division::Guessed));
        match limit {
            Limit::Series => by_series().or_else(by_time),
            Limit::Size => by_time().or_else(by_series),
        }
    }

    pub(super) fn halves(&self, division: &Division) -> [Self; 2] {
        let with = |matcher: &Matcher, guesses| {
            let selector = self.selector.iter().chain([matcher]).cloned().collect();
            Self { selector, range: self.range, guesses }
        };
        match division {
            Division::Time => {
                let middle = Timestamp(self.range.start().as_ms().midpoint(self.range.end().as_ms()));
                let ranges = [TimeRange::new(self.range.start(), middle), TimeRange::new(middle, self.range.end())];
                ranges.map(|range| Self { range, ..self.clone() })
            }
            Division::Listed(matchers) => matchers.each_ref().map(|matcher| with(matcher, self.guesses)),
            Division::Guessed(matchers) => matchers.each_ref().map(|matcher| with(matcher, self.guesses + 1)),
        }
    }

    /// Divides by the metric name, or else by the first label that has several values.
    fn by_list(&self, listing: &dyn Listing) -> Option<[Matcher; 2]> {
        let by_label = |name: &str| {
            let own = || self.selector.iter().filter(|matcher| matcher.name() == name);
            let mut values: BTreeSet<String> = listing.values(name, self)?.into_iter().collect();
            values.retain(|value| own().all(|matcher| matcher.matches(value)));
            opposites(name, &lower_half(&values)?)
        };
        by_label(METRIC_NAME)
            .or_else(|| listing.names(self)?.iter().filter(|name| *name != METRIC_NAME).find_map(|name| by_label(name)))
    }

    /// Divides by one bit of a hash that an expression can compute: whether a value has an even number of some characters.
    fn by_guess(&self) -> Option<[Matcher; 2]> {
        if self.guesses == MOST_GUESSES {
            return None;
        }
        let all = ('0'..='9').chain('a'..='z');
        let counted: String = all.filter(|it| xxh3_64_with_seed(&[*it as u8], self.guesses as u64) & 1 == 0).collect();
        let even = format!("[^{counted}]*(?:[{counted}][^{counted}]*[{counted}][^{counted}]*)*");
        opposites(USUAL_LABELS[self.guesses % USUAL_LABELS.len()], &even)
    }
}

fn opposites(name: &str, expression: &str) -> Option<[Matcher; 2]> {
    let matcher = |op| Matcher::new(op, name, expression).ok();
    Some([matcher(MatchOp::Regex)?, matcher(MatchOp::NotRegex)?])
}

/// A short expression that matches some of the lowest values, but not all; `None` if there are fewer than two.
fn lower_half(values: &BTreeSet<String>) -> Option<String> {
    let first = values.first()?;
    let last = values.last().filter(|last| *last != first)?;
    let common: usize = first.chars().zip(last.chars()).take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum();
    let prefix = regex_syntax::escape(&first[..common]);
    let next: Vec<char> = values.iter().filter_map(|value| value[common..].chars().next()).collect();
    if next.len() < values.len() {
        return Some(prefix);
    }
    let middle = next[next.len() / 2];
    let lower: BTreeSet<char> = next.iter().copied().filter(|it| *it < middle || *it == next[0]).collect();
    Some(format!("{prefix}[{}](?s:.*)", regex_syntax::escape(&String::from_iter(lower))))
}
