//! Our server as a cluster that answers from runs, in slices, over several queriers.

use std::path::Path;

use anyhow::{anyhow, bail};
use serde_json::Value;

use crate::http::ask;
use crate::{Request, corpus};

/// The number of queriers beside the process of all roles.
pub(crate) const OTHER_QUERIERS: usize = 2;

/// How long after the newest sample its block ends. The cut is ten minutes later, and so after the last version is scraped.
const BLOCK_END_SECONDS: i64 = 240;

/// The flags of each process: the samples up to `end` leave the shards and are merged within minutes, and the ranges of the corpus have
/// slices.
pub(crate) fn flags(grpc_port: u16, bucket: &Path, end: i64) -> Vec<String> {
    // Scraped samples may be half a block old, so blocks can't be short. Instead their length is chosen so that one ends soon.
    let mut block_seconds = 2 * 3600;
    while (end + BLOCK_END_SECONDS) % block_seconds > 10 {
        block_seconds += 1;
    }
    let fixed = [
        "--cluster.bootstrap-expect=1",
        "--shards=4",
        "--replication-factor=1",
        "--storage.local-retention=0s",
        "--compaction.wait-for-shards=5s",
        "--query.slice-duration=80s",
    ];
    let grpc = ["cluster.peers", "grpc.listen-address"].map(|flag| format!("--{flag}=127.0.0.1:{grpc_port}"));
    fixed
        .map(str::to_owned)
        .into_iter()
        .chain(grpc)
        .chain([format!("--block.duration={block_seconds}s"), format!("--bucket.url=file://{}", bucket.display())])
        .collect()
}

/// Checks that the range of the corpus up to `end` is read only from runs, and by several queriers.
///
/// # Errors
/// What is missing.
pub(crate) fn readiness(port: u16, end: i64) -> anyhow::Result<()> {
    let data = |request: Request| {
        let answer = ask(port, &request);
        serde_json::from_slice::<Value>(&answer.body)
            .map(|mut json| json["data"].take())
            .map_err(|_| anyhow!(answer.text()))
    };
    // Only slices that ask no shard are cached. So the samples are shipped before the status is read.
    let work = data(corpus::range_request("count(node_load1)", end, &[("stats", "true")]))?["stats"]["work"].take();
    if work["sharedSlices"].as_u64().unwrap_or(0) == 0 || work["cachedSlices"] != work["slices"] {
        bail!("the slices of a query are not all cached, or none is shared: {work}");
    }
    let compaction = data(Request::new("GET", "/api/v1/status/cluster"))?["compaction"].take();
    if compaction["blocks"] != 0 || compaction["runs"].as_u64().unwrap_or(0) == 0 {
        bail!("not all blocks are merged: {compaction}");
    }
    Ok(())
}

/// The number of slices whose results a querier has received from others.
pub(crate) fn shared_slices(port: u16) -> u64 {
    let page = ask(port, &Request::new("GET", "/metrics")).text();
    let value = page.lines().find_map(|line| line.strip_prefix("ringwood_frontend_shared_slices_total "));
    value.and_then(|value| value.parse().ok()).unwrap_or(0)
}
