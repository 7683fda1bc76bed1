//! Edge clusters that join with tokens.

mod alert_changes;
mod centre;
mod drops;
mod enforced_labels;
mod link;
mod own_prometheus;
mod pools;
mod recovery;
mod routes;
mod site_labels;
mod site_rules;
mod trial;
mod two_centres;

use std::fs;
use std::process::Command;
use std::sync::Arc;

use fake_kubernetes::FakeKubernetes;
use processes::free_ports;
use serde_json::json;
use stdx::Clock;
use transport::{ClusterTls, JoiningNet, METHODS, TcpNet, TlsFiles, Uplink};

use self::centre::{Centre, refused, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::pages::Pages;
use crate::permissions::{PERMISSION_DENIED, call_over};
use crate::rings::certificate;
use crate::rule_objects::{RESOURCE, kubeconfig, object, rules};

const HOUR_S: i64 = 3600;

fn openssl(centre: &Centre, arguments: &str) -> String {
    succeeded(Command::new("openssl").args(arguments.split(' ')).current_dir(centre.path("")).output().unwrap())
}

#[test]
fn a_token_admits_only_what_it_says() {
    let centre = Centre::start(HOUR_S);
    refused(centre.clusters("invite eu-* --gateway=a:1"), "needs --ring-limit");
    refused(centre.clusters("invite listed --gateway=a:1"), "ring listed was revoked");
    let token = centre.invite("eu-* --ring-limit=3 --tenant=team");
    let any = centre.invite("* --ring-limit=9");
    for (token, flags, reason) in [
        (&token[..200], "--ring=eu-1", "not a whole join token"),
        (&token, "--ring=us-1 --tenant=team", "is for eu-*, and not for ring us-1"),
        (&token, "--ring=eu-1", "bound to tenant team, and not to tenant anonymous"),
        (&any, "--ring=listed", "ring listed was revoked"),
        (&any, "--ring=_next", "can't name the ring of an edge cluster"),
        (&centre.invite("late --valid-for=1ms"), "--ring=late", "has expired"),
    ] {
        refused(centre.join("wrong", token, flags), reason);
    }

    let join =
        |number: usize| centre.join(&format!("eu-{number}"), &token, &format!("--ring=eu-{number} --tenant=team"));
    let outcomes = std::thread::scope(|scope| {
        let threads: [_; 8] = std::array::from_fn(|number| scope.spawn(move || (number, join(number))));
        threads.map(|thread| thread.join().unwrap())
    });
    let (joined, others): (Vec<_>, Vec<_>) = outcomes.into_iter().partition(|(_, output)| output.status.success());
    assert_eq!([joined.len(), centre.rings().len()], [3, 3]);
    others.into_iter().for_each(|(_, output)| refused(output, "ring limit of 3"));

    // Only the key is left of an edge cluster whose answer was lost.
    let first = joined[0].0;
    for file in ["tls.crt", "ca.crt", "used-tokens"] {
        fs::remove_file(centre.path(&format!("eu-{first}/tls/{file}"))).unwrap();
    }
    succeeded(join(first));
    let content = openssl(&centre, &format!("x509 -noout -ext subjectAltName -in eu-{first}/tls/tls.crt"));
    assert_eq!(content.lines().last().unwrap().trim(), format!("URI:ringwood:scraper?ring=eu-{first}&tenant=team"));
    refused(centre.join("thief", &any, &format!("--ring=eu-{first}")), "can't take it over");
    refused(centre.join(&format!("eu-{first}"), &any, &format!("--ring=eu-{first}")), "bound to tenant team");
    centre.write("revoked", &openssl(&centre, &format!("x509 -noout -serial -in eu-{first}/tls/tls.crt")));
    refused(join(first), "was revoked");
    succeeded(centre.clusters(&format!("remove --join-token={any}")));
    refused(centre.join("thief", &any, "--ring=free"), "has expired or was revoked");
}

#[test]
fn a_client_without_a_certificate_can_only_ask_a_gateway_for_one() {
    let centre = Centre::start(HOUR_S);
    let [certificate, key, authority] = ["store.pem", "store-key.pem", "ca.pem"].map(|name| centre.path(name));
    let tls = ClusterTls::load(TlsFiles { certificate, key, authority, revoked: None }, true).unwrap();
    let net = JoiningNet::new(tls.authorities(), Uplink::direct(Arc::new(TcpNet), Clock::system())).unwrap();
    for method in METHODS
        .iter()
        .map(|(method, _)| *method)
        .chain(["ringwood.gateway.v1.Gateway/Serve", "ringwood.gateway.v1.Gateway/Probe"])
    {
        let (status, _) = wait_until("the gateway answers", TIMEOUT, || call_over(&net, centre.gateway, method, &[]));
        assert_eq!(status == PERMISSION_DENIED, !method.ends_with("/Certify"), "{method}");
        assert_eq!(call_over(&net, centre.ingester, method, &[]), None, "{method}");
    }
    let flags = format!(
        "--role=gateway --join.authority-cert=../ca.pem --join.authority-key=../ca-key.pem {}",
        centre.flags_of("gateway")
    );
    refused(centre.run("second", &flags), "only an ingester");
}

#[test]
fn edge_clusters_follow_a_new_authority_and_give_up_the_old_one() {
    let centre = Centre::start(HOUR_S);
    let token = centre.invite("* --ring-limit=9");
    let renew = |ring: &str| centre.join(ring, &token, &format!("--ring={ring}"));
    let sign_with = |[certificate, key]: &[String; 2]| {
        centre.write("ca.pem", certificate);
        centre.write("ca-key.pem", key);
        centre.renew_certificates();
    };
    succeeded(renew("awake"));
    succeeded(renew("asleep"));
    openssl(&centre, "req -x509 -newkey rsa:2048 -nodes -subj /CN=next -keyout next-key.pem -out next.pem");
    let old = ["ca.pem", "ca-key.pem"].map(|name| centre.read(name));
    let next = ["next.pem", "next-key.pem"].map(|name| centre.read(name));
    centre.write("trusted.pem", &format!("{}{}", old[0], next[0]));
    succeeded(renew("awake"));
    centre.write("ca-key.pem", &next[1]);
    refused(renew("awake"), "refuses what it signs");

    sign_with(&next);
    // cert-manager writes keys in this encoding.
    openssl(&centre, "rsa -traditional -in next-key.pem -out ca-key.pem");
    centre.write("trusted.pem", &next[0]);
    succeeded(renew("awake"));
    assert_eq!(centre.read("awake/tls/ca.crt"), next[0]);
    let _scraper = centre.scraper("awake", "a", "");
    wait_until("the certificate works", TIMEOUT, || centre.report("awake")["contactMs"].as_i64());
    refused(renew("asleep"), "invalid peer certificate");
    succeeded(centre.join("asleep", &centre.invite("unused --valid-for=1ms"), "--ring=asleep"));

    sign_with(&old);
    refused(renew("awake"), "invalid peer certificate");
}

#[test]
fn a_removed_cluster_stays_out_also_when_the_centre_has_lost_its_disks() {
    let mut centre = Centre::start(HOUR_S);
    let token = centre.invite("* --ring-limit=9");
    for ring in ["stays", "goes"] {
        succeeded(centre.join(ring, &token, &format!("--ring={ring}")));
    }
    certificate(&centre.path(""), "copied", &["scraper", "--ring=copied"]);
    for (from, to) in [("copied.pem", "tls.crt"), ("copied-key.pem", "tls.key"), ("ca.pem", "ca.crt")] {
        fs::copy(centre.path(from), centre.folder_of("copied/tls").join(to)).unwrap();
    }
    let _scrapers = ["goes", "copied"].map(|ring| centre.scraper(ring, "a", ""));
    for ring in ["goes", "copied"] {
        wait_until("the ring has contact", TIMEOUT, || centre.report(ring)["certificateExpiresMs"].as_i64());
        refused(centre.join("thief", &token, &format!("--ring={ring}")), "can't take it over");
        succeeded(centre.clusters(&format!("remove {ring}")));
    }
    refused(centre.clusters("remove typo"), "there is no ring typo");
    wait_until("the connections are closed", TIMEOUT, || {
        (centre.read("gateway/log").matches("closing a connection").count() >= 2).then_some(())
    });
    let check = |centre: &Centre| {
        succeeded(centre.join("stays", &token, "--ring=stays"));
        refused(centre.join("goes", &token, "--ring=goes"), "ring goes was revoked");
        refused(centre.join("thief", &token, "--ring=copied"), "ring copied was revoked");
        wait_until("handshakes fail", TIMEOUT, || {
            centre
                .read("gateway/log")
                .lines()
                .any(|line| line.contains("handshake") && line.contains("Revoked") && line.contains("INFO"))
                .then_some(())
        });
        assert_eq!(centre.rings().iter().map(|ring| &ring["name"]).collect::<Vec<_>>(), ["stays"]);
    };
    check(&centre);
    wait_until("the bucket has the last revocation", TIMEOUT, || {
        let settings = fs::read_dir(centre.path("bucket/settings")).ok()?.next()?.ok()?.path();
        let saved = fs::read_dir(settings.join("edge-clusters/anonymous/registry")).ok()?.next()?.ok()?.path();
        String::from_utf8_lossy(&fs::read(saved).ok()?).contains("copied").then_some(())
    });
    centre.kill();
    fs::remove_dir_all(centre.path("store")).unwrap();
    centre.resume();
    // The new cluster admits no site until it knows that its predecessor has stopped.
    wait_until("the sites are taken over", TIMEOUT, || {
        assert!(!centre.join("goes", &token, "--ring=goes").status.success());
        centre.join("stays", &token, "--ring=stays").status.success().then_some(())
    });
    check(&centre);

    refused(centre.join("goes", &token, "--ring=returns"), "this key was revoked with ring goes");
    fs::remove_file(centre.path("goes/tls/tls.key")).unwrap();
    succeeded(centre.join("goes", &token, "--ring=returns"));
}

#[test]
fn the_rules_of_a_ring_read_only_what_its_token_allows() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(FakeKubernetes::start()).unwrap();
    let mut global = object("global", "x", "up");
    global["metadata"]["annotations"] = json!({"ringwood/scope": "global"});
    server.put(RESOURCE, global);
    server.put(RESOURCE, object("local", "x", "up"));
    let centre = Centre::start(HOUR_S);
    centre.write("kubeconfig", &kubeconfig(&server));
    // All scrapers claim the tenant of the ruler.
    let _scrapers = [("plain", "", ""), ("wide", "--global-rules", ""), ("team", "--global-rules", "--tenant=team")]
        .map(|(ring, rules, tenant)| {
            succeeded(centre.join(
                ring,
                &centre.invite(&format!("{ring} {rules} {tenant}")),
                &format!("--ring={ring} {tenant}"),
            ));
            centre.scraper(ring, "a", "--kubernetes.rules --kubernetes.kubeconfig=../../kubeconfig")
        });
    let reasons = ["ring plain: its join token allows no global rules", "ring team: they are not evaluated"];
    let (mut found, _) = wait_until("the rules of all rings are read", TIMEOUT, || {
        rules(centre.web)
            .filter(|(rules, warnings)| rules.len() >= 3 && reasons.iter().all(|it| warnings.concat().contains(it)))
    });
    found.sort();
    let expected = ["global of ring wide", "local of ring plain", "local of ring wide"];
    assert_eq!(found, expected.map(|name| format!("PrometheusRule shop/{name}: up")));
}

#[test]
fn the_list_sums_up_the_scrapers_of_a_ring_and_remembers_a_silent_one() {
    let pages = Pages::start(8, 10);
    let mut centre = Centre::start(HOUR_S);
    let target = |page| json!({"targets": [format!("127.0.0.1:{}", pages.port)], "labels": {"__metrics_path__": format!("/{page}"), "page": format!("{page}")}});
    let job = json!({"job_name": "app", "scrape_interval": "1s", "static_configs": Vec::from_iter((0..8).map(target))});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    succeeded(centre.join("east", &centre.invite("east"), "--ring=east"));
    let scrapers = ["a", "b"].map(|name| centre.scraper("east", name, ""));
    let wait_for = |centre: &Centre, scrapers: usize| {
        wait_until("the ring is listed", TIMEOUT, || {
            let report = centre.rings().pop().filter(|ring| ring["scrapers"] == scrapers)?["lastReport"].clone();
            (report["targets"] == 8 && report["series"] == 80).then_some(report)
        })
    };
    wait_for(&centre, 2);
    drop(scrapers);
    let last = wait_for(&centre, 0);
    assert_eq!(last["versions"], json!([env!("CARGO_PKG_VERSION")]));
    centre.kill();
    centre.resume();
    assert_eq!(wait_for(&centre, 0), last);

    let has_warning = || String::from_utf8_lossy(&centre.ctl("status").stdout).contains("ring east has no scraper");
    assert!(has_warning());
    succeeded(centre.ctl("remove-ring east"));
    assert!(!has_warning());
    assert_eq!(centre.rings()[0]["name"], "east");
}

#[test]
fn removing_the_central_ring_does_not_stop_the_centre() {
    let centre = Centre::start(HOUR_S);
    let flags = format!(
        "--role=scraper --scrape.ring=home --config.file=../scrape.yml --web.listen-address=127.0.0.1:{} {}",
        free_ports(1)[0],
        centre.flags_of("store")
    );
    let scraper = centre.spawn("home", &flags);
    wait_until("the ring has contact", TIMEOUT, || centre.report("home")["contactMs"].as_i64());
    refused(centre.clusters("remove home"), "may be the central cluster's own");
    drop(scraper);
    wait_until("the ring is removed", TIMEOUT, || centre.clusters("remove home").status.success().then_some(()));
    // The certificate of the ingester and the operator names that ring, too.
    succeeded(centre.join("east", &centre.invite("east"), "--ring=east"));
}

#[test]
fn a_restore_adds_its_clusters_to_those_that_have_joined_since() {
    let mut centre = Centre::start(HOUR_S);
    let old = centre.invite("* --ring-limit=4");
    for ring in ["stays", "goes", "reused"] {
        succeeded(centre.join(ring, &old, &format!("--ring={ring}")));
    }
    succeeded(centre.clusters("remove goes"));
    succeeded(centre.clusters("remove reused"));
    let backups = centre.folder_of("backups");
    succeeded(centre.ctl(&format!("backup {}", backups.display())));
    centre.kill();
    for folder in ["store", "bucket"] {
        fs::remove_dir_all(centre.path(folder)).unwrap();
    }
    centre.resume();
    let new = centre.invite("reused");
    succeeded(centre.join("new", &new, "--ring=reused"));

    let restore = || succeeded(centre.ctl(&format!("restore --yes {}", backups.display())));
    assert!(restore().contains("1 lists of edge clusters"));
    succeeded(centre.join("stays", &old, "--ring=stays"));
    succeeded(centre.join("new", &new, "--ring=reused"));
    refused(centre.join("goes", &old, "--ring=goes"), "ring goes was revoked");
    succeeded(centre.join("fourth", &old, "--ring=fourth"));
    refused(centre.join("fifth", &old, "--ring=fifth"), "ring limit of 4");
    // The backup undoes no later revocation.
    succeeded(centre.clusters("remove stays"));
    succeeded(centre.clusters(&format!("remove --join-token={old}")));
    assert!(restore().contains("has all of this backup already"));
}
