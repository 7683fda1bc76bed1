//! Finds and sorts the hits of a search.

use series::Texts;
use stdx::CpuPool;

use super::request::{Order, SearchRequest};

/// The number of strings scored at a time: a few milliseconds, after which cancellation is checked.
const SCORED_AT_ONCE: usize = 1024;

/// The hits in response order.
pub(super) struct Hits {
    pub(super) hits: Vec<Hit>,
    /// Whether the hits are truncated.
    pub(super) has_more: bool,
    /// The warnings of storage.
    pub(super) warnings: Vec<String>,
}

/// A hit with its score from 0 to 1.
pub(super) struct Hit {
    pub(super) text: String,
    pub(super) score: f64,
}

impl Hits {
    pub(super) fn is_empty(&self) -> bool {
        self.hits.is_empty()
    }
}

/// Finds the hits among sorted strings.
pub(super) async fn find_hits(pool: &CpuPool, texts: &Texts, request: &SearchRequest) -> Hits {
    let mut texts: Vec<String> = texts.iter().map(str::to_owned).collect();
    if request.order.is_backwards() {
        texts.reverse();
    }
    // The best hit may be the last string.
    let may_stop = request.order != Order::Score;
    let mut rest = texts.into_iter();
    let mut hits = Vec::new();
    while rest.len() > 0 && !(may_stop && hits.len() > request.limit) {
        let some: Vec<_> = rest.by_ref().take(SCORED_AT_ONCE).collect();
        let Some(filter) = request.filter.clone() else {
            hits.extend(some.into_iter().map(|text| Hit { text, score: 1.0 }));
            continue;
        };
        let score = move |text: String| filter.score(&text).map(|score| Hit { text, score });
        hits.append(&mut pool.run(move || some.into_iter().filter_map(score).collect()).await);
    }
    if request.order == Order::Score {
        // The sort is stable, so ties stay in ascending order.
        hits.sort_by(|a, b| b.score.total_cmp(&a.score));
    }
    let has_more = hits.len() > request.limit;
    hits.truncate(request.limit);
    Hits { hits, has_more, warnings: Vec::new() }
}
