//! What a request pays for its spans while tracing is off.

use divan::black_box;
use telemetry::{Span, trace_parent};

fn main() {
    divan::main();
}

/// A span with an attribute, around a call to another process.
#[divan::bench]
fn span() {
    let span = Span::child(black_box("read shards")).with("shard", black_box(1));
    drop(black_box(span.run(std::future::ready(trace_parent()))));
}
