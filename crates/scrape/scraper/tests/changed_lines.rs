//! The cost of a change follows the lines that changed. This is the only test of its program, because it counts all allocations.

use std::alloc::System;

use prost::Message;
use scraper::bench::Pipeline;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const LINES: usize = 50_000;

/// A page on which `changed` lines depend on the generation.
fn page(changed: usize, generation: usize) -> String {
    let line = |at: usize| {
        let generation = if at.is_multiple_of(LINES / changed) { generation } else { 0 };
        format!("kube_pod_info{{namespace=\"team-{}\",pod=\"pod-{at}-{generation}\"}} {}\n", at % 10, at * at % 9973)
    };
    (0..LINES).map(line).collect()
}

#[test]
fn bytes_and_allocations_grow_with_the_changed_lines() {
    for changed in [10, 200] {
        let mut pipeline = Pipeline::new();
        for generation in 0..4 {
            pipeline.records(page(changed, generation).as_bytes());
        }
        let next = page(changed, 4);
        let region = Region::new(ALLOCATOR);
        let records = pipeline.records(next.as_bytes());
        let allocations = region.change().allocations;
        let bytes: usize = records.iter().map(Message::encoded_len).sum();
        let costs = format!("{changed} lines: {} records, {bytes} bytes, {allocations} allocations", records.len());
        // An unchanged value takes a bit.
        assert!(bytes <= LINES / 8 + 200 * records.len() + 60 * changed, "{costs}");
        assert!(allocations <= 100 * records.len() + 15 * changed, "{costs}");
        assert!(records.len() <= LINES / 1000, "{costs}");
    }
}
