//! The series and samples that are not stored although their target is up.

use std::collections::BTreeMap;
use std::fmt::Display;

use model::Labels;
use proto::entry::RecordAnswer;
use series_filter::Relabelling;

use super::merging::advice;

/// The labels of a series in a message are cut to this length.
const MAX_SERIES_CHARS: usize = 200;
/// The reason for series that a shard has refused while another scraper had the target.
const UNKNOWN_REASON: &str = "their shard has refused them before this scraper took the target over";

/// The series of a target that shards have refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RefusedSeries(BTreeMap<u32, Refusal>);

/// The refused series of one part.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Refusal {
    reason: String,
    is_by_tenant_limit: bool,
    /// How many series of the layout were refused. The layout may have series that are no longer on the page.
    in_layout: u32,
    /// How many series of the last page are not stored.
    on_page: u32,
}

/// A row that a shard has stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredRow {
    pub(crate) part: u32,
    pub(crate) samples: u32,
    /// Whether the shard has received the whole layout with the row, and so has decided about all its series again.
    pub(crate) has_whole_layout: bool,
}

impl RefusedSeries {
    /// How many series of the last page are not stored.
    pub fn count(&self) -> u64 {
        self.0.values().map(|refusal| u64::from(refusal.on_page)).sum()
    }

    /// A shard's reason for refusing series of the last page.
    pub fn reason(&self) -> Option<&str> {
        self.reasons_of_cluster().next().or_else(|| Some(&self.on_page().next()?.reason))
    }

    /// The shards' reasons for refusing series of the last page, other than a limit of their tenant.
    pub fn reasons_of_cluster(&self) -> impl Iterator<Item = &str> {
        self.on_page().filter(|refusal| !refusal.is_by_tenant_limit).map(|refusal| refusal.reason.as_str())
    }

    /// Notes the answer to a row. A shard gives its reason only when it tries to add the series, which it does only for some rows.
    pub(crate) fn note(&mut self, row: StoredRow, answer: &RecordAnswer) {
        let last = self.0.remove(&row.part);
        if answer.refused_series == 0 && !answer.lacks_series {
            // The layout keeps refused series that have left the page, and the shard does not refuse them again if they return.
            if let Some(last) = last.filter(|_| !row.has_whole_layout) {
                self.0.insert(row.part, Refusal { on_page: 0, ..last });
            }
            return;
        }
        // This also counts samples that repeat their own timestamp and value, so it is only an upper bound.
        let missing = row.samples.saturating_sub(answer.stored + rejected_count(answer));
        let mut refusal = match last {
            _ if answer.refused_series > 0 => {
                let earlier = if row.has_whole_layout { 0 } else { last.map_or(0, |last| last.in_layout) };
                Refusal {
                    reason: answer.reason.clone(),
                    is_by_tenant_limit: !answer.limit.is_empty() || answer.reason == record::WAITS_FOR_ROOM,
                    in_layout: earlier.saturating_add(answer.refused_series),
                    on_page: 0,
                }
            }
            Some(last) => last,
            None => Refusal {
                reason: UNKNOWN_REASON.to_owned(),
                is_by_tenant_limit: false,
                in_layout: u32::MAX,
                on_page: 0,
            },
        };
        refusal.on_page = refusal.in_layout.min(missing);
        self.0.insert(row.part, refusal);
    }

    fn on_page(&self) -> impl Iterator<Item = &Refusal> {
        self.0.values().filter(|refusal| refusal.on_page > 0)
    }
}

/// Why single samples of a target's last scrape are not stored, each time with one of their series.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RejectedSamples(BTreeMap<Rejecter, String>);

/// Where samples were rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rejecter {
    /// The scraper has dropped samples whose series came earlier on the page.
    Repeated,
    /// The scraper has dropped samples with timestamps far in the future.
    Future,
    /// The shard of this part has rejected samples of its row.
    Part(u32),
    /// Shards have rejected samples of series that have several on the page.
    Separate,
    /// The sums over this target and others are not stored whole.
    SharedSums,
}

impl RejectedSamples {
    /// The first reason.
    pub fn reason(&self) -> Option<&str> {
        self.0.values().next().map(String::as_str)
    }

    /// Notes the samples that the scraper has dropped from a page, by one of their series. `is_relabelled` is about the job.
    pub(crate) fn note_page(
        &mut self,
        repeated: Option<&Labels>,
        in_future: Option<&Labels>,
        is_relabelled: bool,
        of_tenant: Option<&Relabelling>,
    ) {
        let when = if is_relabelled { " after metric_relabel_configs" } else { "" };
        let repeated = repeated.map(|series| match of_tenant {
            Some(it) => {
                let advice = advice(it, series.metric(), &it.dropped_labels);
                format!("the page repeats series after relabelling; to add them up, {advice}. One is {}", shown(series))
            }
            None => format!("the page repeats series{when}, such as {}", shown(series)),
        });
        self.set(Rejecter::Repeated, repeated);
        let in_future =
            in_future.map(|series| format!("timestamps are in the future, such as that of {}", shown(series)));
        self.set(Rejecter::Future, in_future);
    }

    /// Notes the answer of a shard. `oldest` is the series with the oldest sample, which stands in if the shard names none.
    pub(crate) fn note_answer(&mut self, rejecter: Rejecter, answer: &RecordAnswer, oldest: Option<&Labels>) {
        if rejected_count(answer) == 0 {
            return self.set(rejecter, None);
        }
        let kinds = [
            (answer.too_old, "too old"),
            (answer.out_of_order, "out of order"),
            (answer.duplicate_timestamp, "already stored with other values"),
        ];
        let kinds = Vec::from_iter(kinds.into_iter().filter(|(count, _)| *count > 0).map(|(_, kind)| kind));
        let is_oldest_rejected = rejecter != Rejecter::Separate && (answer.too_old > 0 || answer.stored == 0);
        let example = match oldest {
            _ if !answer.rejected_series.is_empty() => format!(", such as that of {}", shown(&answer.rejected_series)),
            Some(series) if is_oldest_rejected => format!(", such as that of {}", shown(series)),
            Some(series) => format!(", possibly that of {}", shown(series)),
            None => String::new(),
        };
        self.set(rejecter, Some(format!("timestamps are {}{example}", kinds.join(" or "))));
    }

    pub(crate) fn set(&mut self, rejecter: Rejecter, reason: Option<String>) {
        match reason {
            Some(reason) => self.0.insert(rejecter, reason),
            None => self.0.remove(&rejecter),
        };
    }
}

/// How many samples a shard has rejected for their timestamps.
pub(crate) fn rejected_count(answer: &RecordAnswer) -> u32 {
    answer.too_old + answer.out_of_order + answer.duplicate_timestamp
}

fn shown(series: &impl Display) -> String {
    let text = series.to_string();
    match text.char_indices().nth(MAX_SERIES_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_shown_for_as_long_as_series_of_the_page_are_missing() {
        let mut refused = RefusedSeries::default();
        let mut note = |samples, has_whole_layout, stored, refused_series, lacks_series| {
            let reason = if refused_series > 0 { "full" } else { "" }.to_owned();
            let answer = RecordAnswer { stored, refused_series, lacks_series, reason, ..RecordAnswer::default() };
            refused.note(StoredRow { part: 0, samples, has_whole_layout }, &answer);
            (refused.count(), refused.reasons_of_cluster().next() == Some("full"))
        };
        assert_eq!(note(100, true, 70, 30, true), (30, true));
        assert_eq!(note(100, false, 70, 0, true), (30, true), "a plain row has no reason");
        assert_eq!(note(110, false, 70, 10, true), (40, true), "a delta counts only its own series");
        assert_eq!(note(110, true, 10, 40, true), (40, true), "repeated samples are not counted as stored");
        assert_eq!(note(5, false, 5, 0, true), (0, false), "the refused series have left the page");
        assert_eq!(note(110, false, 70, 0, true), (40, true), "they are back");
        assert_eq!(note(110, true, 110, 0, false), (0, false));
    }

    #[test]
    fn series_refused_by_a_tenant_limit_are_counted_but_are_no_problem_of_the_cluster() {
        let mut refused = RefusedSeries::default();
        let (limit, reason) = ("max_series".to_owned(), "at the limit".to_owned());
        let answer = RecordAnswer { stored: 7, refused_series: 3, limit, reason, ..RecordAnswer::default() };
        refused.note(StoredRow { part: 0, samples: 10, has_whole_layout: true }, &answer);
        assert_eq!(
            (refused.count(), refused.reason(), refused.reasons_of_cluster().next()),
            (3, Some("at the limit"), None)
        );
    }

    #[test]
    fn the_series_that_a_shard_names_comes_before_a_guess_and_is_cut() {
        let oldest = Labels::from_pairs([("__name__", "oldest")]);
        let reason = |answer: RecordAnswer| {
            let mut rejected = RejectedSamples::default();
            rejected.note_answer(Rejecter::Part(0), &answer, Some(&oldest));
            rejected.reason().map(str::to_owned)
        };
        let late = RecordAnswer { stored: 5, out_of_order: 1, ..RecordAnswer::default() };
        assert_eq!(reason(late.clone()).unwrap(), "timestamps are out of order, possibly that of oldest");
        let named = reason(RecordAnswer { rejected_series: "é".repeat(5000), ..late }).unwrap();
        assert_eq!(named, format!("timestamps are out of order, such as that of {}...", "é".repeat(200)));
        assert_eq!(reason(RecordAnswer::default()), None);
    }
}
