//! Scrapes are charged about what they allocate. This is the only test of its program, because it counts all allocations.

use exposition::Format;
use peak_alloc::PeakAlloc;
use scraper::bench::Pipeline;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Just more lines than fit into a hash table of 2¹⁶ places, which is the worst case.
const LINES: usize = 57_400;
/// Encoding the layout of one part takes up to this much for a moment, however large the page is. It is not charged.
const PART_BYTES: usize = 3 << 20;

type Line = fn(usize) -> String;

const KINDS: [(&str, Format, Line); 7] = [
    ("short", Format::Text, |at| format!("a{{b=\"{at}\"}} 1\n")),
    ("ordinary", Format::Text, |at| {
        let user = simd::xxhash::xxh3_128(&at.to_le_bytes());
        format!("requests_total{{handler=\"/api/v1/orders\",method=\"GET\",status=\"200\",user=\"{user:x}\"}} {at}\n")
    }),
    ("repeated", Format::Text, |at| format!("a {at}\n")),
    ("timestamps", Format::Text, |at| format!("a{{b=\"{at}\"}} 1 {at}\n")),
    ("several", Format::Text, |at| format!("a{{b=\"{}\"}} 1 {at}\n", at / 2)),
    ("families", Format::Text, |at| {
        format!("# HELP a_{at} The requests of user {at}.\n# TYPE a_{at} gauge\na_{at} 1\n")
    }),
    ("exemplars", Format::OpenMetrics, |at| format!("a_total{{b=\"{at}\"}} 1 # {{trace_id=\"{at:032}\"}} 1\n")),
];

#[test]
fn charges_are_close_to_allocations() {
    let mut failures = Vec::new();
    for (kind, format, line) in KINDS {
        let end = if format == Format::OpenMetrics { "# EOF\n" } else { "" };
        // The target is split by the second page.
        let pages = [32_000, LINES].map(|lines| (0..lines).map(line).collect::<String>() + end);
        let before = ALLOCATOR.current_usage();
        let mut pipeline = Pipeline::new();
        pipeline.set_format(format);
        pipeline.records(pages[0].as_bytes());
        let kept_before = pipeline.kept_bytes();
        ALLOCATOR.reset_peak_usage();
        pipeline.records(pages[1].as_bytes());
        let peak = ALLOCATOR.peak_usage() - before;
        let charged = pipeline.charged_bytes() as usize + kept_before;
        let charged_as_kept = pipeline.kept_bytes();
        let kept = ALLOCATOR.current_usage() - before;
        let sizes = [peak, charged, kept, charged_as_kept].map(|bytes| bytes / LINES);
        println!("{kind}: peak, its charge, kept, its charge: {sizes:?} bytes for each line");
        let is_peak_close = peak <= charged + PART_BYTES && charged <= 2 * peak;
        let is_kept_close = kept <= charged_as_kept * 5 / 4 + 4096 && charged_as_kept <= 2 * kept;
        if !is_peak_close || !is_kept_close {
            failures.push(kind);
        }
    }
    assert!(failures.is_empty(), "{failures:?}");
}
