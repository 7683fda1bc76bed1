//! An archive with the state of a cluster, and the metrics, flags and recent logs of its processes.

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Result;
use cluster_status::{ClusterStatus, NodeState};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::{StreamExt, stream};
use peers::ApiClient;
use stdx::{Clock, error_chain, without_url_secrets};

use crate::cluster::url_of;
use crate::events;
use crate::flags::Place;

/// The files for each process, and their paths in its HTTP server. The configuration is left out, since it may have secrets anywhere.
const PAGES: [(&str, &str); 3] =
    [("metrics.txt", "/metrics"), ("log.txt", "/debug/log"), ("flags.json", "/api/v1/status/flags")];
const CONCURRENT_REQUESTS: usize = 16;

/// Writes the archive, and returns what is missing from it and why.
pub(super) async fn write(path: &Path, place: &Place, status: &ClusterStatus, report: &str) -> Result<Vec<String>> {
    let api = &ApiClient::new(place.http_config.as_deref(), Clock::system())?;
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let mut archive = Archive(tar::Builder::new(GzEncoder::new(file, Compression::fast())));
    archive.add("doctor.txt", report)?;
    archive.add("status.json", &format!("{:#}", status.to_json()))?;
    let mut missing = Vec::new();
    match events::load(place).await {
        Ok(events) => archive.add("events.json", &serde_json::to_string_pretty(&events)?)?,
        Err(error) => missing.push(format!("the events: {}", error_chain(error.as_ref()))),
    }
    if status.processes.is_empty() && status.last_addresses.is_empty() {
        let nodes = status.nodes.iter().filter(|node| node.state != NodeState::Gone);
        missing.extend(
            nodes.map(|node| format!("ingester {}, unless it is at --url: its HTTP address is not known", node.id)),
        );
    }
    let addresses = addresses(place, status);
    let remote = status
        .scrapers
        .iter()
        .filter(|it| !it.ring.is_empty() && status.processes.len() > 1 && !addresses.contains(&*it.address));
    missing.extend(remote.map(|it| format!("scraper {} of ring {}: run this command there", it.name, it.ring)));
    let requests = addresses
        .iter()
        .flat_map(|address| PAGES.map(|(name, path)| async move { (address, name, api.get(address, path).await) }));
    let mut responses = stream::iter(requests).buffered(CONCURRENT_REQUESTS);
    while let Some((address, name, response)) = responses.next().await {
        let folder = without_url_secrets(address).replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        match response {
            Ok(body) => archive.add(&format!("{folder}/{name}"), &String::from_utf8_lossy(&body))?,
            Err(error) => missing.push(format!("{name} of {address}: {}", error_chain(&error))),
        }
    }
    archive.add("missing.txt", &missing.join("\n"))?;
    archive.0.into_inner()?.finish()?.sync_all()?;
    Ok(missing.iter().map(|it| without_url_secrets(it)).collect())
}

fn addresses<'a>(place: &'a Place, status: &'a ClusterStatus) -> BTreeSet<&'a str> {
    let at_url = url_of(place).trim_end_matches('/');
    match &status.processes[..] {
        [] if !status.last_addresses.is_empty() => status.last_addresses.iter().map(String::as_str).collect(),
        // During an upgrade, only the members of rings are known.
        [] => {
            let members = status.scrapers.iter().chain(&status.rulers).map(|it| &*it.address);
            members.chain((place.url.is_some() || place.peers.is_empty()).then_some(at_url)).collect()
        }
        [_] if place.peers.is_empty() => [at_url].into(),
        processes => processes.iter().map(|it| &*it.address).collect(),
    }
}

struct Archive(tar::Builder<GzEncoder<File>>);

impl Archive {
    fn add(&mut self, name: &str, content: &str) -> std::io::Result<()> {
        let content = without_url_secrets(content);
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(Clock::system().wall_ms().unsigned_abs() / 1000);
        self.0.append_data(&mut header, format!("ringwood-bundle/{name}"), content.as_bytes())
    }
}
