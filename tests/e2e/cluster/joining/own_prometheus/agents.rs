//! The senders of the sites that push, with their default queues.

use std::fs;
use std::path::Path;

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get;
use crate::joining::centre::Centre;
use crate::rings::certificate;
use crate::running::Running;

/// Starts a receiver of the centre, and returns its HTTP port.
pub(super) fn start_receiver(centre: &Centre) -> (Running, u16) {
    certificate(&centre.path(""), "receiver", &["receiver"]);
    let port = free_ports(1)[0];
    let flags = format!(
        "--role=receiver --web.listen-address=127.0.0.1:{port} --bucket.url=file://{} {}",
        centre.folder_of("bucket").display(),
        centre.flags_of("receiver")
    );
    let receiver = centre.spawn("receiver", &flags);
    wait_until("the receiver is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    (receiver, port)
}

/// A site that scrapes some jobs, and pushes to a port.
pub(super) struct Agent<'a> {
    pub(super) folder: &'a Path,
    pub(super) site: &'a str,
    pub(super) scrape_configs: Value,
    pub(super) port: u16,
}

impl Agent<'_> {
    pub(super) fn start_prometheus(&self, program: &Path) -> Running {
        let mut config = self.config();
        config["remote_write"] = json!([{"url": self.url()}]);
        let flags = ["--agent".to_owned(), format!("--web.listen-address=127.0.0.1:{}", free_ports(1)[0])];
        self.start(program, &config, &flags)
    }

    pub(super) fn start_vmagent(&self, program: &Path) -> Running {
        let flags = [
            "-promscrape.config=prometheus.yml".to_owned(),
            // Prometheus does not end the series of a page with timestamps either.
            "-promscrape.noStaleMarkers".to_owned(),
            format!("-remoteWrite.url={}", self.url()),
            format!("-httpListenAddr=127.0.0.1:{}", free_ports(1)[0]),
        ];
        self.start(program, &self.config(), &flags)
    }

    fn config(&self) -> Value {
        let global = json!({"scrape_interval": "1s", "external_labels": {"cluster": self.site}});
        json!({"global": global, "scrape_configs": self.scrape_configs})
    }

    fn url(&self) -> String {
        format!("http://127.0.0.1:{}/api/v1/write", self.port)
    }

    fn start(&self, program: &Path, config: &Value, flags: &[String]) -> Running {
        fs::write(self.folder.join("prometheus.yml"), config.to_string()).unwrap();
        Running::start(program, self.folder, flags)
    }
}
