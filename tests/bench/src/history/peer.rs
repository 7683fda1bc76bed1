//! The other systems, on local disks.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stdx::Clock;

use super::data::{DataSet, HOUR_MS, Timeline};
use super::loading::{Loaded, read_state, write_state};
use super::progress;
use crate::harness::{Blocks, Layout, Programs, RECEIVER, Setup, System, bytes_below, write_request};

/// Both systems begin some of their background work only after a pause.
const SETTLING: Duration = Duration::from_secs(10);

/// A running system that has the same samples as Ringwood, and no cache of results.
pub(super) struct Peer<'a> {
    pub(super) layout: Layout,
    pub(super) system: System<'a>,
    /// Of the past, after it was merged.
    pub(super) bytes_per_sample: f64,
}

#[derive(Serialize, Deserialize)]
struct State {
    end_ms: i64,
    bytes_per_sample: f64,
}

impl<'a> Peer<'a> {
    /// Starts a system, and sends it the samples that it lacks.
    pub(super) async fn load(
        programs: &'a Programs,
        layout: Layout,
        set: DataSet,
        folder: &Path,
        loaded: &Loaded,
    ) -> anyhow::Result<Self> {
        let setup = Setup {
            folder: Some(folder),
            // Thousands of blocks of two hours would take hours to load.
            prometheus_flags: &[RECEIVER, "--storage.tsdb.retention.time=3y", "--storage.tsdb.min-block-duration=1d"],
            victoria_flags: &["-retentionPeriod=3y"],
            ..Setup::default()
        };
        let folder = folder.join(layout.folder_name());
        let known = read_state::<State>(&folder)?;
        let mut peer = Self { layout, system: System::start(programs, layout, setup).await?, bytes_per_sample: 0.0 };
        progress(set, &format!("loading {}", layout.name()));
        let mut timeline = Timeline::new(set, loaded.start_ms, known.as_ref().map_or(loaded.start_ms, |it| it.end_ms));
        peer.bytes_per_sample = match known {
            Some(state) => state.bytes_per_sample,
            None => {
                peer.send(&mut timeline, loaded.past_end_ms).await?;
                peer.measure_bytes(&folder, loaded.past_samples).await?
            }
        };
        peer.send(&mut timeline, loaded.end_ms).await?;
        write_state(&folder, &State { end_ms: loaded.end_ms, bytes_per_sample: peer.bytes_per_sample })?;
        Ok(peer)
    }

    /// Sends samples an hour at a time, since Prometheus refuses those that are later. Waits until they are readable.
    async fn send(&self, timeline: &mut Timeline, end_ms: i64) -> anyhow::Result<()> {
        while timeline.time_ms < end_ms {
            let scrapes = timeline.until(end_ms.min(timeline.time_ms + HOUR_MS));
            self.system.client().push(write_request(&scrapes)?).await?;
        }
        if self.layout == Layout::Victoria {
            self.system.client().get("/internal/force_flush").await?;
        }
        self.settle().await
    }

    async fn settle(&self) -> anyhow::Result<()> {
        self.system.servers[0].wait_until_idle().await?;
        Clock::system().sleep(SETTLING).await;
        self.system.servers[0].wait_until_idle().await
    }

    /// VictoriaMetrics merges all its parts first. Of Prometheus only the blocks count, without the head and its log.
    async fn measure_bytes(&self, folder: &Path, samples: u64) -> anyhow::Result<f64> {
        if self.layout == Layout::Victoria {
            self.system.client().get("/internal/force_merge").await?;
            self.settle().await?;
            return Ok(bytes_below(&folder.join("data")) as f64 / samples as f64);
        }
        Ok(Blocks::below(folder)?.bytes_per_sample())
    }
}
