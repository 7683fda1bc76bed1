//! Calls to processes whose HTTP servers have passwords.

use std::fs;
use std::net::Ipv4Addr;

use fake_kubernetes::FakeKubernetes;
use processes::free_ports;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, get_with};
use crate::long_queries::{Days, FLAGS};
use crate::rings::certificate;
use crate::rule_objects::{RESOURCE, kubeconfig, object, rules};
use crate::running::Running;
use crate::web_config::tool;

const PASSWORDS: &str = "--web.config.file=../web.yml";
/// `ann:s3cret`
const AUTHORIZATION: (&str, &str) = ("Authorization", "Basic YW5uOnMzY3JldA==");

/// A cluster with one ingester, which is the target of its scrapers.
struct Processes {
    running: Vec<Running>,
    folder: TempDir,
    has_tls: bool,
    /// The flag that joins it.
    join: String,
    ingester: u16,
}

impl Processes {
    fn start(has_tls: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let hash = String::from_utf8(tool(&["web-config"], "s3cret\n").stdout).unwrap();
        fs::write(folder.path().join("web.yml"), format!("basic_auth_users: {{ann: '{}'}}", hash.trim())).unwrap();
        fs::create_dir(folder.path().join("bucket")).unwrap();
        let grpc = format!("127.0.0.1:{}", free_ports(1)[0]);
        let mut cluster =
            Self { running: Vec::new(), folder, has_tls, join: format!("--cluster.peers={grpc}"), ingester: 0 };
        cluster.write("prometheus.yml", "");
        let flags = format!(
            "--role=ingester,receiver {} --grpc.listen-address={grpc} --cluster.bootstrap-expect=1 --shards=2 \
             --replication-factor=1 {}",
            cluster.join,
            FLAGS.join(" ")
        );
        cluster.ingester = cluster.add("ingester", &["ingester"], &flags);
        let job = format!("job_name: ingester, static_configs: [{{targets: ['127.0.0.1:{}']}}]", cluster.ingester);
        cluster.write("prometheus.yml", &format!("scrape_configs: [{{{job}, scrape_interval: 3s}}]"));
        cluster
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.path().join(file), text).unwrap();
    }

    /// Starts a process, and returns its web port once it is ready. `certified` are the arguments for its certificate.
    fn add(&mut self, name: &str, certified: &[&str], flags: &str) -> u16 {
        let folder = self.folder.path();
        let port = free_ports(1)[0];
        let flags = format!(
            "{flags} --web.listen-address=127.0.0.1:{port} --scrape.name={name} --config.file=../prometheus.yml \
             --query.slice-duration=6h"
        );
        let mut flags: Vec<String> = flags.split_whitespace().map(str::to_owned).collect();
        flags.push(format!("--bucket.url=file://{}", folder.join("bucket").display()));
        if self.has_tls {
            flags.extend(certificate(folder, name, certified));
            flags.push("--cluster.tls=required".to_owned());
        }
        fs::create_dir(folder.join(name)).unwrap();
        self.running.push(Running::ringwood(&folder.join(name), &flags));
        wait_until("the process is ready", TIMEOUT, || get_as_user(port, "/-/ready"));
        port
    }
}

/// The body of a successful response to a request with the password.
fn get_as_user(port: u16, path: &str) -> Option<String> {
    let (status, body) = get_with((Ipv4Addr::LOCALHOST, port).into(), path, &[AUTHORIZATION])?;
    (status == 200).then_some(body)
}

/// Waits until a process lists the targets of exactly these scrapers, and its warnings have a text.
fn wait_for_targets(port: u16, scrapers: &[&str], warning: Option<&str>) {
    wait_until(&format!("the targets are those of {scrapers:?}, with the warning {warning:?}"), TIMEOUT, || {
        let answer: Value = serde_json::from_str(&get_as_user(port, "/api/v1/targets?owners=true")?).unwrap();
        let targets = answer["data"]["activeTargets"].as_array()?;
        let mut owners: Vec<&str> = targets.iter().map(|target| target["scraper"].as_str().unwrap()).collect();
        owners.sort_unstable();
        let warnings = &answer["warnings"];
        let has_warning = warning.map_or(warnings.is_null(), |text| warnings.to_string().contains(text));
        (owners == scrapers && has_warning).then_some(())
    });
}

#[test]
fn with_cluster_tls_the_certificate_is_the_only_credential() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let kubernetes = runtime.block_on(FakeKubernetes::start()).unwrap();
    kubernetes.put(RESOURCE, object("one", "x", "vector(1)"));
    let mut cluster = Processes::start(true);
    cluster.write("kubeconfig", &kubeconfig(&kubernetes));
    let days = Days::of("team-a");
    days.write(cluster.ingester, "first", 0..120, 1);

    let join = cluster.join.clone();
    let link = format!("127.0.0.1:{}", free_ports(1)[0]);
    let gateway = cluster.add(
        "gateway",
        &["gateway"],
        &format!("--role=gateway {join} {PASSWORDS} --grpc.listen-address={link}"),
    );
    let flags = format!(
        "--role=scraper --scrape.ring=east --cluster.gateway={link} {PASSWORDS} --kubernetes.rules \
         --kubernetes.kubeconfig=../kubeconfig"
    );
    cluster.add("east", &["scraper", "--ring=east"], &flags);
    let west = cluster.add(
        "west",
        &["scraper", "--ring=west"],
        &format!("--role=scraper --scrape.ring=west {join} {PASSWORDS}"),
    );
    let ruler = cluster.add("ruler", &["ruler"], &format!("--role=querier,ruler {join} {PASSWORDS}"));
    let querier = cluster.add("querier", &["querier"], &format!("--role=querier {join}"));
    for port in [gateway, west, ruler] {
        assert_eq!(get(port, "/api/v1/targets?scope=process").unwrap().0, 401);
    }

    wait_for_targets(querier, &["east", "west"], None);
    wait_for_targets(west, &["west"], Some("may read only the targets of its own ring"));
    wait_until("both scrapers send metadata", TIMEOUT, || {
        let answer = get_json(querier, "/api/v1/targets/metadata?metric=ringwood_cluster_tls")?;
        (answer["data"].as_array()?.len() == 2).then_some(())
    });
    wait_until("the ruler sends the group that it has from the scraper behind the gateway", TIMEOUT, || {
        rules(querier).filter(|(rules, warnings)| {
            rules == &["PrometheusRule shop/one of ring east: vector(1)"] && warnings.is_empty()
        })
    });
    wait_until("the other querier evaluates slices", TIMEOUT, || {
        let (sum, work) = days.compare(querier, "disk_used");
        assert_eq!(sum, 120);
        (work["sharedSlices"].as_u64()? > 0).then_some(())
    });
}

#[test]
fn without_cluster_tls_a_call_needs_the_password() {
    let mut cluster = Processes::start(false);
    cluster.write("client.yml", "basic_auth: {username: ann, password: s3cret}");
    let join = cluster.join.clone();
    cluster.add("guarded", &[], &format!("--role=scraper --scrape.ring=east {join} {PASSWORDS}"));
    let open = cluster.add("open", &[], &format!("--role=scraper --scrape.ring=west {join}"));
    let querier = cluster.add("querier", &[], &format!("--role=querier {join} --http.config.file=../client.yml"));
    wait_for_targets(querier, &["guarded", "open"], None);
    wait_for_targets(open, &["open"], Some("401 Unauthorized"));
}
