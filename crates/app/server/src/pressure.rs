//! Gives up work before the process runs out of memory: first caches, then the largest queries and growing scrapes, then new series.

use std::sync::Arc;
use std::time::Duration;

use ingester::{Ingester, Resource};
use stdx::{ByteSize, Machine, event};
use telemetry::{Counter, Gauge};

use crate::flags::ServerFlags;
use crate::process::Process;
use crate::sizes::{LARGE_WORK_PERCENT, Sizes};

const INTERVAL: Duration = Duration::from_millis(200);
/// How often the limit of the control group is read. It can be resized while the process runs.
const RESIZE_INTERVAL: Duration = Duration::from_secs(3);
/// The intervals are this many times longer while the process has most of its memory free: the fixed sizes are safe then.
const WITH_ROOM: u32 = 5;
/// The same at an edge site, which has nothing to give up, and would otherwise sleep.
const AT_EDGE: u32 = 30;
/// From this percentage of the memory on, caches are emptied, ...
const CACHES_PERCENT: u64 = 75;
/// ... queries get nothing beyond this one, ...
const QUERIES_PERCENT: u64 = LARGE_WORK_PERCENT;
/// ... and from this one on, new series are refused until the use is below the one before.
const SERIES_PERCENT: u64 = 90;
/// Queries always get this fraction of the memory, so that rules and small dashboards go on.
const LEAST_FOR_QUERIES: u64 = 32;

/// Measures the process until it stops.
pub(crate) fn watch(process: &Process, ingester: Option<Arc<Ingester>>) {
    let mut sizes = process.sizes;
    let flags = process.flags.clone();
    let gauge = |name, help| -> Gauge { process.registry.register(name, help, Gauge::default()) };
    let limit = gauge("memory_limit_bytes", "Memory that the process may use.");
    limit.set(sizes.memory.bytes().cast_signed());
    let used = gauge("memory_used_bytes", "Resident memory of the process that the kernel can't drop.");
    let of_queries = gauge("memory_queries_bytes", "Memory that is charged to the queries of the process.");
    let of_scrapes = gauge("memory_scrapes_bytes", "Memory that is charged to scraped pages and their series.");
    let help = "Requests for memory that were refused to a query, because the process had too little.";
    let refusals: Counter = process.registry.register("memory_refusals", help, Counter::default());
    let pool = process.query_memory.clone();
    let scrape_memory = process.scrape_memory.clone();
    let clock = process.clock.clone();
    process.tasks.spawn_until_stopped("memory-pressure", async move {
        let machine = Machine::default();
        let mut resized_at = clock.now();
        let mut factor = 1;
        loop {
            if clock.now() >= resized_at + factor * RESIZE_INTERVAL {
                resized_at = clock.now();
                sizes = resized(sizes, &flags, ingester.as_deref());
                limit.set(sizes.memory.bytes().cast_signed());
                scrape_memory.set_limits(sizes.scrape_limits());
            }
            // The file can't be opened while the process has no free file descriptor.
            let used_bytes = machine.anonymous_bytes().unwrap_or(used.get().cast_unsigned());
            used.set(used_bytes.cast_signed());
            of_queries.set(pool.used().cast_signed());
            of_scrapes.set(scrape_memory.used().cast_signed());
            refusals.inc_by(pool.take_refusals());
            if used_bytes > percent(sizes.memory, CACHES_PERCENT) {
                pool.clear_caches().await;
            }
            pool.set_limit(room_for_queries(sizes, used_bytes, pool.used()));
            if let Some(ingester) = &ingester {
                admit_series(ingester, sizes.memory, used_bytes);
            }
            factor = match flags.cluster.gateway {
                Some(_) => AT_EDGE,
                None if used_bytes < percent(sizes.memory, 25) => WITH_ROOM,
                None => 1,
            };
            clock.sleep_about(factor * INTERVAL).await;
        }
    });
}

/// Follows a change of the memory. Caches and buffers keep their sizes.
fn resized(sizes: Sizes, flags: &ServerFlags, ingester: Option<&Ingester>) -> Sizes {
    let new = Sizes::of(flags);
    // Without a free file descriptor, the limits can't be read.
    if new.memory == sizes.memory || Machine::default().anonymous_bytes().is_none() {
        return sizes;
    }
    tracing::info!(name: event::LIMIT, from = %sizes.memory.rounded(), to = %new.memory.rounded(), "the memory of the process was resized");
    if let Some(ingester) = ingester.filter(|_| new.heads != sizes.heads) {
        ingester.set_memory_limit(new.heads.bytes());
    }
    new
}

/// The size of the pool of queries, of which `charged_bytes` are in use.
fn room_for_queries(sizes: Sizes, used_bytes: u64, charged_bytes: u64) -> u64 {
    let others_bytes = used_bytes.saturating_sub(charged_bytes);
    let room_bytes = percent(sizes.memory, QUERIES_PERCENT).saturating_sub(others_bytes);
    room_bytes.max(sizes.memory.bytes() / LEAST_FOR_QUERIES).min(sizes.all_queries.bytes())
}

fn admit_series(ingester: &Ingester, memory: ByteSize, used_bytes: u64) {
    if used_bytes > percent(memory, SERIES_PERCENT) {
        let why = format!(
            "the node uses over {SERIES_PERCENT} % of its {} of memory: give it more (Helm: ingester.resources.limits.memory), or \
             add ingesters",
            memory.rounded()
        );
        ingester.refuse_new_series(Resource::Memory, Some(why));
    } else if used_bytes < percent(memory, QUERIES_PERCENT) {
        ingester.refuse_new_series(Resource::Memory, None);
    }
}

fn percent(memory: ByteSize, percent: u64) -> u64 {
    memory.bytes() / 100 * percent
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn queries_get_what_the_rest_of_the_process_leaves() {
        let sizes = Sizes::of(&ServerFlags::parse_from(["ringwood", "--role=querier", "--memory.limit=3200B"]));
        let rooms =
            [(500, 0), (2000, 0), (2500, 500), (3100, 0)].map(|(used, charged)| room_for_queries(sizes, used, charged));
        assert_eq!(rooms, [1280, 720, 720, 100]);
    }
}
