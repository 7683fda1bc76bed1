//! Loads data into each system over its native write path.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use distributor::{Distributor, Outgoing};
use http_client::{HttpClient, Request};
use model::{Labels, ShardId, Slot, TargetId, TenantId};
use prost::Message;
use proto::entry;
use record::LayoutDefinition;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use transport::{Nodes, RequestIdentity, TcpNet};

use crate::data::{Fleet, Scrapes, Target, Times};

/// The number of ticks of all targets that are sent concurrently: no system accepts samples that are an hour late.
const TICKS_AT_ONCE: u64 = 20;
const LIMIT: Duration = Duration::from_secs(60);

/// Sends a fleet's samples as remote write 1.0, oldest first.
///
/// # Errors
/// The server's response if it rejects a request.
pub async fn remote_write(client: &HttpClient, url: &str, fleet: &Fleet) -> anyhow::Result<()> {
    for from in (0..fleet.times.count()).step_by(TICKS_AT_ONCE as usize) {
        let ticks = from..(from + TICKS_AT_ONCE).min(fleet.times.count());
        for target in &fleet.targets {
            post(client, url, encode([&target.scrapes(fleet.times, ticks.clone())])?).await?;
        }
    }
    Ok(())
}

/// A request of remote write 1.0 with these scrapes.
///
/// # Errors
/// If it is too large.
pub fn encode<'a>(scrapes: impl IntoIterator<Item = &'a Scrapes>) -> anyhow::Result<Bytes> {
    let mut request = Vec::new();
    scrapes.into_iter().for_each(|scrapes| put_series(scrapes, &mut request));
    Ok(snap::raw::Encoder::new().compress_vec(&request)?.into())
}

/// Sends a request of remote write 1.0. Like Prometheus, it repeats the request while the server is unavailable.
///
/// # Errors
/// The server's response if it rejects the request.
pub async fn post(client: &HttpClient, url: &str, body: Bytes) -> anyhow::Result<()> {
    let mut request = Request { method: http::Method::POST, body, ..Request::get(url.parse()?, LIMIT) };
    request.headers.insert("content-type", http::HeaderValue::from_static("application/x-protobuf"));
    request.headers.insert("content-encoding", http::HeaderValue::from_static("snappy"));
    let clock = Clock::system();
    let started = Clock::system().now();
    let response = loop {
        let response = client.send(request.clone()).await.with_context(|| format!("write to {url}"))?;
        if response.status != http::StatusCode::SERVICE_UNAVAILABLE || clock.now() - started > LIMIT {
            break response;
        }
        clock.sleep(Duration::from_millis(200)).await;
    };
    if !response.status.is_success() {
        bail!("{url}: {}: {}", response.status, String::from_utf8_lossy(&response.body));
    }
    Ok(())
}

/// `prometheus.Sample` in Prometheus' `prompb/remote.proto`.
#[derive(Clone, PartialEq, Message)]
struct WrittenSample {
    #[prost(double, tag = "1")]
    value: f64,
    #[prost(int64, tag = "2")]
    timestamp_ms: i64,
}

/// Appends the series of a target to a `prometheus.WriteRequest`. Generated messages would allocate each name and value, which
/// takes minutes for a benchmark.
fn put_series(target: &Scrapes, request: &mut Vec<u8>) {
    let mut series = Vec::new();
    let mut field = Vec::new();
    let mut pairs = Vec::new();
    for (at, own) in target.series.iter().enumerate() {
        series.clear();
        pairs.extend(own.iter().chain(target.common.iter()));
        pairs.sort_unstable();
        for (name, value) in pairs.drain(..) {
            field.clear();
            put_field(1, name.as_bytes(), &mut field);
            put_field(2, value.as_bytes(), &mut field);
            put_field(1, &field, &mut series);
        }
        for (timestamp_ms, values) in &target.rows {
            field.clear();
            WrittenSample { value: values[at], timestamp_ms: *timestamp_ms }
                .encode(&mut field)
                .expect("a vector grows");
            put_field(2, &field, &mut series);
        }
        put_field(1, &series, request);
    }
}

/// Appends a length-delimited field of Protocol Buffers, with a number below 16.
fn put_field(number: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(number << 3 | 2);
    prost::encode_length_delimiter(bytes.len(), out).expect("a vector grows");
    out.extend_from_slice(bytes);
}

/// A client that writes to a Ringwood cluster like a scraper.
pub struct Ringwood {
    client: Arc<cluster_state::Client>,
    distributor: Distributor,
    tasks: Tasks,
}

impl Ringwood {
    /// Connects to an ingester.
    pub async fn connect(address: &str) -> Self {
        let tasks = Tasks::new();
        let registry = Registry::new();
        let clock = Clock::system();
        let rng = Rng::from_entropy();
        let nodes = Nodes::new(Arc::new(TcpNet), RequestIdentity::new());
        let config = cluster_state::ClientConfig {
            seeds: vec![address.to_owned()],
            gateway: None,
            catalog: false,
            nodes: nodes.clone(),
            clock: clock.clone(),
            rng: rng.fork(),
        };
        let client = Arc::new(cluster_state::Client::start(config, &tasks));
        while client.state().shard_map.is_none() {
            clock.sleep(Duration::from_millis(20)).await;
        }
        let config = distributor::Config::default();
        let distributor = Distributor::new(config, nodes, client.clone(), clock, rng, &registry, &tasks);
        Self { client, distributor, tasks }
    }

    /// The shard of a target.
    pub fn shard_of(&self, target: &Target) -> Option<ShardId> {
        let slot = slot_of(&target.common, &target.series);
        self.client.state().shard_map.as_ref().map(|map| map.shard_of(slot))
    }

    /// The client of meta.
    pub fn meta(&self) -> &cluster_state::Client {
        &self.client
    }

    /// Sends one scrape of a target. Returns when it is stored.
    ///
    /// # Errors
    /// If it is not stored.
    pub async fn append_tick(&self, target: &Target, times: Times, tick: u64) -> anyhow::Result<()> {
        self.append_scrapes(&[target.scrapes(times, tick..tick + 1)]).await
    }

    /// Sends a fleet's samples as scrapes of its targets, oldest first.
    ///
    /// # Errors
    /// If a scrape is not stored.
    pub async fn append(&self, fleet: &Fleet) -> anyhow::Result<()> {
        for from in (0..fleet.times.count()).step_by(TICKS_AT_ONCE as usize) {
            let ticks = from..(from + TICKS_AT_ONCE).min(fleet.times.count());
            let scrapes = fleet.targets.iter().map(|target| target.scrapes(fleet.times, ticks.clone()));
            self.append_scrapes(&scrapes.collect::<Vec<_>>()).await?;
        }
        Ok(())
    }

    /// Sends scrapes at once. The first one of each target has the definition of its series.
    ///
    /// # Errors
    /// If a scrape is not stored.
    pub async fn append_scrapes(&self, scrapes: &[Scrapes]) -> anyhow::Result<()> {
        self.append_all(scrapes.iter().flat_map(records).collect()).await
    }

    async fn append_all(&self, records: Vec<Outgoing>) -> anyhow::Result<()> {
        for delivery in self.distributor.append(records).await {
            let answer = delivery.context("append a scrape")?;
            // A scrape is sent again if its response was lost.
            if !matches!(answer.outcome(), entry::Outcome::Stored | entry::Outcome::Duplicate) {
                bail!("a scrape was answered with {:?}: {}", answer.outcome(), answer.reason);
            }
        }
        Ok(())
    }

    /// Closes the connections.
    pub async fn end(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

/// The slot of a target with these labels.
pub fn slot_of(common: &Labels, series: &[Labels]) -> Slot {
    ring::slot_of_target(TargetId(definition(common, series).hash().0), 0)
}

fn definition(common: &Labels, series: &[Labels]) -> LayoutDefinition {
    LayoutDefinition { common: common.clone(), series: series.to_vec(), families: Vec::new() }
}

fn records(scrapes: &Scrapes) -> impl Iterator<Item = Outgoing> {
    let layout = definition(&scrapes.common, &scrapes.series);
    // A target has a single layout, so the layout's hash identifies the target as well.
    let hash = layout.hash().0;
    scrapes.rows.iter().enumerate().map(move |(at, (time_ms, values))| {
        let mut row = Vec::new();
        chunk::row::encode(values, None, None, &mut row);
        let scrape = entry::Scrape {
            target_id: Bytes::copy_from_slice(&hash.to_be_bytes()),
            parts: 1,
            owner_epoch: 1,
            tick_ms: *time_ms,
            timestamp_ms: *time_ms,
            interval_ms: scrapes.interval_ms,
            layout: Bytes::copy_from_slice(&hash.to_be_bytes()),
            definition: (at == 0).then(|| record::encode_definition(&layout)),
            row: row.into(),
            ..Default::default()
        };
        let record = entry::Record {
            tenant: TenantId::DEFAULT.to_owned(),
            record: Some(entry::record::Record::Scrape(scrape)),
            ring: String::new(),
            slots: None,
            verdict: None,
            feature_level: 0,
        };
        Outgoing { slot: ring::slot_of_target(TargetId(hash), 0), record, samples: values.len() as u32, repair: None }
    })
}
