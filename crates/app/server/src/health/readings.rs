//! The metrics of this process, as checks read them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use stdx::Instant;

/// For how long an increase of a counter is a problem: longer than the usual interval of rules.
const RECENT: Duration = Duration::from_secs(90);
/// The labels in a problem are cut to this length.
const MAX_LABEL_CHARS: usize = 200;
/// A problem names this many series, and counts the others.
const MAX_NAMED_SERIES: usize = 3;

/// The last page of metrics.
#[derive(Default)]
pub(super) struct Readings {
    /// By name without the prefix, with labels.
    series: BTreeMap<String, Reading>,
}

#[derive(Clone, Copy, Default)]
struct Reading {
    value: f64,
    /// Since the page before.
    increase: f64,
    /// When it last rose, if that was recently.
    rose: Option<Instant>,
    /// On how many pages it has risen since it last rested for a while.
    rises: u32,
    /// On how many pages in a row it has been above 0.
    pages_above_zero: u32,
}

impl Readings {
    pub(super) fn update(&mut self, page: &str, now: Instant) {
        let lines = page.lines().filter_map(|line| {
            line.strip_prefix("ringwood_").or(line.starts_with("process_").then_some(line))?.rsplit_once(' ')
        });
        let series = lines.filter(|(series, _)| !series.contains("_bucket{")).filter_map(|(series, value)| {
            let value: f64 = value.parse().ok()?;
            let before = self.series.get(series).copied().unwrap_or_default();
            let rose = if value > before.value { Some(now) } else { before.rose.filter(|at| now < *at + RECENT) };
            let rises = rose.map_or(0, |_| before.rises.saturating_add(u32::from(value > before.value)));
            let pages_above_zero = if value > 0.0 { before.pages_above_zero.saturating_add(1) } else { 0 };
            Some((series.to_owned(), Reading { value, increase: value - before.value, rose, rises, pages_above_zero }))
        });
        self.series = series.collect();
    }

    /// For increases that may be old.
    pub(super) fn forget_increases(&mut self) {
        self.series.values_mut().for_each(|it| *it = Reading { value: it.value, ..Reading::default() });
    }

    /// The highest value of a metric. Without one it is NaN, which fails every comparison.
    pub(super) fn value(&self, name: &str) -> f64 {
        self.of(name).map(|(_, it)| it.value).fold(f64::NAN, f64::max)
    }

    /// On how many pages in a row a gauge has been above 0.
    pub(super) fn pages_above_zero(&self, name: &str) -> u32 {
        self.of(name).map(|(_, it)| it.pages_above_zero).max().unwrap_or(0)
    }

    /// How much of a limit is used, in percent. A limit of 0 is none.
    pub(super) fn percent(&self, used: &str, limit: &str) -> f64 {
        if self.value(limit) > 0.0 { 100.0 * self.value(used) / self.value(limit) } else { 0.0 }
    }

    /// The mean of what a histogram has observed since the page before.
    pub(super) fn mean(&self, name: &str) -> f64 {
        self.increase(&format!("{name}_sum")) / self.increase(&format!("{name}_count"))
    }

    /// By how much all series of a counter have risen since the page before.
    pub(super) fn increase(&self, name: &str) -> f64 {
        self.of(name).map(|(_, it)| it.increase).sum()
    }

    /// The labels of the series of a counter that have risen recently on at least this many pages.
    pub(super) fn rising<'a>(&'a self, name: &'a str, least: u32) -> impl Iterator<Item = &'a str> {
        self.of(name).filter(move |(_, it)| it.rises >= least).map(|(labels, _)| labels)
    }

    /// The labels of the series of a counter that have risen recently, the latest first.
    pub(super) fn risen(&self, name: &str) -> Option<String> {
        let mut risen: Vec<_> = self.of(name).filter_map(|(labels, it)| Some((Reverse(it.rose?), labels))).collect();
        risen.sort_unstable();
        let cut = |labels: &str| labels.chars().take(MAX_LABEL_CHARS).collect::<String>();
        let named = Vec::from_iter(risen.iter().take(MAX_NAMED_SERIES).map(|(_, labels)| cut(labels))).join(", ");
        match risen.len() {
            0 => None,
            1..=MAX_NAMED_SERIES => Some(named),
            count => Some(format!("{named} and {} more", count - MAX_NAMED_SERIES)),
        }
    }

    /// The labels of the series of a counter that have risen by at least this much since the page before.
    pub(super) fn risen_by<'a>(&'a self, name: &'a str, least: f64) -> Vec<&'a str> {
        self.of(name).filter(|(_, it)| it.increase >= least).map(|(labels, _)| labels).collect()
    }

    fn of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = (&'a str, &'a Reading)> {
        let alike =
            self.series.range(name.to_owned()..).map_while(move |(series, it)| Some((series.strip_prefix(name)?, it)));
        alike.filter(|(labels, _)| labels.is_empty() || labels.starts_with('{'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_increase_counts_for_a_while() {
        let start = stdx::Clock::system().now();
        let mut readings = Readings::default();
        let page = "ringwood_a{x=\"1 2\"} 3\nringwood_a{x=\"y\"} 0\nringwood_a_limit 4\n";
        readings.update(page, start);
        readings.update(page, start + RECENT / 2);
        assert_eq!(readings.risen("a").unwrap(), "{x=\"1 2\"}");
        assert_eq!(readings.percent("a", "a_limit"), 75.0);
        readings.update(page, start + RECENT);
        assert_eq!(readings.risen("a"), None);
    }

    #[test]
    fn the_latest_series_are_named_and_the_others_counted() {
        let start = stdx::Clock::system().now();
        let mut readings = Readings::default();
        let lines = ["a", "b", "c", "d", "e"].map(|it| format!("ringwood_a{{x=\"{it}\"}} 1\n"));
        readings.update(&lines[..4].concat(), start);
        readings.update(&lines.concat(), start + RECENT / 2);
        assert_eq!(readings.risen("a").unwrap(), r#"{x="e"}, {x="a"}, {x="b"} and 2 more"#);
    }
}
