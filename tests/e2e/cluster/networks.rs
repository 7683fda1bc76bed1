//! Two clusters with the same names and addresses, each in a network namespace. One of them reaches the store through a load
//! balancer with two gateways, and its tenant is resized meanwhile.

use std::fs;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get_json, get_with};
use crate::net::{self, Link, Net, OUTSIDE};
use crate::running::Running;

/// The namespaces belong to this test, so all ports are free.
const WEB: u16 = 9090;
const STORE: u16 = 9095;
const BALANCER: u16 = 9096;
const GATEWAYS: [u16; 2] = [9097, 9098];
/// Each scraper scrapes itself.
const CONFIG: &str = "global: {scrape_interval: 1s}
scrape_configs: [{job_name: self, static_configs: [{targets: ['127.0.0.1:9090']}]}]
";
/// How many scrapes the link is cut for.
const OUTAGE: f64 = 8.0;

/// Passes connections on to the gateways in turn, until the process exits.
fn start_balancer() {
    let listener = TcpListener::bind((OUTSIDE, BALANCER)).unwrap();
    let pass_on = |from: &TcpStream, to: &TcpStream| {
        let mut from = from.try_clone().unwrap();
        let mut to = to.try_clone().unwrap();
        // Either side may have closed its connection.
        std::thread::spawn(move || drop((std::io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both))));
    };
    std::thread::spawn(move || {
        for (client, port) in listener.incoming().flatten().zip(GATEWAYS.into_iter().cycle()) {
            if let Ok(gateway) = TcpStream::connect(("127.0.0.1", port)) {
                pass_on(&client, &gateway);
                pass_on(&gateway, &client);
            }
        }
    });
}

fn start(folder: &Path, mut command: Vec<String>, flags: &str) -> Running {
    fs::create_dir_all(folder).unwrap();
    fs::write(folder.join("scrape.yml"), CONFIG).unwrap();
    command.push(binary().display().to_string());
    command.extend(flags.split_whitespace().map(str::to_owned));
    Running::start(Path::new(&command[0]), folder, &command[1..])
}

/// The result of a query of the tenant; 0 if there is none.
fn value(query: &str) -> f64 {
    let path = format!("/api/v1/query?query={query}");
    let (_, body) = wait_until(&format!("{query} is answered"), TIMEOUT, || {
        get_with(([127, 0, 0, 1], WEB).into(), &path, &[("X-Scope-OrgID", "team")]).filter(|(status, _)| *status == 200)
    });
    let answer: serde_json::Value = serde_json::from_str(&body).unwrap();
    answer["data"]["result"][0]["value"][1].as_str().map_or(0.0, |value| value.parse().unwrap())
}

fn wait_for_scrapes(ring: &str, count: f64) {
    let end = stdx::Clock::system().wall_ms() as f64 / 1000.0 + count;
    let newest = || value(&format!("timestamp(up{{cluster='{ring}'}})"));
    wait_until(&format!("ring {ring} is scraped"), TIMEOUT, || (newest() > end).then_some(()));
}

#[test]
fn a_cut_link_and_killed_gateways_lose_no_scrape() {
    if !net::enter("networks::a_cut_link_and_killed_gateways_lose_no_scrape") {
        return;
    }
    let net = Net::start(2);
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let peers = format!("--cluster.peers={OUTSIDE}:{STORE}");
    let flags = format!(
        "--role=ingester,querier {peers} --grpc.listen-address={OUTSIDE}:{STORE} --cluster.bootstrap-expect=1 --shards=4 \
         --replication-factor=1 --bucket.url=memory:// --placement.shrink-tenants-after=3s --cluster.insecure-full-access"
    );
    let _store = start(&path("store"), Vec::new(), &flags);
    let gateway = |port: u16| {
        let addresses = format!("--grpc.listen-address=127.0.0.1:{port} --web.listen-address=127.0.0.1:{}", port + 10);
        start(&path(&port.to_string()), Vec::new(), &format!("--role=gateway {peers} {addresses}"))
    };
    let gateways = GATEWAYS.map(gateway);
    start_balancer();
    let scraper = |machine, ring, store: &str| {
        let common = "--role=scraper --config.file=scrape.yml --scrape.journal=journal --scrape.tenant=team";
        let flags = format!("{common} --scrape.ring={ring} {store}");
        start(&path(ring), net.prefix(machine), &flags)
    };
    let _scrapers =
        [scraper(0, "west", &peers), scraper(1, "east", &format!("--cluster.gateway={OUTSIDE}:{BALANCER}"))];
    wait_for_scrapes("east", 1.0);

    net.impair(1, (Link::Cut, &net.others(1)), (Link::Cut, &net.others(1)));
    drop(gateways);
    let _gateway = gateway(GATEWAYS[1]);
    wait_for_scrapes("west", OUTAGE);
    assert!(value("time()-timestamp(up{cluster='east'})") > OUTAGE - 1.0, "the link is cut");
    wait_until("the tenant has one slot", TIMEOUT, || {
        (get_json(WEB, "/api/v1/status/cluster")?["data"]["tenants"][0]["slots"] == 1).then_some(())
    });
    net.repair(1);
    wait_for_scrapes("east", 1.0);

    let up = "up{cluster='east'}";
    // The first sample is later than its tick if its scrape has started late.
    let journal = fs::read_to_string(path("east").join("journal")).unwrap();
    let lines = journal.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let first_tick_ms = lines.filter_map(|line| line["tick_ms"].as_i64()).min().unwrap();
    let span = format!("timestamp({up})-{}", first_tick_ms as f64 / 1000.0);
    // A scrape may be missed on a busy machine: the scraper counts these.
    let missing = format!("{span}-count_over_time({up}[1h])-ringwood_scraper_missed_scrapes_total");
    wait_until("every scrape is stored once", TIMEOUT, || (value(&missing).round() == -1.0).then_some(()));
    assert_eq!(value("count(up{instance='127.0.0.1:9090'})"), 2.0);
}
