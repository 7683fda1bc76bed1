//! The processes that keep running while the operator works on production: two queriers, a gateway and edge sites.

use std::net::SocketAddr;

use serde_json::{Value, json};

use super::site::{Node, Site, free_address};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::get_with;

/// The ring that has to deliver after each step.
const RING: &str = "shop";
/// The tenant of all edge sites. The model does not have its samples.
const TENANT: &str = "edge";

pub(super) struct Neighbours {
    pub(super) queriers: Vec<Node>,
    gateway: Node,
    gateway_address: String,
    edge: Option<Node>,
    /// The scrapers of revoked rings, which keep trying.
    pub(super) revoked: Vec<Node>,
}

impl Neighbours {
    pub(super) fn start(site: &Site) -> Self {
        let peers = format!("--cluster.peers={}", site.production_address);
        let queriers = start_queriers(site);
        let gateway_address = free_address();
        let listen = format!("--grpc.listen-address={gateway_address}");
        let gateway = site.start_neighbour("gateway", &["--role=gateway", &peers, &listen]);
        let mut neighbours = Self { queriers, gateway, gateway_address, edge: None, revoked: Vec::new() };
        neighbours.restart_edge(site);
        neighbours
    }

    /// The manual asks for this after a recovery, if a site has no join token.
    pub(super) fn restart_edge(&mut self, site: &Site) {
        self.edge = None;
        self.edge = Some(self.start_edge(site, "edge", RING));
    }

    pub(super) fn start_edge(&self, site: &Site, name: &'static str, ring: &str) -> Node {
        let targets = json!([{"targets": [format!("127.0.0.1:{}", self.gateway.port)]}]);
        let job = json!({"job_name": "gateway", "scrape_interval": "1s", "metrics_path": "/-/healthy", "static_configs": targets});
        std::fs::write(site.path("edge.yml"), json!({"scrape_configs": [job]}).to_string()).unwrap();
        let flags = [
            "--role=scraper",
            "--config.file=edge.yml",
            "--scrape.name=scraper",
            &format!("--scrape.ring={ring}"),
            &format!("--scrape.tenant={TENANT}"),
            &format!("--cluster.gateway={}", self.gateway_address),
        ];
        site.start_neighbour(name, &flags)
    }

    /// Waits until each querier has a scrape that is made from now on.
    pub(super) fn wait_for_delivery(&self, site: &Site) {
        let now_s = site.now_s() as f64;
        for querier in &self.queriers {
            let what = format!("{} has new samples of the edge site", querier.name);
            wait_until(&what, TIMEOUT, || newest_s(querier).filter(|newest_s| *newest_s >= now_s));
        }
    }
}

fn start_queriers(site: &Site) -> Vec<Node> {
    let peers = format!("--cluster.peers={}", site.production_address);
    let flags = ["--role=querier", "--config.file=prometheus.yml", &peers, &site.bucket_flag()];
    ["querier-1", "querier-2"].into_iter().map(|name| site.start_neighbour(name, &flags)).collect()
}

fn newest_s(querier: &Node) -> Option<f64> {
    let path = format!("/api/v1/query?query=max(timestamp(up%7Bcluster=%22{RING}%22%7D))");
    let (_, body) = get_with(SocketAddr::from(([127, 0, 0, 1], querier.port)), &path, &[("X-Scope-OrgID", TENANT)])?;
    serde_json::from_str::<Value>(&body).ok()?["data"]["result"][0]["value"][1].as_str()?.parse().ok()
}
