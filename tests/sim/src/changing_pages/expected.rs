//! A plain model of what scrapes store, which treats each series by itself.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};

use super::drops::{Drops, Stored};
use super::page::{Line, NUMBER};

/// Values by series and time. `None` is a staleness marker.
pub(super) type Samples = BTreeMap<String, BTreeMap<i64, Option<f64>>>;

/// The times of the scrapes in an answer, by the numbers of their pages.
pub(super) fn scrapes_in(read: &Samples) -> BTreeMap<usize, i64> {
    let samples = read.get(NUMBER).into_iter().flatten();
    samples.filter_map(|(time, number)| Some(((*number)? as usize, *time))).collect()
}

/// Checks that each value of an answer was on a page, with its time.
pub(super) fn check_served(pages: &[Vec<Line>], read: &Samples) -> anyhow::Result<()> {
    let scrapes = scrapes_in(read);
    let mut served = BTreeSet::new();
    for (number, page) in pages.iter().enumerate() {
        let scrape_ms = scrapes.get(&number).copied();
        served.extend(page.iter().map(|line| (line.time_ms.or(scrape_ms), line.value.to_bits(), &line.series)));
    }
    for (series, samples) in read {
        for (time, value) in samples.iter().filter_map(|(time, value)| Some((*time, (*value)?))) {
            ensure!(
                served.contains(&(Some(time), value.to_bits(), series)),
                "{series} has {value} at {time}, which was on no page"
            );
        }
    }
    Ok(())
}

/// Checks that an answer has exactly the samples and the staleness markers of its scrapes. Returns how many are out of order.
pub(super) fn check_complete(
    pages: &[Vec<Line>],
    tracks_staleness: bool,
    read: &Samples,
    drops: &Drops,
) -> anyhow::Result<u64> {
    let mut model = Model { read, drops, stored: Samples::new(), newest: BTreeMap::new(), out_of_order: 0 };
    model.scrape_all(pages, tracks_staleness);
    let surplus = only_in(read, &model.stored);
    let missing = only_in(&model.stored, read);
    if !surplus.is_empty() || !missing.is_empty() {
        bail!("missing: {}; unexpected: {}", summary(&missing), summary(&surplus));
    }
    Ok(model.out_of_order)
}

/// What the scrapes of an answer must have stored.
struct Model<'a> {
    read: &'a Samples,
    drops: &'a Drops,
    stored: Samples,
    /// The sample that the shard takes for the newest one of each series.
    newest: BTreeMap<&'a str, Stored>,
    out_of_order: u64,
}

impl<'a> Model<'a> {
    /// A series that is on the page is alive, even if its sample is refused. Prometheus writes a staleness marker then.
    fn scrape_all(&mut self, pages: &'a [Vec<Line>], tracks_staleness: bool) {
        let mut alive = BTreeSet::<&str>::new();
        for (number, scrape_ms) in scrapes_in(self.read) {
            let before = std::mem::take(&mut alive);
            for line in &pages[number] {
                let time_ms = line.time_ms.unwrap_or(scrape_ms);
                self.append(&line.series, Stored { time_ms, scrape_ms, missing_since_ms: None }, Some(line.value));
                if tracks_staleness || line.time_ms.is_none() {
                    alive.insert(&line.series);
                }
            }
            for series in before.difference(&alive) {
                self.append(series, Stored { time_ms: scrape_ms, scrape_ms, missing_since_ms: None }, None);
            }
            let on_page: BTreeSet<&str> = pages[number].iter().map(|line| line.series.as_str()).collect();
            for (_, newest) in self.newest.iter_mut().filter(|(series, _)| !on_page.contains(*series)) {
                newest.missing_since_ms.get_or_insert(scrape_ms);
            }
        }
    }

    /// A sample or a marker must be stored if it is the newest of its series. It may also be stored if the shard has dropped the
    /// newer ones before it arrived.
    fn append(&mut self, series: &'a str, sample: Stored, value: Option<f64>) {
        let Stored { time_ms, scrape_ms, .. } = sample;
        let samples = self.stored.entry(series.to_owned()).or_default();
        if samples.last_key_value().is_some_and(|(last_ms, _)| *last_ms >= time_ms) {
            let newest = self.newest[series];
            let looks_newest = newest.time_ms < time_ms || self.drops.has_dropped(newest, scrape_ms);
            let is_read = self.read.get(series).and_then(|read| read.get(&time_ms)) == Some(&value);
            if !looks_newest || !is_read || samples.contains_key(&time_ms) {
                return;
            }
            self.out_of_order += 1;
        }
        samples.insert(time_ms, value);
        self.newest.insert(series, sample);
    }
}

/// Describes the samples that `other` lacks, in the order of their times.
fn only_in(one: &Samples, other: &Samples) -> Vec<String> {
    let mut found = Vec::new();
    for (series, samples) in one {
        for (time, value) in samples {
            if other.get(series).and_then(|samples| samples.get(time)) != Some(value) {
                let value = value.map_or("stale".to_owned(), |value| value.to_string());
                found.push(format!("{time} {series} {value}"));
            }
        }
    }
    found.sort();
    found
}

fn summary(samples: &[String]) -> String {
    match samples {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        [first, .., last] => format!("{} samples from {first} to {last}", samples.len()),
    }
}

#[cfg(test)]
mod tests {
    use model::ShardId;
    use proto::entry::entry::Entry as Command;
    use proto::entry::record::Record as Body;
    use proto::entry::{Batch, EarlyDrop, Record, Scrape, Shipped};

    use super::*;

    fn scraped(timestamp_ms: i64) -> (ShardId, Command) {
        let record = Some(Body::Scrape(Scrape { timestamp_ms, ..Scrape::default() }));
        let records = vec![Record { ring: "ring".to_owned(), record, ..Record::default() }];
        (ShardId(1), Command::Batch(Batch { records, ..Batch::default() }))
    }

    fn dropped(shard: u32, drop_before_ms: i64) -> (ShardId, Command) {
        (ShardId(shard), Command::Shipped(Shipped { drop_before_ms, ..Shipped::default() }))
    }

    fn dropped_early(before_ms: i64) -> (ShardId, Command) {
        let early = Some(EarlyDrop { before_ms, ..EarlyDrop::default() });
        (ShardId(1), Command::Shipped(Shipped { early, ..Shipped::default() }))
    }

    /// Whether an answer may have the samples of 80 ms and 90 ms of one series.
    ///
    /// The pages are scraped at 100 ms, 200 ms and so on. `times_ms` has the timestamp of the series on each page, or `None` for a
    /// page that lacks the series.
    fn allows_both_samples(times_ms: &[Option<i64>], commands: &[(ShardId, Command)]) -> bool {
        let page = |(number, time_ms): (i32, &Option<i64>)| {
            let timed = time_ms.map(|_| Line { series: "timed".to_owned(), value: 7.0, time_ms: *time_ms });
            [Line { series: NUMBER.to_owned(), value: number.into(), time_ms: None }].into_iter().chain(timed).collect()
        };
        let pages: Vec<Vec<Line>> = (0..).zip(times_ms).map(page).collect();
        let numbers = (1..).zip(&pages).map(|(tick, page)| (100 * tick, Some(page[0].value))).collect();
        let timed = [(80, Some(7.0)), (90, Some(7.0))].into();
        let read = [(NUMBER.to_owned(), numbers), ("timed".to_owned(), timed)].into();
        check_complete(&pages, false, &read, &Drops::of_ring("ring", commands)).is_ok()
    }

    /// Whether an answer may have the sample of 80 ms, which was scraped directly after the sample of 90 ms.
    fn allows_out_of_order(commands: &[(ShardId, Command)]) -> bool {
        allows_both_samples(&[Some(90), Some(80)], commands)
    }

    #[test]
    fn only_the_drop_of_the_newer_sample_excuses_one_that_is_out_of_order() {
        assert!(allows_out_of_order(&[scraped(100), dropped(1, 91), scraped(200)]));
        assert!(!allows_out_of_order(&[scraped(100), dropped(1, 90), scraped(200)]), "the newer one is kept");
        assert!(!allows_out_of_order(&[scraped(100), dropped(2, 91), scraped(200)]), "another shard drops");
        assert!(!allows_out_of_order(&[dropped(1, 91), scraped(100), scraped(200)]), "both arrive after the drop");
        assert!(!allows_out_of_order(&[scraped(100), scraped(200), dropped(1, 91)]), "both arrive before the drop");
    }

    #[test]
    fn an_early_drop_excuses_only_a_series_that_had_left_its_page() {
        let (returning, staying) = ([Some(90), None, Some(80)], [Some(90), Some(90), Some(80)]);
        let dropping = [scraped(100), scraped(200), dropped_early(91), scraped(300)];
        assert!(allows_both_samples(&returning, &dropping));
        assert!(!allows_both_samples(&staying, &dropping), "the series is on every page");

        let allows = |commands: [_; 4]| allows_both_samples(&returning, &commands);
        assert!(!allows([scraped(100), dropped_early(91), scraped(200), scraped(300)]), "the series leaves later");
        assert!(!allows([scraped(100), scraped(200), scraped(300), dropped_early(91)]), "the series returns earlier");
        assert!(!allows([scraped(100), scraped(200), dropped_early(90), scraped(300)]), "the newer sample is kept");
    }
}
