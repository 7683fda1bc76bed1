//! Query statistics as JSON.

use engine::Statistics;
use model::Timestamp;
use series::{Source, Trace, Work};

use crate::json::Json;
use crate::time::rfc3339;

/// The level of detail of query statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shown {
    Nothing,
    Totals,
    /// Also the number of samples per step.
    WithSteps,
}

/// Writes the member `stats`, if statistics are requested. Its member `work` is an extension of Prometheus' API.
pub(crate) fn write_statistics(json: &mut Json, statistics: &Statistics, work: Work, shown: Shown) {
    if shown == Shown::Nothing {
        return;
    }
    let timings = statistics.timings;
    json.key("stats").object(|json| {
        json.key("timings").object(|json| {
            json.member("evalTotalTime", timings.eval_total.as_secs_f64());
            json.member("resultSortTime", timings.result_sort.as_secs_f64());
            json.member("queryPreparationTime", timings.query_preparation.as_secs_f64());
            json.member("innerEvalTime", timings.inner_eval.as_secs_f64());
            json.member("execQueueTime", timings.exec_queue.as_secs_f64());
            json.member("execTotalTime", timings.exec_total.as_secs_f64());
        });
        json.key("samples").object(|json| {
            write_steps(json, "totalQueryableSamplesPerStep", &statistics.queryable_samples_by_step, shown);
            json.member("totalQueryableSamples", statistics.queryable_samples);
            write_steps(json, "samplesReadPerStep", &statistics.samples_read_by_step, shown);
            json.member("samplesRead", statistics.samples_read);
            json.member("seriesTouched", statistics.series_touched);
            json.member("peakSamples", statistics.peak_samples);
        });
        json.key("work").object(|json| {
            json.member("slices", work.slices);
            json.member("cachedSlices", work.cached_slices);
            json.member("sharedSlices", work.shared_slices);
            json.member("keyRanges", work.key_ranges);
            json.member("sharedKeyRanges", work.shared_key_ranges);
            json.member("bucketRequests", work.bucket_requests);
            json.member("bucketBytes", work.bucket_bytes);
        });
    });
}

/// Writes the member `reads`, if they were measured: an extension of Prometheus' API.
pub(crate) fn write_reads(json: &mut Json, trace: &Trace) {
    if !trace.is_timed() {
        return;
    }
    json.key("reads").open_array();
    for (source, reads) in trace.reads() {
        let (kind, name) = match source {
            Source::Shard(shard) => ("shard", shard.to_string()),
            Source::PushDown(shard) => ("pushDown", shard.to_string()),
            Source::BlockIndexes => ("blockIndexes", String::new()),
            Source::Blocks(hour_ms) => ("blocks", rfc3339(Timestamp(hour_ms))),
            Source::Remote(name) => ("remote", name),
        };
        json.object(|json| {
            json.member("kind", kind);
            json.member("name", &name);
            json.member("seconds", reads.waited.as_secs_f64());
            json.member("series", reads.series);
        });
    }
    json.close_array();
}

fn write_steps(json: &mut Json, key: &'static str, steps: &[(i64, u64)], shown: Shown) {
    if shown != Shown::WithSteps || steps.is_empty() {
        return;
    }
    json.key(key).open_array();
    for (time, count) in steps {
        json.open_array();
        json.short_time(Timestamp(*time));
        json.integer(*count);
        json.close_array();
    }
    json.close_array();
}
