//! Compares a head with its model.

use std::collections::{BTreeMap, BTreeSet};

use model::{Labels, TimeRange, Timestamp, is_stale};
use series::{Hints, IDENTITY_LABEL, Select, count_series};

use super::{World, with_mark, without_mark};
use crate::model::plain::{Plain, PlainSample, newest_before, read_chunks, read_here, wins};

impl World {
    pub(super) fn all(&self) -> BTreeMap<Labels, Plain> {
        let selected =
            self.head.view().select(&self.tenant, &[], TimeRange::ALL).collect::<Result<Vec<_>, _>>().unwrap();
        assert!(selected.is_sorted_by(|a, b| a.labels < b.labels), "sorted, and no series twice");
        let mut selection = self.head.view().select(&self.tenant, &[], TimeRange::ALL);
        for series in &selected {
            let here = selection.next_batch(1).unwrap().pop().expect("the same series");
            assert_eq!(here.labels, series.labels);
            assert_eq!(read_here(&here), read_chunks(series), "unencoded samples are the same");
        }
        assert!(selection.next_batch(1).unwrap().is_empty());
        self.check_projection(&selected);
        selected.iter().map(|series| (series.labels.clone(), read_chunks(series))).collect()
    }

    /// Checks that a projection has the same series with the same samples, and tells them apart.
    fn check_projection(&self, selected: &[head::Selected]) {
        let select = Select { matchers: [].into(), range: TimeRange::ALL, hints: Hints::default() };
        let names = ["__name__", "instance"];
        let mut projection = self
            .head
            .view()
            .project(
                &self.tenant,
                &select,
                &series::NeededLabels::WithIdentity(names.map(str::to_owned).into()),
                &|| true,
            )
            .unwrap();
        let mut expected: Vec<_> = selected.iter().map(|it| (it.labels.only(&names), read_chunks(it))).collect();
        let mut identities = BTreeSet::new();
        while !projection.is_over() {
            for series in projection.next_batch(2).unwrap() {
                assert!(identities.insert(series.labels.get(IDENTITY_LABEL).unwrap().to_owned()));
                let found = (series.labels.without(&[IDENTITY_LABEL]), read_here(&series));
                expected.swap_remove(expected.iter().position(|it| *it == found).expect("a selected series"));
            }
        }
        assert!(expected.is_empty(), "{expected:?} are missing");

        let without = series::NeededLabels::Without(["instance".to_owned()].into());
        let mut projection = self.head.view().project(&self.tenant, &select, &without, &|| true).unwrap();
        expected.extend(selected.iter().map(|it| (it.labels.without(&["instance"]), read_chunks(it))));
        for series in projection.next_batch(usize::MAX).unwrap() {
            let found = (series.labels.clone(), read_here(&series));
            expected.swap_remove(expected.iter().position(|it| *it == found).expect("a selected series"));
        }
        assert!(expected.is_empty(), "{expected:?} are missing");
    }

    /// Compares the newest sample of each series before a time with the result of `newest_only`.
    fn check_newest(&self, found: &BTreeMap<Labels, Plain>, end: i64) {
        let range = TimeRange::new(Timestamp(i64::MIN), Timestamp(end));
        let selection = self.head.view().select(&self.tenant, &[], range).newest_only();
        let read: BTreeMap<Labels, _> = selection
            .map(Result::unwrap)
            .map(|series| (series.labels.clone(), newest_before(&read_chunks(&series), end)))
            .filter(|(_, newest)| newest.is_some())
            .collect();
        let found = found.iter().map(|(labels, samples)| (labels.clone(), newest_before(samples, end)));
        assert_eq!(read, found.filter(|(_, newest)| newest.is_some()).collect(), "the newest before {end}");

        let is_counted =
            |newest: &Option<(i64, PlainSample)>| newest.is_some_and(|(_, sample)| !is_stale(f64::from_bits(sample.1)));
        let mut counts: BTreeMap<Labels, u64> = BTreeMap::new();
        for (labels, _) in read.iter().filter(|(_, newest)| is_counted(newest)) {
            *counts.entry(labels.only(&["__name__"])).or_default() += 1;
        }
        let select = Select { matchers: [].into(), range, hints: Hints::default() };
        let part = self.head.view().count(&self.tenant, &select, &["__name__".to_owned()], &|| true).unwrap().unwrap();
        assert_eq!(count_series(vec![part]), Vec::from_iter(counts), "the counts before {end}");
    }

    /// Compares the results of label queries with the series that have samples from a time on. They may include a few more.
    fn check_labels(&self, found: &BTreeMap<Labels, Plain>, from: i64) {
        let range = TimeRange::new(Timestamp(from), Timestamp(i64::MAX));
        let view = self.head.view();
        let sets = view.select_labels(&self.tenant, &[], range, &|| true).unwrap();
        assert!(sets.is_sorted_by(|a, b| a < b), "sorted, and none twice");
        let has_values = |samples: &Plain| samples.range(from..).any(|(_, sample)| !is_stale(f64::from_bits(sample.1)));
        for labels in found.iter().filter(|(_, samples)| has_values(samples)).map(|(labels, _)| labels) {
            assert!(sets.binary_search(labels).is_ok(), "{labels} has samples from {from} on");
        }
        let known: BTreeSet<Labels> = self.samples.keys().map(without_mark).chain(self.named.iter().cloned()).collect();
        assert!(sets.iter().all(|labels| known.contains(labels)));

        let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (name, value) in sets.iter().flat_map(Labels::iter) {
            values.entry(name).or_default().insert(value);
        }
        let names = view.label_names(&self.tenant, &[], range, &|| true).unwrap();
        assert!(names.iter().eq(values.keys().copied()), "{names:?} of {values:?} from {from} on");
        for (name, values) in values {
            let found = view.label_values(&self.tenant, name, &[], range, &|| true).unwrap();
            assert!(found.iter().eq(values.iter().copied()), "{name}: {found:?} instead of {values:?}");
        }
    }

    /// Compares all samples of the head and of its cuts with the model.
    pub(crate) fn check(&self) {
        let mut expected: BTreeMap<Labels, Plain> = BTreeMap::new();
        for (labels, samples) in &self.samples {
            let into = expected.entry(without_mark(labels)).or_default();
            for (time, sample) in samples {
                // The row of the target takes precedence over the sample with its own timestamp.
                if into.get(time).is_none_or(|earlier| wins(sample, earlier)) {
                    into.insert(*time, *sample);
                }
            }
        }
        let held_from = self.head.view().held_from().0;
        assert!(
            held_from <= self.may_drop_before,
            "samples before {held_from} were dropped, not only those before {}",
            self.may_drop_before
        );
        for (labels, samples) in &self.samples {
            for time in samples.keys() {
                // A sample that came after the cut of its time is only read after the next cut was shipped.
                let is_needed = self.cut_of.get(&(labels.clone(), *time)).is_some_and(|cut| {
                    *cut > self.shipped && self.cut_ends.get(&(cut - 1)).is_none_or(|earlier| earlier <= time)
                });
                assert!(!is_needed || *time >= held_from, "{labels} at {time} was dropped before its cut was shipped");
            }
        }
        let found = self.all();
        let mut times: Vec<i64> = found.values().flat_map(|samples| samples.keys().copied()).collect();
        times.sort_unstable();
        let view = self.head.view();
        let oldest = view.tenants().filter_map(|tenant| view.oldest_ms(tenant)).min();
        assert!(oldest.unwrap_or(i64::MAX) <= times.first().copied().unwrap_or(i64::MAX), "{oldest:?} is too late");
        for end in times.iter().rev().step_by(7).take(3) {
            self.check_newest(&found, *end);
            self.check_newest(&found, end + 1);
            self.check_labels(&found, *end);
        }
        self.check_labels(&found, i64::MIN);
        for (labels, samples) in &expected {
            let held: Plain = samples.iter().filter(|(time, _)| **time >= held_from).map(|(t, s)| (*t, *s)).collect();
            let read: Plain = found.get(labels).into_iter().flatten().map(|(t, s)| (*t, *s)).collect();
            let read: Plain = read.into_iter().filter(|(time, _)| *time >= held_from).collect();
            assert_eq!(read, held, "{labels}");
        }
        for (labels, samples) in &found {
            for (time, sample) in samples {
                let known = expected.get(labels).and_then(|samples| samples.get(time));
                // Before `held_from`, a sample may be left whose replacement was dropped already; the block still has both.
                let is_beaten = |key: &Labels| self.samples.get(key).and_then(|own| own.get(time)) == Some(sample);
                let was_beaten = || is_beaten(labels) || is_beaten(&with_mark(labels));
                let outlived = *time < held_from && (is_stale(f64::from_bits(sample.1)) || was_beaten());
                assert!(outlived || known == Some(sample), "{labels} at {time}: {sample:?} instead of {known:?}");
            }
        }
        for ((labels, time), bits) in self.in_cuts.values().flatten() {
            let known = expected.get(labels).and_then(|samples| samples.get(time));
            let marker = is_stale(f64::from_bits(*bits));
            let is_two = self.samples.get(&with_mark(labels)).is_some_and(|samples| samples.contains_key(time))
                || (self.limits.out_of_order_ms > 0 && labels.metric() == "pushed");
            assert!(marker || is_two || known.map(|(_, bits, _)| *bits) == Some(*bits), "a cut has {labels} at {time}");
        }
    }
}
