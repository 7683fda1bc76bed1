//! A central cluster of real processes, and the processes of its edge clusters.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use processes::free_ports;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, query};
use crate::rings::certificate;
use crate::running::Running;

pub(super) struct Centre {
    processes: Vec<Running>,
    folder: TempDir,
    lifetime_s: i64,
    pub(super) web: u16,
    pub(super) ingester: u16,
    pub(super) gateway: u16,
    /// For the next start of the store.
    pub(super) more_flags: String,
}

impl Centre {
    pub(super) fn start(lifetime_s: i64) -> Self {
        let [web, ingester, gateway] = free_ports(3)[..] else { unreachable!("three ports were requested") };
        let mut centre = Self {
            processes: Vec::new(),
            folder: tempfile::tempdir().unwrap(),
            lifetime_s,
            web,
            ingester,
            gateway,
            more_flags: String::new(),
        };
        centre.renew_certificates();
        centre.write("trusted.pem", &centre.read("ca.pem"));
        centre.write("revoked", "ring listed");
        centre.write("scrape.yml", "");
        centre.write("store.yml", "");
        centre.resume();
        centre
    }

    /// Signs the certificates of the centre's processes with `ca-key.pem`.
    pub(super) fn renew_certificates(&self) {
        certificate(self.folder.path(), "store", &["ingester", "ruler", "operator", "scraper", "--ring=home"]);
        certificate(self.folder.path(), "gateway", &["gateway"]);
    }

    pub(super) fn kill(&mut self) {
        self.processes.clear();
    }

    pub(super) fn kill_gateway(&mut self) {
        self.processes.truncate(1);
    }

    /// Kills the ingester, and starts it again after `meanwhile`. The gateway keeps running.
    pub(super) fn restart_store(&mut self, meanwhile: impl FnOnce(&Self)) {
        drop(self.processes.remove(0));
        meanwhile(self);
        self.processes.insert(0, self.spawn("store", &self.store_flags()));
        wait_until("the store is ready", TIMEOUT, || get(self.web, "/-/ready").filter(|(status, _)| *status == 200));
    }

    fn store_flags(&self) -> String {
        let Self { web, ingester, lifetime_s, .. } = *self;
        format!(
            "--role=ingester,querier,ruler --grpc.listen-address=127.0.0.1:{ingester} --web.listen-address=127.0.0.1:{web} \
             --cluster.bootstrap-expect=1 --shards=1 --replication-factor=1 --bucket.url=file://{} --join.authority-cert=../ca.pem \
             --config.file=../store.yml --join.authority-key=../ca-key.pem --join.certificate-lifetime={lifetime_s}s {} {}",
            self.folder_of("bucket").display(),
            self.flags_of("store"),
            self.more_flags
        )
    }

    pub(super) fn resume(&mut self) {
        let Self { web, gateway, .. } = *self;
        let store = self.store_flags();
        let port = free_ports(1)[0];
        let gateway = format!(
            "--role=gateway --grpc.listen-address=127.0.0.1:{gateway} --web.listen-address=127.0.0.1:{port} {}",
            self.flags_of("gateway")
        );
        self.processes = vec![self.spawn("store", &store), self.spawn("gateway", &gateway)];
        for port in [web, port] {
            wait_until("the centre is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
        }
    }

    pub(super) fn flags_of(&self, name: &str) -> String {
        format!(
            "--cluster.peers=127.0.0.1:{} --cluster.tls=required --cluster.tls-cert=../{name}.pem --cluster.tls-key=../{name}-key.pem \
             --cluster.tls-ca=../trusted.pem --cluster.tls-revoked=../revoked",
            self.ingester
        )
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn folder_of(&self, name: &str) -> PathBuf {
        fs::create_dir_all(self.path(name)).unwrap();
        self.path(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    pub(super) fn spawn(&self, folder: &str, flags: &str) -> Running {
        let flags: Vec<String> = flags.split_whitespace().map(str::to_owned).collect();
        Running::start(&binary(), &self.folder_of(folder), &flags)
    }

    pub(super) fn run(&self, folder: &str, flags: &str) -> Output {
        Command::new(binary()).args(flags.split_whitespace()).current_dir(self.folder_of(folder)).output().unwrap()
    }

    pub(super) fn clusters(&self, command: &str) -> Output {
        self.ctl(&format!("clusters {command}"))
    }

    pub(super) fn ctl(&self, command: &str) -> Output {
        self.run("ctl", &format!("ctl {} {command}", self.flags_of("store")))
    }

    /// Returns the join token.
    pub(super) fn invite(&self, terms: &str) -> String {
        let output = succeeded(self.clusters(&format!("invite --gateway=127.0.0.1:{} {terms}", self.gateway)));
        output.split_once("edge.joinToken=").unwrap().1.trim().to_owned()
    }

    pub(super) fn rings(&self) -> Vec<Value> {
        let listed: Value = serde_json::from_slice(&self.clusters("list --output=json").stdout).unwrap();
        listed["rings"].as_array().cloned().unwrap_or_default()
    }

    /// The last report of a ring; null if it has none.
    pub(super) fn report(&self, name: &str) -> Value {
        self.rings().into_iter().find(|ring| ring["name"] == name).unwrap_or_default()["lastReport"].clone()
    }

    pub(super) fn value(&self, expression: &str) -> Option<f64> {
        query(self.web, expression)["data"]["result"][0]["value"][1].as_str()?.parse().ok()
    }

    /// Asks for one certificate, with the key in the folder `edge`.
    pub(super) fn join(&self, edge: &str, token: &str, flags: &str) -> Output {
        self.run(edge, &format!("{} --once {flags}", self.join_command(edge, token)))
    }

    pub(super) fn keep_joined(&self, ring: &str, token: &str) -> Running {
        self.spawn(ring, &format!("{} --ring={ring}", self.join_command(ring, token)))
    }

    fn join_command(&self, edge: &str, token: &str) -> String {
        fs::write(self.folder_of(edge).join("token"), token).unwrap();
        format!("tool join --gateway=127.0.0.1:{} --token-file=token", self.gateway)
    }

    /// Starts a scraper with the certificate in the folder of its ring. Returns its HTTP port, too.
    pub(super) fn scraper(&self, ring: &str, name: &str, flags: &str) -> (Running, u16) {
        wait_until("the ring has a certificate", TIMEOUT, || fs::metadata(self.path(ring).join("tls/tls.crt")).ok());
        let port = free_ports(1)[0];
        let flags = format!(
            "--role=scraper --scrape.ring={ring} --scrape.name={name} --cluster.gateway=127.0.0.1:{} --config.file=../../scrape.yml \
             --web.listen-address=127.0.0.1:{port} --scrape.buffer-path=buffer --cluster.tls=required --cluster.tls-ca=../tls/ca.crt \
             --cluster.tls-cert=../tls/tls.crt --cluster.tls-key=../tls/tls.key {flags}",
            self.gateway
        );
        (self.spawn(&format!("{ring}/{name}"), &flags), port)
    }
}

#[track_caller]
pub(super) fn succeeded(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
pub(super) fn refused(output: Output, reason: &str) {
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(reason), "{output:?}");
}
