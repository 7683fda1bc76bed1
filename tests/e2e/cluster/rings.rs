//! Rings whose scrapers have the same targets, names and addresses. One of them is in another network, behind a gateway.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use processes::{FleetSamples, Journals, free_ports};
use serde_json::Value;

use crate::cluster::{Cluster, Options, TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_json, query};
use crate::journal::query_value;
use crate::running::Running;

const TARGETS: usize = 24;
/// How long the link to the other network is interrupted after the leases have expired.
const OUTAGE: Duration = Duration::from_secs(30);
/// When one of the scrapers is killed and restarted meanwhile.
const KILLED_AFTER: Duration = Duration::from_secs(10);
/// What a killed scraper misses: the last seconds that it had not written, and the time until it continues without a connection.
const LOST_SECONDS: u64 = 16;

/// Makes a certificate, and returns the flags for it.
pub(crate) fn certificate(folder: &Path, name: &str, arguments: &[&str]) -> Vec<String> {
    let path = |file: &str| folder.join(file).display().to_string();
    let made = Command::new(binary())
        .args(["tool", "certificate"])
        .args(arguments)
        .arg(format!("--authority={}", folder.display()))
        .arg(format!("--out={}", path(name)))
        .output()
        .unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    vec![
        format!("--cluster.tls-cert={}", path(&format!("{name}.pem"))),
        format!("--cluster.tls-key={}", path(&format!("{name}-key.pem"))),
        format!("--cluster.tls-ca={}", path("ca.pem")),
    ]
}

/// The result of an instant query with one value.
fn value(cluster: &Cluster, expression: &str) -> f64 {
    let encoded = expression.bytes().map(|byte| match byte {
        b'a'..=b'z' | b'_' | b'0'..=b'9' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    });
    query_value(cluster, &encoded.collect::<String>())
}

/// The body of the successful response to an instant query.
fn response(cluster: &Cluster, expression: &str) -> String {
    let answer = || Some(query(cluster.querier_port, expression)).filter(|answer| !answer.is_null());
    wait_until("the query is answered", TIMEOUT, answer).to_string()
}

#[test]
fn rings_share_nothing_and_an_outage_of_the_link_loses_nothing() {
    let fleet = Fleet::start(TARGETS);
    let tls = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(&fleet, Options::default());
    let ports = free_ports(4);
    let gateway = format!("127.0.0.1:{}", ports[0]);
    let mut flags = certificate(tls.path(), "gateway", &["gateway"]);
    // The ingesters of this cluster have no certificates, and are reached in plain text.
    flags.push("--cluster.tls=optional".to_owned());
    flags.extend(["--role=gateway".to_owned(), format!("--grpc.listen-address={gateway}")]);
    cluster.add("gateway", ports[1], flags);
    cluster.wait_until_running("gateway");
    let of_scrapers = certificate(tls.path(), "scraper", &["scraper", "--ring=east"]);
    for (number, port) in (1..).zip(&ports[2..]) {
        let mut flags = of_scrapers.clone();
        flags.extend(["--role=scraper", "--scrape.ring=east", "--cluster.tls=required"].map(str::to_owned));
        flags.push(format!("--cluster.gateway={gateway}"));
        // With little memory, scrapes are soon kept on disk.
        flags.push("--scrape.buffer=64KiB".to_owned());
        flags.push(format!("--scrape.buffer-path={}", tls.path().join(format!("buffer-{number}")).display()));
        cluster.add(&format!("scraper-east-{number}"), *port, flags);
    }
    let owned = |scraper| cluster.sum(scraper, "ringwood_target_scrape_pool_owned_targets{scrape_job=\"fleet\"}");
    wait_until("they share the targets", TIMEOUT, || {
        let [first, second] = ["scraper-east-1", "scraper-east-2"].map(owned);
        (first > 0.0 && first + second == TARGETS as f64).then_some(())
    });
    for ring in ["", "east"] {
        let count = format!("count(up{{job=\"fleet\",cluster=\"{ring}\"}}) or vector(0)");
        wait_until("all targets of the ring are scraped", TIMEOUT, || {
            (value(&cluster, &count) == TARGETS as f64).then_some(())
        });
    }
    let status = cluster.status();
    let rings = status["data"]["rings"].as_array().unwrap();
    let seen: Vec<_> = rings.iter().map(|ring| (ring["name"].as_str().unwrap(), ring["scrapers"].as_u64())).collect();
    assert_eq!(seen, [("", Some(2)), ("east", Some(2))]);
    let targets = get_json(cluster.querier_port, "/api/v1/targets").unwrap();
    assert_eq!(targets["warnings"], Value::Null);
    let active = targets["data"]["activeTargets"].as_array().unwrap();
    let listed = active.iter().filter(|target| target["scrapePool"] == "fleet").count();
    assert_eq!(listed, 2 * TARGETS, "those of the other network are read through the gateway");

    let mut journals = Journals::new(Fleet::series().len());
    wait_until("the journals of the ring tell the ticks of each target", TIMEOUT, || {
        ["scraper-east-1", "scraper-east-2"].iter().for_each(|scraper| journals.follow(&cluster.journal_path(scraper)));
        (journals.targets_after(i64::MIN).len() == TARGETS).then_some(())
    });

    let missed_before = cluster.sum("scraper-east-2", "ringwood_scraper_missed_scrapes_total");
    let killed_targets = owned("scraper-east-1");
    cluster.signal("gateway", "STOP");
    wait_until("the ring is silent", TIMEOUT, || (cluster.status()["data"]["rings"][1]["scrapers"] == 0).then_some(()));
    #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
    std::thread::sleep(KILLED_AFTER);
    cluster.kill("scraper-east-1");
    cluster.restart("scraper-east-1");
    #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
    std::thread::sleep(OUTAGE - KILLED_AFTER);
    let end = value(&cluster, "vector(time())").floor();
    cluster.signal("gateway", "CONT");
    let range = OUTAGE.as_secs();
    let during_outage = |metric| format!("{metric}{{job=\"fleet\",cluster=\"east\"}}[{range}s] @ {end}");
    let counts = format!("count_over_time({})", during_outage("up"));
    // A scrape may be missed on a busy machine: the scrapers count these.
    let missed_by = |scraper| cluster.sum(scraper, "ringwood_scraper_missed_scrapes_total");
    let missed = || missed_by("scraper-east-1") + missed_by("scraper-east-2") - missed_before;
    let lost = LOST_SECONDS as f64 * killed_targets;
    wait_until("all scrapes of the outage are stored", TIMEOUT, || {
        let expected = (range as usize * TARGETS) as f64 - missed() - lost;
        (value(&cluster, &format!("sum({counts})")) >= expected).then_some(())
    });
    // Each shard receives its backlog at its own pace.
    wait_until("each target has its scrapes", TIMEOUT, || {
        (value(&cluster, &format!("min({counts})")) >= (range - LOST_SECONDS) as f64).then_some(())
    });
    // No scrape is stored twice: neither are there two scrapes for one tick, nor has one page two times.
    FleetSamples::parse(&response(&cluster, &during_outage("up"))).check_one_per_tick(&journals, 1000);
    FleetSamples::parse(&response(&cluster, &during_outage("fleet_0"))).check(&[], &fleet);
}

#[test]
fn a_certificate_is_for_one_ring_and_one_role() {
    let fleet = Fleet::start(1);
    let tls = tempfile::tempdir().unwrap();
    let flags = certificate(tls.path(), "all", &["ingester", "querier", "scraper"]);
    let operator = certificate(tls.path(), "operator", &["operator"]);
    let west = certificate(tls.path(), "west", &["scraper", "--ring=west"]);
    let cluster = Cluster::start(&fleet, Options { flags, ..Options::default() });
    let ctl = |flags: &[String], command: &str| {
        let peers = format!("--cluster.peers={}", cluster.peers());
        let run = Command::new(binary()).args(["ctl", command, &peers]).args(flags).output().unwrap();
        (run.status.success(), String::from_utf8(run.stderr).unwrap())
    };
    assert!(ctl(&operator, "nodes").0);
    assert!(!ctl(&[], "nodes").0, "plain text is refused");
    let (succeeded, why) = ctl(&west, "finalize");
    assert!(!succeeded && why.contains("may not call ringwood.meta.v1.Meta/Finalize"), "{why}");
}

#[test]
fn a_process_starts_while_its_certificate_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(2);
    let path = |name: &str| folder.path().join(name);
    let mut flags = certificate(folder.path(), "own", &["querier"]);
    certificate(folder.path(), "next", &["querier"]);
    flags.extend(["--role=querier".to_owned(), format!("--cluster.peers=127.0.0.1:{}", ports[0])]);
    flags.push(format!("--web.listen-address=127.0.0.1:{}", ports[1]));
    std::fs::rename(path("next-key.pem"), path("own-key.pem")).unwrap();
    let _querier = Running::ringwood(folder.path(), &flags);
    wait_until("it finds that the key does not match", TIMEOUT, || {
        std::fs::read_to_string(path("log")).ok()?.contains("trying again").then_some(())
    });
    std::fs::rename(path("next.pem"), path("own.pem")).unwrap();
    wait_until("it runs", TIMEOUT, || get(ports[1], "/-/healthy").filter(|(status, _)| *status == 200));
}
