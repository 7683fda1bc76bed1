//! Edge sites that keep running unattended while the centre is recovered or restored, and sites that have lost their key.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::HOUR_S;
use super::centre::{Centre, refused, succeeded};
use crate::alerts::Monitor;
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get;
use crate::pages::Pages;

fn scrape(centre: &Centre, pages: &Pages) {
    let target = json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"__metrics_path__": "/0"}});
    let job = json!({"job_name": "app", "scrape_interval": "250ms", "static_configs": [target]});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
}

fn wait_for_delivery(centre: &Centre, ring: &str) {
    wait_until("the ring delivers", TIMEOUT, || centre.value(&format!("count_over_time(up{{cluster='{ring}'}}[2s])")));
}

fn wait_for_text(port: u16, path: &str, text: &str) {
    wait_until(text, TIMEOUT, || get(port, path).filter(|(_, page)| page.contains(text)));
}

fn wait_for_saved_ring(centre: &Centre, ring: &str) {
    wait_until("the bucket has the ring", TIMEOUT, || {
        let found = Command::new("grep").args(["-rq", ring]).arg(centre.path("bucket/settings")).output().unwrap();
        found.status.success().then_some(())
    });
}

#[test]
fn an_edge_follows_a_recovered_centre_that_knows_it_and_is_missed_otherwise() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    scrape(&centre, &pages);
    for ring in ["shop", "absent"] {
        succeeded(centre.join(ring, &centre.invite(ring), &format!("--ring={ring}")));
    }
    let _scraper = centre.scraper("shop", "a", "");
    wait_for_delivery(&centre, "shop");
    wait_for_saved_ring(&centre, "absent");
    centre.restart_store(|centre| {
        fs::remove_dir_all(centre.path("store")).unwrap();
        // A restart alone can be shorter than the interval of scrapes.
        let has_buffer = || centre.read("shop/a/log").contains("keeping them on disk").then_some(());
        wait_until("the edge buffers", TIMEOUT, has_buffer);
    });
    let returned_s = centre.value("vector(time())").unwrap();
    wait_for_delivery(&centre, "shop");
    let buffered = format!("count_over_time(up[1m] @ {returned_s}) >= 8");
    wait_until("the buffer is delivered", TIMEOUT, || centre.value(&buffered));

    wait_for_text(centre.web, "/metrics", "ringwood_ring_scrapers{ring=\"absent\"} 0");
    Monitor::of_ports(&[centre.web]).wait_for_alerts(&["RingwoodRingSilent"]);
    let doctor = || String::from_utf8(centre.ctl("doctor").stdout).unwrap();
    assert!(doctor().contains("Ring absent has no scraper"), "{}", doctor());
    succeeded(centre.ctl("remove-ring absent"));
    assert!(!doctor().contains("absent"), "{}", doctor());
}

#[test]
fn a_site_that_the_centre_has_forgotten_is_told_so_and_returns_with_a_new_token() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    scrape(&centre, &pages);
    let _joining = centre.keep_joined("shop", &centre.invite("shop"));
    let (scraper, port) = centre.scraper("shop", "a", "");
    wait_for_delivery(&centre, "shop");
    centre.kill();
    for folder in ["store", "bucket"] {
        fs::remove_dir_all(centre.path(folder)).unwrap();
    }
    centre.resume();
    wait_for_text(port, "/api/v1/notifications", "does not know ring shop");
    assert!(centre.read("shop/a/log").contains("does not know ring shop"));

    // After a restart it delivers with its certificate, so the ring exists before it is invited.
    drop(scraper);
    let _scraper = centre.scraper("shop", "a", "");
    wait_for_delivery(&centre, "shop");
    let token = centre.invite("shop");
    refused(centre.join("thief", &token, "--ring=shop"), "can't take it over");
    let before = centre.read("shop/tls/tls.crt");
    centre.write("shop/token", &token);
    wait_until("the certificate is renewed", TIMEOUT, || (centre.read("shop/tls/tls.crt") != before).then_some(()));
}

#[test]
fn a_read_only_copy_gets_no_samples_of_an_edge() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    scrape(&centre, &pages);
    succeeded(centre.join("shop", &centre.invite("shop"), "--ring=shop"));
    let (_scraper, port) = centre.scraper("shop", "a", "");
    wait_for_delivery(&centre, "shop");
    let run = |centre: &Centre, line: &str| {
        succeeded(Command::new("sh").args(["-c", line]).current_dir(centre.path("")).output().unwrap());
    };
    centre.restart_store(|centre| run(centre, "cp -a store earlier"));
    wait_until("the later state is the owner", TIMEOUT, || {
        centre.read("store/log").contains("cluster owns its data").then_some(())
    });
    centre.restart_store(|centre| run(centre, "mv store later && mv earlier store"));
    let restored_s = centre.value("vector(time())").unwrap();
    wait_for_text(port, "/api/v1/notifications", "only reads");
    let refused_s = centre.value("vector(time())").unwrap();
    assert!(centre.value("timestamp(up)").is_none_or(|newest_s| newest_s < restored_s));

    centre.restart_store(|centre| run(centre, "rm -r store && mv later store"));
    let buffered = format!("count_over_time(up[1s] @ {refused_s})");
    wait_until("the buffer is delivered", TIMEOUT, || centre.value(&buffered));
}

#[test]
fn a_site_that_has_lost_its_key_keeps_its_name_and_the_old_key_is_refused() {
    let centre = Centre::start(HOUR_S);
    let first = centre.invite("shop");
    succeeded(centre.join("shop", &first, "--ring=shop"));
    let (_scraper, port) = centre.scraper("shop", "a", "");
    wait_until("the ring has contact", TIMEOUT, || centre.report("shop")["contactMs"].as_i64());
    refused(centre.clusters("invite shop --gateway=a:1"), "--replace-key");
    refused(centre.clusters("invite * --ring-limit=1 --replace-key --gateway=a:1"), "needs the name of one ring");

    let second = centre.invite("shop --replace-key");
    succeeded(centre.join("rebuilt", &second, "--ring=shop"));
    wait_for_text(port, "/api/v1/notifications", "CertificateRevoked");
    refused(centre.join("third", &second, "--ring=shop"), "ring limit of 1");
    refused(centre.join("shop", &centre.invite("shop --replace-key"), "--ring=shop"), "this key was revoked");
    refused(centre.join("shop", &centre.invite("other"), "--ring=other"), "this key was revoked");

    let unused = centre.invite("shop --replace-key");
    succeeded(centre.clusters("remove shop"));
    refused(centre.join("third", &unused, "--ring=shop"), "does not know this join token");
    let last = centre.invite("shop --replace-key");
    refused(centre.join("rebuilt", &last, "--ring=shop"), "ring shop was revoked");
    succeeded(centre.join("third", &last, "--ring=shop"));
}

#[test]
fn a_certificate_that_is_not_renewed_is_reported_before_it_ends() {
    let centre = Centre::start(16);
    succeeded(centre.join("shop", &centre.invite("shop"), "--ring=shop"));
    let _scraper = centre.scraper("shop", "a", "");
    let monitor = Monitor::of_ports(&[centre.web]);
    wait_for_text(centre.web, "/metrics", "ringwood_ring_renewal_overdue{ring=\"shop\"} 1");
    let doctor = String::from_utf8(centre.ctl("doctor").stdout).unwrap();
    assert!(doctor.contains("Ring shop does not renew its certificate"), "{doctor}");
    monitor.wait_for_alerts(&["RingwoodRenewalOverdue"]);
}

#[test]
fn the_doctor_at_the_centre_names_the_problems_of_an_edge() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 3);
    let target = json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"__metrics_path__": "/0"}});
    let job = json!({"job_name": "app", "scrape_interval": "1s", "sample_limit": 1, "static_configs": [target]});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    succeeded(centre.join("shop", &centre.invite("shop"), "--ring=shop"));
    let [grpc, web, closed] = processes::free_ports(3)[..] else { unreachable!("three ports were requested") };
    let flags = format!(
        "--role=gateway --grpc.listen-address=127.0.0.1:{grpc} --web.listen-address=127.0.0.1:{web} \
         --web.advertise-address=127.0.0.1:{closed} {}",
        centre.flags_of("gateway")
    );
    let _gateway = centre.spawn("unreachable", &flags);
    centre.gateway = grpc;
    let _scraper = centre.scraper("shop", "a", "--scrape.tenant=other");
    let text = "A scraper of ring shop has lately dropped whole scrapes at a job's sample_limit.";
    wait_for_text(centre.web, "/api/v1/status/cluster", text);
    let doctor = String::from_utf8(centre.ctl("doctor").stdout).unwrap();
    assert!(doctor.contains(&format!("RingwoodScrapeLimitHit: {text}")), "{doctor}");
    // Its token does not allow that tenant.
    for text in ["fails to scrape all its targets", "the last scrape of 1 of its 1 targets is not stored"] {
        wait_for_text(centre.web, "/api/v1/status/cluster", text);
    }
    wait_for_text(centre.web, "/metrics", "ringwood_ring_losing_samples{ring=\"shop\"} 1");
    wait_for_text(centre.web, "/api/v1/status/cluster", "ring shop: rulers must reach the --web.advertise-address");
    wait_for_text(centre.web, "/metrics", "ringwood_rule_mistakes{tenant=\"anonymous\"} 1");
}
