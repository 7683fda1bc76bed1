//! Targets, tenants, rule groups and rings come and go, and the process keeps nothing of those that have gone.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use processes::free_ports;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::fleet::Fleet;
use crate::http::{get, get_with, post_with};
use crate::running::Running;

/// Part of the name of everything that goes away.
const MARK: &str = "zq7churn";
pub(crate) const BUCKET_BYTES: &str = "ringwood_tenant_bucket_bytes";
const ROUNDS: usize = 3;
/// How many targets, tenants and rule groups a round has.
const EACH: usize = 4;

/// Writes a configuration with a job, a tenant and a rule group for each name.
fn configure(folder: &Path, fleet: &Fleet, names: &[String]) {
    let list = |item: &dyn Fn(&String) -> String| names.iter().map(item).collect::<Vec<_>>().join(", ");
    let jobs = list(&|name| {
        let target = format!("{{targets: ['127.0.0.1:{}'], labels: {{__tenant_id__: {name}}}}}", fleet.port);
        format!("{{job_name: {name}, metrics_path: /0, static_configs: [{target}]}}")
    });
    let groups = list(&|name| format!("{{name: {name}, rules: [{{alert: {name}, expr: 'vector(1)'}}]}}"));
    let global = "{scrape_interval: 1s, evaluation_interval: 1s}";
    let config = format!("{{global: {global}, rule_files: [rules.yml], scrape_configs: [{jobs}]}}");
    fs::write(folder.join("prometheus.yml"), config).unwrap();
    fs::write(folder.join("rules.yml"), format!("groups: [{groups}]")).unwrap();
}

fn start(folder: &Path, flags: &str) -> Running {
    let flags = format!("--config.file=prometheus.yml {flags}");
    Running::ringwood(folder, &flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
}

/// The metrics and the status of a process, without the bytes in the bucket, which stay.
fn shown(port: u16) -> String {
    let all = ["/metrics", "/api/v1/status/cluster"].map(|path| get(port, path).unwrap().1).concat();
    all.split_inclusive('\n').filter(|line| !line.starts_with(BUCKET_BYTES)).collect()
}

fn series_in_memory(shown: &str) -> usize {
    shown.lines().find_map(|line| line.strip_prefix("ringwood_ingester_series ")?.parse().ok()).unwrap()
}

#[test]
fn nothing_is_kept_of_former_targets_tenants_groups_and_rings() {
    let folder = tempfile::tempdir().unwrap();
    let ports = free_ports(2);
    let fleet = Fleet::start(1);
    let folder = folder.path();
    let port = ports[0];
    let grpc = format!("127.0.0.1:{}", ports[1]);
    // A shard finds its silent series when it is cut, and one without any samples is not cut.
    let steady = ["steady".to_owned()];
    let reload = |names: &[String]| {
        configure(folder, &fleet, &[names, &steady].concat());
        assert_eq!(post_with(port, "/-/reload", &[], b"").unwrap().0, 200);
    };
    configure(folder, &fleet, &steady);
    fs::write(folder.join("tenants.yml"), "defaults: {active_series_idle_timeout: 10s}").unwrap();
    let _server = start(
        folder,
        &format!(
            "--web.listen-address=127.0.0.1:{port} --grpc.listen-address={grpc} --cluster.peers={grpc} --cluster.bootstrap-expect=1 \
             --replication-factor=1 --shards=1 --bucket.url=memory:// --block.duration=10s --storage.local-retention=0s \
             --placement.shrink-tenants-after=1s --tenants.file=tenants.yml"
        ),
    );
    wait_until("the process is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    let has_samples = |tenant: &str, expression: &str| {
        let path = format!("/api/v1/query?query={expression}");
        let headers = [("X-Scope-OrgID", tenant)];
        let ask = || get_with(([127, 0, 0, 1], port).into(), &path, &headers);
        wait_until("a tenant has samples", TIMEOUT, || ask().filter(|(_, body)| body.contains("\"value\"")));
    };
    has_samples("steady", "count_over_time(up[1m])%3E3");
    has_samples("anonymous", "count_over_time(ALERTS[1m])%3E3");
    let before = series_in_memory(&shown(port));

    for round in 0..ROUNDS {
        let ring = format!("{MARK}-ring-{round}");
        let of_ring = folder.join(round.to_string());
        let mut names: Vec<String> = (0..EACH).map(|number| format!("{MARK}_{round}_{number}")).collect();
        reload(&names);
        names.push(format!("{MARK}_{round}_of_ring"));
        fs::create_dir(&of_ring).unwrap();
        configure(&of_ring, &fleet, &names[EACH..]);
        let web = format!("--web.listen-address=127.0.0.1:{}", free_ports(1)[0]);
        let scraper = start(&of_ring, &format!("--role=scraper --scrape.ring={ring} --cluster.peers={grpc} {web}"));
        names.iter().for_each(|name| has_samples(name, "up"));
        for part in [&ring, &format!("rules.yml;{}", names[0])] {
            wait_until(&format!("{part} is shown"), TIMEOUT, || shown(port).contains(part).then_some(()));
        }
        drop(scraper);
        wait_until("the ring is removed", TIMEOUT, || {
            let order = ["ctl", &format!("--cluster.peers={grpc}"), "remove-ring", &ring];
            Command::new(binary()).args(order).output().unwrap().status.success().then_some(())
        });
    }
    reload(&[]);
    wait_until("nothing remains", Duration::from_secs(180), || {
        // The steady group's own series may have begun later. Each rule group and target that remains would have more than that.
        Some(shown(port)).filter(|shown| !shown.contains(MARK) && series_in_memory(shown) <= before + 1)
    });
    assert!(get(port, "/metrics").unwrap().1.contains(&format!("{BUCKET_BYTES}{{tenant=\"steady\"}}")));
}
