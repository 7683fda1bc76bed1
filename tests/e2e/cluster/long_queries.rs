//! Queries over several days: slices, and the results cache.

use std::net::{Ipv4Addr, SocketAddr};

use serde_json::Value;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get_with, post_with};
use crate::running::Running;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// Samples leave the shards within seconds.
const FLAGS: [&str; 3] = ["--web.enable-influx-receiver", "--block.duration=4s", "--storage.local-retention=0s"];

/// A tenant's samples of five whole days that ended before now, and queries over them.
struct Days {
    tenant: &'static str,
    start: i64,
}

impl Days {
    fn of(tenant: &'static str) -> Self {
        Self { tenant, start: (stdx::Clock::system().wall_ms() / 1000 / DAY - 5) * DAY }
    }

    /// Writes a series with the same value in some hours.
    fn write(&self, port: u16, name: &str, hours: std::ops::Range<i64>, value: u32) {
        let lines: String =
            hours.map(|hour| format!("disk,name={name} used={value} {}\n", self.start + hour * HOUR)).collect();
        let answer = post_with(port, "/api/v2/write?precision=s", &[("X-Scope-OrgID", self.tenant)], lines.as_bytes());
        assert_eq!(answer, Some((204, String::new())));
    }

    /// The data in the response to a query over all hours, with or without slices.
    fn ask(&self, port: u16, query: &str, slices: &str) -> Value {
        let (start, end) = (self.start, self.start + 5 * DAY - HOUR);
        let path = format!("/api/v1/query_range?query={query}&start={start}&end={end}&step={HOUR}&stats=true");
        let headers = [("X-Scope-OrgID", self.tenant), ("X-Read-Consistency", "strong"), ("X-Query-Slices", slices)];
        let (status, body) = get_with(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), &path, &headers).unwrap();
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<Value>(&body).unwrap()["data"].take()
    }

    /// Checks that a query has the same result in slices as without. Returns the sum of its values, and its work.
    fn compare(&self, port: u16, query: &str) -> (u64, Value) {
        let (mut sliced, whole) = (self.ask(port, query, "on"), self.ask(port, query, "off"));
        assert_eq!(sliced["result"], whole["result"]);
        let values =
            sliced["result"].as_array().unwrap().iter().flat_map(|series| series["values"].as_array().unwrap());
        (values.map(|point| point[1].as_str().unwrap().parse::<u64>().unwrap()).sum(), sliced["stats"]["work"].take())
    }

    /// Repeats a query, which must always have this sum, until all its slices are cached.
    fn wait_until_cached(&self, port: u16, query: &str, sum: u64) -> Value {
        wait_until("all slices are cached", TIMEOUT, || {
            let (found, work) = self.compare(port, query);
            assert_eq!(found, sum, "{work}");
            (work["slices"] == 5 && work["cachedSlices"] == 5).then_some(work)
        })
    }
}

#[test]
fn cached_results_show_late_samples_at_once() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    // Without a cache of open blocks, each tenant's queries close the blocks of the other one.
    let more = ["--config.file=prometheus.yml", "--query.cache-bytes=0", "--compaction.wait-for-shards=0s"];
    let (_server, port) = Running::single(folder.path(), &[&FLAGS[..], &more].concat());
    let (days, other) = (Days::of("team-a"), Days::of("team-b"));
    days.write(port, "first", 0..120, 1);
    other.write(port, "first", 0..120, 2);
    assert_eq!(days.wait_until_cached(port, "sum(disk_used)", 120)["bucketRequests"], 0);
    other.wait_until_cached(port, "sum(disk_used)", 240);

    let (_, work) = days.compare(port, "disk_used");
    assert!(work["cachedSlices"] == 0 && work["bucketRequests"] != 0 && work["bucketBytes"] != 0, "{work}");

    // The sample is in a shard at first, then in the shard and in the bucket, and then only there.
    days.write(port, "late", 60..61, 1000);
    days.wait_until_cached(port, "sum(disk_used)", 1120);
    // This query was not repeated meanwhile, so only the fingerprints tell that two of its days have changed.
    let (sum, work) = days.compare(port, "disk_used");
    assert_eq!((sum, &work["cachedSlices"]), (1120, &3.into()));
    assert_eq!(other.compare(port, "sum(disk_used)").1["cachedSlices"], 5);
}
