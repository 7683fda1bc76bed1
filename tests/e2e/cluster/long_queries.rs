//! Queries over several days: slices, the results cache, queriers that share slices and key ranges, and past cardinality.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use processes::free_ports;
use prost::Message;
use serde_json::Value;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_with, post_with};
use crate::rings::certificate;
use crate::running::Running;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// Samples leave the shards within seconds.
pub(crate) const FLAGS: [&str; 3] =
    ["--web.enable-influx-receiver", "--block.duration=4s", "--storage.local-retention=0s"];

/// A tenant's samples of five whole days that ended before now, and queries over them.
pub(crate) struct Days {
    tenant: &'static str,
    start: i64,
}

impl Days {
    pub(crate) fn of(tenant: &'static str) -> Self {
        Self { tenant, start: (stdx::Clock::system().wall_ms() / 1000 / DAY - 5) * DAY }
    }

    /// Writes a series with the same value in some hours.
    pub(crate) fn write(&self, port: u16, name: &str, hours: std::ops::Range<i64>, value: u32) {
        let lines: String =
            hours.map(|hour| format!("disk,name={name} used={value} {}\n", self.start + hour * HOUR)).collect();
        let answer = post_with(port, "/api/v2/write?precision=s", &[("X-Scope-OrgID", self.tenant)], lines.as_bytes());
        assert_eq!(answer, Some((204, String::new())));
    }

    /// The response to a remote read of all hours.
    fn read_remotely(&self, port: u16) -> (u16, String) {
        let matcher = prompb::LabelMatcher { name: "__name__".into(), value: "disk_used".into(), ..Default::default() };
        let query = prompb::Query {
            start_ms: self.start * 1000,
            end_ms: (self.start + 5 * DAY) * 1000,
            matchers: vec![matcher],
            ..Default::default()
        };
        let request = prompb::ReadRequest { queries: vec![query], ..Default::default() };
        let body = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).unwrap();
        post_with(port, "/api/v1/read", &[("X-Scope-OrgID", self.tenant)], &body).unwrap()
    }

    /// The data in the response to a query over all hours, with or without slices.
    fn ask(&self, port: u16, query: &str, slices: &str) -> Value {
        let start = self.start;
        let end = self.start + 5 * DAY - HOUR;
        let path = format!("/api/v1/query_range?query={query}&start={start}&end={end}&step={HOUR}&stats=true");
        self.get(port, &path, ("X-Query-Slices", slices))
    }

    /// The data in the response to a request with one more header.
    fn get(&self, port: u16, path: &str, header: (&str, &str)) -> Value {
        let headers = [("X-Scope-OrgID", self.tenant), ("X-Read-Consistency", "strong"), header];
        let (status, body) = get_with(SocketAddr::from((Ipv4Addr::LOCALHOST, port)), path, &headers).unwrap();
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<Value>(&body).unwrap()["data"].take()
    }

    /// Checks that an instant query for the sum of all samples of some series has this result, with key ranges and without. Returns
    /// its work.
    fn check_sum(&self, port: u16, matchers: &str, sum: u64) -> Value {
        let time = self.start + 5 * DAY;
        let path = format!("/api/v1/query?query=sum(sum_over_time(disk_used{matchers}[6d]))&time={time}&stats=true");
        let [mut divided, whole] = ["on", "off"].map(|value| self.get(port, &path, ("X-Query-Push-Down", value)));
        assert_eq!(divided["result"][0]["value"][1], sum.to_string());
        assert_eq!((&divided["result"], &divided["stats"]["samples"]), (&whole["result"], &whole["stats"]["samples"]));
        assert_eq!(whole["stats"]["work"]["keyRanges"], 0);
        divided["stats"]["work"].take()
    }

    /// Checks that a query has the same result in slices as without. Returns the sum of its values, and its work.
    pub(crate) fn compare(&self, port: u16, query: &str) -> (u64, Value) {
        let mut sliced = self.ask(port, query, "on");
        let whole = self.ask(port, query, "off");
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
            (work["slices"] != 0 && work["cachedSlices"] == work["slices"]).then_some(work)
        })
    }
}

#[test]
fn cached_results_show_late_samples_at_once() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    // Without a cache of open blocks, each tenant's queries close the blocks of the other one.
    let more = [
        "--config.file=prometheus.yml",
        "--query.cache-bytes=0",
        "--compaction.wait-for-shards=0s",
        "--tenants.file=tenants.yml",
    ];
    std::fs::write(folder.path().join("tenants.yml"), "").unwrap();
    let (_server, port) = Running::single(folder.path(), &[&FLAGS[..], &more].concat());
    let days = Days::of("team-a");
    let other = Days::of("team-b");
    days.write(port, "first", 0..120, 1);
    other.write(port, "first", 0..120, 2);
    // The first query after a merge reads the new manifest.
    wait_until("a cached query does not read the bucket", TIMEOUT, || {
        (days.wait_until_cached(port, "sum(disk_used)", 120)["bucketRequests"] == 0).then_some(())
    });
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

    std::fs::write(folder.path().join("tenants.yml"), "overrides: {team-a: {max_bucket_bytes_per_query: 100}}")
        .unwrap();
    let (status, why) = wait_until("the limit applies", TIMEOUT, || {
        let path = "/api/v1/query?query=count_over_time(disk_used[100d])";
        get_with((Ipv4Addr::LOCALHOST, port).into(), path, &[("X-Scope-OrgID", days.tenant)]).filter(|it| it.0 != 200)
    });
    assert!(status == 422 && why.contains("more than 100 bytes from the bucket"), "{why}");
    let values = "/api/v1/label/__name__/values?match[]=disk_used";
    let (status, why) =
        get_with((Ipv4Addr::LOCALHOST, port).into(), values, &[("X-Scope-OrgID", days.tenant)]).unwrap();
    assert!(status == 422 && why.contains("max_bucket_bytes_per_query"), "{status} {why}");
    let (status, why) = days.read_remotely(port);
    assert!(status == 422 && why.contains("max_bucket_bytes_per_query"), "{status} {why}");
    assert_eq!(other.compare(port, "disk_used").0, 240);
}

/// An ingester with the first two of five ports, and three queriers with the others.
pub(crate) fn start_cluster(folder: &Path, ports: &[u16], of_queriers: &[&str]) -> (Running, [Running; 3]) {
    std::fs::write(folder.join("prometheus.yml"), "").unwrap();
    let start = |name: &str, port: u16, certified: &[&str], more: &[&str]| {
        let mut flags = certificate(folder, name, certified);
        flags.extend([
            format!("--cluster.peers=127.0.0.1:{}", ports[0]),
            format!("--web.listen-address=127.0.0.1:{port}"),
            format!("--bucket.url=file://{}", folder.join("bucket").display()),
            format!("--scrape.name={name}"),
        ]);
        let common = ["--cluster.tls=required", "--config.file=../prometheus.yml", "--query.slice-duration=6h"];
        flags.extend(more.iter().chain(&common).map(|flag| (*flag).to_owned()));
        std::fs::create_dir(folder.join(name)).unwrap();
        let running = Running::ringwood(&folder.join(name), &flags);
        wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
        running
    };
    std::fs::create_dir(folder.join("bucket")).unwrap();
    let grpc = format!("--grpc.listen-address=127.0.0.1:{}", ports[0]);
    let alone =
        ["--role=ingester,receiver", "--cluster.bootstrap-expect=1", "--shards=2", "--replication-factor=1", &grpc];
    let ingester = start("ingester", ports[1], &["ingester"], &[&FLAGS[..], &alone].concat());
    let queriers = [("a", ports[2]), ("b", ports[3]), ("c", ports[4])];
    let flags = [&["--role=querier"], of_queriers].concat();
    (ingester, queriers.map(|(name, port)| start(name, port, &["querier"], &flags)))
}

/// A counter of the frontend.
fn count(port: u16, name: &str) -> u64 {
    let (_, page) = get(port, "/metrics").unwrap();
    let value = page.lines().find_map(|line| line.strip_prefix(&format!("ringwood_frontend_{name}_total ")));
    value.unwrap().parse().unwrap()
}

#[test]
fn queriers_share_a_query_and_survive_the_loss_of_one() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(5);
    let (_ingester, [_a, _b, c]) = start_cluster(folder.path(), &ports, &[]);
    let days = Days::of("team-a");
    let other = Days::of("team-b");
    days.write(ports[1], "first", 0..120, 1);
    other.write(ports[1], "first", 0..120, 2);
    days.wait_until_cached(ports[2], "sum(disk_used)", 120);
    wait_until("all queriers get slices", TIMEOUT, || {
        other.wait_until_cached(ports[2], "sum(disk_used)", 240);
        ports[3..].iter().all(|port| count(*port, "slices") > 0).then_some(())
    });

    assert_eq!(other.compare(ports[4], "disk_used").0, 240);

    // Whichever querier is asked finds the results in the caches of all, if both know the same members. Each attempt needs a
    // query that is in no cache.
    let mut queries = (0_u32..).map(|number| format!("disk_used%7Bname!=%22{number}%22%7D"));
    let query = wait_until("a querier finds the slices that another one has shared", TIMEOUT, || {
        let query = queries.next()?;
        let (_, first) = days.compare(ports[2], &query);
        let (sum, second) = days.compare(ports[3], &query);
        assert!(first["cachedSlices"] == 0 && sum == 120, "{first}, {sum}");
        (first["sharedSlices"].as_u64() >= Some(11) && second["cachedSlices"] == 20).then_some(query)
    });

    drop(c);
    let (sum, work) = days.compare(ports[2], &query);
    assert!(sum == 120 && work["slices"] == 20 && work["cachedSlices"] != 20 && work["sharedSlices"] != 0, "{work}");
    assert!(count(ports[2], "sharing_failures") > 0);
}

#[test]
fn queriers_divide_an_aggregation_and_survive_the_loss_of_one() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(5);
    let (_ingester, [_a, _b, c]) = start_cluster(folder.path(), &ports, &["--query.key-range-samples=200"]);
    let days = Days::of("team-a");
    let other = Days::of("team-b");
    for number in 0..12 {
        days.write(ports[1], &format!("disk{number:02}"), number..118, 1);
        other.write(ports[1], &format!("disk{number:02}"), 0..118, 2);
    }
    let sum = (107..=118).sum();
    days.wait_until_cached(ports[2], "sum(disk_used)", sum);
    wait_until("all queriers get a key range", TIMEOUT, || {
        Some(days.check_sum(ports[2], "", sum)).filter(|work| work["keyRanges"] == 3 && work["sharedKeyRanges"] == 2)
    });
    assert!(ports[2..].iter().all(|port| count(*port, "key_ranges") > 0));
    assert_eq!(days.check_sum(ports[2], "%7Bname=%22disk00%22%7D", 118)["keyRanges"], 0);
    other.check_sum(ports[3], "", 2 * 12 * 118);

    // These samples are in shards at first: those of series in the bucket, and of new ones beyond both ends.
    // If a querier has lost its lease, the next attempt writes them again, because they soon leave the shards.
    wait_until("all queriers get a key range with samples in shards", TIMEOUT, || {
        ["a", "disk00", "disk06", "disk11", "z"]
            .into_iter()
            .for_each(|name| days.write(ports[1], name, 119..120, 1000));
        (days.check_sum(ports[2], "", sum + 5000)["keyRanges"] == 3).then_some(())
    });

    let failures = count(ports[2], "sharing_failures");
    drop(c);
    assert_eq!(days.check_sum(ports[2], "", sum + 5000)["keyRanges"], 3);
    assert_eq!(count(ports[2], "sharing_failures"), failures + 1);
    assert_eq!(days.check_sum(ports[2], "", sum + 5000)["keyRanges"], 2);
}

#[test]
fn series_of_a_past_day_count_once() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "").unwrap();
    let more = ["--config.file=prometheus.yml", "--compaction.wait-for-shards=0s"];
    let (_server, port) = Running::single(folder.path(), &[&FLAGS[..], &more].concat());
    let days = Days::of("team-a");
    let other = Days::of("team-b");
    let status = |days: &Days, day: i64| {
        let date = go_compat::format_rfc3339((days.start + day * DAY) * 1000, go_compat::Decimals::Shortest);
        days.get(port, &format!("/api/v1/status/tsdb?date={}", &date[..10]), ("Accept", "application/json"))
    };
    let counts = |days| [0, 1, 2, 3, 4].map(|day| status(days, day)["headStats"]["numSeries"].as_u64().unwrap());
    days.write(port, "first", 0..72, 1);
    days.write(port, "second", 24..25, 1);
    other.write(port, "other", 0..120, 1);
    assert_eq!(counts(&days), [1, 2, 1, 0, 0]);
    days.wait_until_cached(port, "sum(disk_used)", 73);
    assert_eq!(counts(&days), [1, 2, 1, 0, 0]);

    // The series is in a shard and in the bucket, and then in several files.
    days.write(port, "second", 47..49, 1);
    assert_eq!(counts(&days), [1, 2, 2, 0, 0]);
    days.wait_until_cached(port, "sum(disk_used)", 75);
    assert_eq!((counts(&days), counts(&other)), ([1, 2, 2, 0, 0], [1; 5]));
    let day = status(&days, 1);
    assert_eq!(day["seriesCountByMetricName"], serde_json::json!([{"name": "disk_used", "value": 2}]));
    assert_eq!(day["labelValueCountByLabelName"][0], serde_json::json!({"name": "name", "value": 2}));
    assert_eq!(day["seriesCountByLabelValuePair"][1], serde_json::json!({"name": "name=first", "value": 1}));
}
