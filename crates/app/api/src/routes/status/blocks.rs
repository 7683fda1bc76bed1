//! `/status/blocks`: the blocks of a tenant over time, an extension of Prometheus' API.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;

use crate::answer::success;
use crate::app::App;
use crate::backend::{BlockSize, Scope};
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::route::Route;

const HOUR_MS: i64 = 3_600_000;
/// The lengths of periods. The first is taken with which there are fewer than [`PERIODS`], or else the last.
const LENGTHS_MS: [i64; 4] = [2 * HOUR_MS, 24 * HOUR_MS, 7 * 24 * HOUR_MS, 28 * 24 * HOUR_MS];
const PERIODS: i64 = 200;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/blocks", "Sum up the blocks in the bucket.")
            .get(over_time)
            .returns_json("Blocks, bytes and samples by period of time."),
    ]
}

pub(crate) async fn over_time(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let mut blocks = Vec::new();
    let keep = |found: Vec<BlockSize>| {
        blocks.extend_from_slice(&found);
        size_of_val(&*found)
    };
    caller.ask_each(&app, Scope::Cluster, |tenant| app.backend.blocks(tenant), keep).await?;
    Ok(success(periods(&blocks)))
}

/// The blocks whose last sample is in a period.
#[derive(Debug, Default)]
struct Period {
    start_ms: i64,
    end_ms: i64,
    blocks: u64,
    bytes: u64,
    samples: u64,
}

fn periods(blocks: &[BlockSize]) -> Vec<Period> {
    let times = blocks.iter().map(|block| block.last_ms);
    let span_ms = times.clone().max().unwrap_or(0).saturating_sub(times.min().unwrap_or(0));
    let [.., longest] = LENGTHS_MS;
    // Shorter periods would show gaps between the files of consecutive days.
    let file_ms = blocks.iter().map(|block| block.length_ms).max().unwrap_or(0);
    let length =
        LENGTHS_MS.into_iter().find(|length| span_ms / length < PERIODS && *length >= file_ms).unwrap_or(longest);
    let mut periods = BTreeMap::new();
    for block in blocks {
        let start_ms = block.last_ms.div_euclid(length).saturating_mul(length);
        let period = periods.entry(start_ms).or_insert(Period {
            start_ms,
            end_ms: start_ms.saturating_add(length),
            ..Period::default()
        });
        period.blocks += 1;
        period.bytes += block.bytes;
        period.samples += block.samples;
    }
    periods.into_values().collect()
}

impl ToJson for Period {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("startMs", self.start_ms);
            json.member("endMs", self.end_ms);
            json.member("blocks", self.blocks);
            json.member("bytes", self.bytes);
            json.member("samples", self.samples);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_grow_with_the_time_that_blocks_cover() {
        let check = |hours: &[i64], expected: &[(i64, i64, u64)]| {
            let blocks: Vec<_> = hours
                .iter()
                .map(|hour| BlockSize { last_ms: hour * HOUR_MS, length_ms: 0, bytes: 5, samples: 1 })
                .collect();
            let found = periods(&blocks)
                .into_iter()
                .map(|period| (period.start_ms / HOUR_MS, period.end_ms / HOUR_MS, period.bytes));
            assert_eq!(found.collect::<Vec<_>>(), expected);
        };
        check(&[], &[]);
        check(&[7, 0, 1], &[(0, 2, 10), (6, 8, 5)]);
        check(&[7, 0, 500], &[(0, 24, 10), (480, 504, 5)]);
    }
}
