//! A site pushes with every protocol while the shards of other sites have no leader.

use std::fs;
use std::path::Path;
use std::process::Command;

use bytes::Bytes;
use processes::free_ports;
use prompb::{FloatSample, PlainMetadata, SymbolMetadata, SymbolRequest, SymbolSeries};
use prost::Message;
use proto::site::LeaseReply;
use serde_json::json;
use transport::TcpNet;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, post, post_with, query};
use crate::permissions::{GRPC_PREFIX_BYTES, call_over};
use crate::remote_write::{compress, encode_series, write};
use crate::running::Running;

const SITES: usize = 8;
const WAYS: usize = 6;

/// Sends a new metric of a site in each way, and returns the statuses.
fn push(port: u16, site: &str, metric: &str) -> [u16; WAYS] {
    let now_ms = stdx::Clock::system().wall_ms();
    let plain = write(port, &[("__name__", metric), ("cluster", site), ("way", "plain")], &[(1.0, now_ms)], &[]);

    let of_pair = (0..10).flat_map(|target| {
        let instance = format!("{metric}-{target}");
        let labels = [("__name__", metric), ("__replica__", "a"), ("cluster", site), ("instance", &instance)];
        encode_series(&[&labels[..], &[("job", "j"), ("way", "pair")]].concat(), &[(1.0, now_ms)], &[])
    });
    let pair = post_with(port, "/api/v1/write", &[], &compress(&of_pair.collect::<Vec<u8>>())).unwrap();

    let symbols = ["", "__name__", metric, "cluster", site, "way", "metadata"];
    let series = SymbolSeries {
        labels: vec![1, 2, 3, 4, 5, 6],
        samples: vec![FloatSample { value: 1.0, timestamp: now_ms, ..FloatSample::default() }],
        metadata: Some(SymbolMetadata { metric_type: 2, help: 4, unit: 0 }),
        ..SymbolSeries::default()
    };
    let symbols = symbols.map(|symbol| Bytes::copy_from_slice(symbol.as_bytes())).to_vec();
    let body = compress(&SymbolRequest { symbols, series: vec![series] }.encode_to_vec());
    let version_2 = [("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request")];
    let with_metadata = post_with(port, "/api/v1/write", &version_2, &body).unwrap();

    let attributes =
        [("cluster", site), ("way", "otlp")].map(|(key, value)| json!({"key": key, "value": {"stringValue": value}}));
    let point = json!({"timeUnixNano": (now_ms * 1_000_000).to_string(), "asInt": "1", "attributes": attributes});
    let delta =
        json!({"name": metric, "description": site, "sum": {"aggregationTemporality": 1, "dataPoints": [point]}});
    let request = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [delta]}]}]});
    let otlp = post(port, "/api/v1/otlp/v1/metrics", &request).unwrap();

    let (measurement, field) = metric.split_once('_').unwrap();
    let line = format!("{measurement},cluster={site},way=influx {field}=1");
    let influx = post_with(port, "/write", &[], line.as_bytes()).unwrap();

    let group = format!("/metrics/job/{metric}/cluster/{site}/way/batch");
    let batch = post_with(port, &group, &[], format!("{metric} 1\n").as_bytes()).unwrap();
    [plain, pair, with_metadata, otlp, influx, batch].map(|(status, _)| status)
}

/// Sends a request of remote write 1.0 that has only metadata, and returns its status.
fn describe(port: u16, metric: &str) -> u16 {
    let metadata = PlainMetadata { metric_type: 2, family: metric.to_owned().into(), ..PlainMetadata::default() };
    let mut request = Vec::new();
    prost::encoding::message::encode(3, &metadata, &mut request);
    post_with(port, "/api/v1/write", &[], &compress(&request)).unwrap().0
}

/// The shards whose sites are all known to meta; `None` unless this ingester leads meta.
fn shards_with_known_sites(grpc_port: u16) -> Option<usize> {
    let (_, reply) = call_over(&TcpNet, grpc_port, "ringwood.site.v1.Hints/Lease", &[])?;
    let table = LeaseReply::decode(reply.get(GRPC_PREFIX_BYTES..)?).ok()?.table?;
    Some(table.shards.values().filter(|sites| sites.is_complete).count())
}

fn start(folder: &Path, name: &str, flags: &[String]) -> Running {
    let own = folder.join(name);
    fs::create_dir_all(&own).unwrap();
    fs::write(own.join("prometheus.yml"), "global: {scrape_interval: 1s}\n").unwrap();
    let common = ["--config.file=prometheus.yml".to_owned(), "--storage.path=data".to_owned()];
    Running::ringwood(&own, &[flags, &common].concat())
}

#[test]
fn a_site_pushes_in_every_way_while_each_other_shard_has_no_leader() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(7);
    let addresses: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let cluster = [
        format!("--cluster.peers={}", addresses[..3].join(",")),
        format!("--bucket.url=file://{}", folder.path().join("bucket").display()),
    ];
    let start_ingester = |at: usize| {
        let flags = ["--role=ingester", "--cluster.bootstrap-expect=3", "--shards=3", "--replication-factor=1"];
        let listen =
            [format!("--grpc.listen-address={}", addresses[at]), format!("--web.listen-address={}", addresses[3 + at])];
        start(folder.path(), &format!("ingester-{at}"), &[&flags.map(str::to_owned)[..], &listen, &cluster].concat())
    };
    let mut ingesters: Vec<Running> = (0..3).map(start_ingester).collect();
    let flags = ["--role=querier,receiver", "--web.enable-pushgateway", "--enable-feature=otlp-deltatocumulative"];
    let listen = [format!("--web.listen-address={}", addresses[6])];
    let _front = start(folder.path(), "front", &[&flags.map(str::to_owned)[..], &listen, &cluster].concat());
    let port = ports[6];
    let sites: Vec<String> = (0..SITES).map(|number| format!("site-{number}")).collect();
    let is_stored = |site: &str, metric: &str| {
        let ways = query(port, &format!("count(count by (way) ({metric}{{cluster='{site}'}}))"));
        (ways["data"]["result"][0]["value"][1].as_str()?.parse() == Ok(WAYS)).then_some(())
    };
    wait_until("the receiver is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    for site in &sites {
        wait_until("a site is accepted", TIMEOUT, || {
            push(port, site, "before_failures").iter().all(|status| *status < 300).then_some(())
        });
    }
    // A new shard may hold any site until its leader has listed them, a few seconds after its start.
    wait_until("meta knows the sites of all shards", TIMEOUT, || {
        ports[..3].iter().find(|port| shards_with_known_sites(**port) == Some(3))
    });

    for at in 0..ingesters.len() {
        wait_until("all shards have leaders", TIMEOUT, || {
            (query(port, "count(before_failures)")["status"] == "success").then_some(())
        });
        drop(ingesters.remove(at));
        let error = wait_until("queries name the sites without a leader", TIMEOUT, || {
            let (_, body) = get(port, "/api/v1/query?query=before_failures")?;
            Some(body).filter(|body| body.contains("\"error\"") && body.contains("site-"))
        });
        let site = sites.iter().find(|site| !error.contains(*site)).expect("another shard has a site");
        let metric = format!("without_ingester{at}");
        // Meta may still be electing a leader, which only batch jobs need.
        wait_until("meta has a leader", TIMEOUT, || {
            post_with(port, &format!("/metrics/job/probe/cluster/{site}"), &[], b"probe 1\n").filter(|it| it.0 == 200)
        });
        assert_eq!(push(port, site, &metric), [204, 204, 204, 200, 204, 200], "{site} without ingester {at}");
        assert_eq!(describe(port, &format!("{metric}_described")), 204, "metadata without ingester {at}");
        wait_until("all its pushes are stored", TIMEOUT, || is_stored(site, &metric));
        let selector = format!("--match={metric}{{cluster='{site}'}}");
        let export = Command::new(binary()).args(["tool", "export", "-", &selector]).args(&cluster).output().unwrap();
        assert!(export.status.success(), "{}", String::from_utf8_lossy(&export.stderr));
        ingesters.insert(at, start_ingester(at));
    }
}
