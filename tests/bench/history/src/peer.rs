//! The other systems, on local disks.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use bench_query::load;
use bench_query::system::System;
use processes::free_ports;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use stdx::Clock;

use crate::data::{DataSet, HOUR_MS, Timeline};
use crate::loading::{Loaded, read_state, write_state};
use crate::store::files_below;
use crate::{Bench, progress};

/// Both systems begin some of their background work only after a pause.
const SETTLING: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    VictoriaMetrics,
    Prometheus,
}

/// A running system that has the same samples as Ringwood, and no cache of results.
pub(crate) struct Peer {
    pub(crate) kind: Kind,
    pub(crate) system: System,
    /// Of the past, after it was merged.
    pub(crate) bytes_per_sample: f64,
}

#[derive(Serialize, Deserialize)]
struct State {
    end_ms: i64,
    bytes_per_sample: f64,
}

impl Peer {
    /// Starts a system, and sends it the samples that it lacks.
    pub(crate) async fn load(
        bench: &Bench,
        (kind, program): (Kind, &Path),
        set: DataSet,
        folder: &Path,
        loaded: &Loaded,
    ) -> anyhow::Result<Self> {
        let folder = folder.join(format!("{kind:?}").to_lowercase());
        let known = read_state::<State>(&folder)?;
        let port = free_ports(1)[0];
        let arguments = kind.arguments(&folder, port)?;
        let system = System::start(&bench.client, (program, &arguments), port, &folder.with_extension("log")).await?;
        let mut peer = Self { kind, system, bytes_per_sample: 0.0 };
        progress(set, &format!("loading {kind:?}"));
        let mut timeline = Timeline::new(set, loaded.start_ms, known.as_ref().map_or(loaded.start_ms, |it| it.end_ms));
        peer.bytes_per_sample = match known {
            Some(state) => state.bytes_per_sample,
            None => {
                peer.send(bench, &mut timeline, loaded.past_end_ms).await?;
                peer.measure_bytes(bench, &folder, loaded.past_samples).await?
            }
        };
        peer.send(bench, &mut timeline, loaded.end_ms).await?;
        write_state(&folder, &State { end_ms: loaded.end_ms, bytes_per_sample: peer.bytes_per_sample })?;
        Ok(peer)
    }

    /// Sends samples an hour at a time, since Prometheus refuses those that are later. Waits until they are readable.
    async fn send(&self, bench: &Bench, timeline: &mut Timeline, end_ms: i64) -> anyhow::Result<()> {
        let url = format!("{}/api/v1/write", self.system.url);
        while timeline.time_ms < end_ms {
            let scrapes = timeline.until(end_ms.min(timeline.time_ms + HOUR_MS));
            load::post(&bench.client, &url, load::encode(&scrapes)?).await?;
        }
        if self.kind == Kind::VictoriaMetrics {
            bench.get(&self.system, "/internal/force_flush").await?;
        }
        self.settle().await
    }

    async fn settle(&self) -> anyhow::Result<()> {
        self.system.wait_until_idle().await?;
        Clock::system().sleep(SETTLING).await;
        self.system.wait_until_idle().await
    }

    /// VictoriaMetrics merges all its parts first. Of Prometheus only the blocks count, without the head and its log.
    async fn measure_bytes(&self, bench: &Bench, folder: &Path, samples: u64) -> anyhow::Result<f64> {
        if self.kind == Kind::VictoriaMetrics {
            bench.get(&self.system, "/internal/force_merge").await?;
            self.settle().await?;
            return Ok(files_below(&folder.join("data")).1 as f64 / samples as f64);
        }
        let mut bytes = 0;
        let mut samples = 0;
        for entry in std::fs::read_dir(folder)? {
            let block = entry?.path();
            if block.is_dir() && block.join("meta.json").try_exists()? {
                let meta: Value = serde_json::from_slice(&std::fs::read(block.join("meta.json"))?)?;
                samples += meta["stats"]["numSamples"].as_u64().context("a block has no number of samples")?;
                bytes += files_below(&block).1;
            }
        }
        Ok(bytes as f64 / samples as f64)
    }
}

impl Kind {
    fn arguments(self, folder: &Path, port: u16) -> anyhow::Result<Vec<String>> {
        Ok(match self {
            Self::VictoriaMetrics => vec![
                format!("-storageDataPath={}", folder.display()),
                format!("-httpListenAddr=127.0.0.1:{port}"),
                "-retentionPeriod=3y".to_owned(),
                "-search.disableCache".to_owned(),
                "-search.latencyOffset=0s".to_owned(),
            ],
            Self::Prometheus => {
                let configuration = folder.with_extension("yml");
                std::fs::write(&configuration, "scrape_configs: []\n")?;
                vec![
                    format!("--config.file={}", configuration.display()),
                    format!("--storage.tsdb.path={}", folder.display()),
                    format!("--web.listen-address=127.0.0.1:{port}"),
                    "--web.enable-remote-write-receiver".to_owned(),
                    "--storage.tsdb.retention.time=3y".to_owned(),
                    // Thousands of blocks of two hours would take hours to load.
                    "--storage.tsdb.min-block-duration=1d".to_owned(),
                ]
            }
        })
    }
}
