//! Measures and prints the figures of a loaded data set.

use std::time::Duration;

use anyhow::ensure;
use stdx::Clock;

use super::Bench;
use super::cluster::Cluster;
use super::data::DataSet;
use super::loading::Loaded;
use super::peer::Peer;
use super::requests::Span;
use crate::harness::{MIB, Memory, NO_RESULTS_CACHE, Server, Table};

/// A querier that was ended keeps its place in the ring for a moment, so single queriers stay out of it.
pub(super) const ALONE: &str = "--query.share-slices=false";
/// CPU time is counted in steps of 10 ms for each process, so requests are repeated until they have taken this much.
const ENOUGH_CPU_MS: f64 = 1000.0;
/// The number of new queriers whose median time is reported.
const COLD_RUNS: usize = 3;
const QUERIERS: usize = 4;

/// The systems that have a data set.
pub(super) struct Figures<'a> {
    pub(super) bench: &'a Bench<'a>,
    pub(super) set: DataSet,
    pub(super) cluster: &'a Cluster<'a>,
    pub(super) loaded: Loaded,
    pub(super) peers: &'a [Peer<'a>],
}

impl Figures<'_> {
    pub(super) async fn print(&self) -> anyhow::Result<()> {
        self.at_rest();
        if self.set == DataSet::Pushed {
            return Ok(());
        }
        let span = Span::new(self.set.shape().days, self.loaded.end_ms);
        self.check_samples(span).await?;
        if self.set == DataSet::Dense {
            return self.downsampled(span).await;
        }
        self.cluster.store.set_delay(self.bench.flags.delay_ms);
        self.cold(span).await?;
        self.warm(span).await?;
        if self.set == DataSet::Year {
            self.memory(span).await?;
            return self.downsampled(span).await;
        }
        self.refresh(span).await?;
        self.shared(span).await
    }

    fn at_rest(&self) {
        let Loaded { past_blocks, past_samples, objects, object_bytes, appended_samples, .. } = self.loaded;
        let own = object_bytes as f64 / past_samples as f64;
        println!(
            "\n## {}: {past_samples} samples in {past_blocks} blocks, merged into {objects} objects\n",
            self.set.shape().name
        );
        println!("bytes per sample at rest: {own:.3}");
        for Peer { layout, bytes_per_sample, .. } in self.peers {
            println!("  {}: {bytes_per_sample:.3}, ratio {:.2}", layout.name(), own / bytes_per_sample);
        }
        if appended_samples > 0 {
            let merging = 1000.0 * self.loaded.compaction_cpu_ms / past_samples as f64;
            let storing = 1000.0 * self.loaded.append_cpu_ms / appended_samples as f64;
            println!(
                "CPU s per million samples: compaction {merging:.3}, storing {storing:.3}, ratio {:.2}",
                merging / storing
            );
        }
    }

    async fn check_samples(&self, span: Span) -> anyhow::Result<()> {
        let own = span.sample_count(&self.cluster.start_querier(1, &[ALONE]).await?.client).await?;
        ensure!(own > 0.0, "Ringwood has no samples");
        for peer in self.peers {
            let other = span.sample_count(peer.system.client()).await?;
            ensure!(own == other, "Ringwood has {own} samples of a metric, and {} has {other}", peer.layout.name());
        }
        Ok(())
    }

    async fn cold(&self, span: Span) -> anyhow::Result<()> {
        let table = Table::new(&format!("a new querier, the median of {COLD_RUNS}"), &["s", "requests", "CPU ms"]);
        for (name, path) in span.compared(self.set) {
            let mut runs = Vec::new();
            for _ in 0..COLD_RUNS {
                let querier = self.cluster.start_querier(1, &[ALONE]).await?;
                let requests = self.cluster.store.requests();
                let cpu_ms = querier.cpu_ms()?;
                let start = Clock::system().now();
                querier.client.get(&path).await?;
                runs.push((
                    Clock::system().now() - start,
                    self.cluster.store.requests() - requests,
                    querier.cpu_ms()? - cpu_ms,
                ));
            }
            runs.sort_by_key(|(time, ..)| *time);
            let (time, requests, cpu_ms) = runs[COLD_RUNS / 2];
            table.row(name, [format!("{:.2}", time.as_secs_f64()), requests.to_string(), format!("{cpu_ms:.0}")]);
        }
        Ok(())
    }

    async fn warm(&self, span: Span) -> anyhow::Result<()> {
        let table = self.table_with_peers("CPU ms with cached pages, without cached results", &["Ringwood"]);
        let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE]).await?;
        for (name, path) in span.compared(self.set) {
            let own = self.cluster_cpu_ms(&querier, &path).await?;
            table.row(name, [format!("{own:.1}")].into_iter().chain(self.peer_cells(&path, own).await));
        }
        Ok(())
    }

    async fn refresh(&self, span: Span) -> anyhow::Result<()> {
        let querier = self.cluster.start_querier(1, &[ALONE]).await?;
        let cpu_ms = async |span: Span| {
            let before = querier.cpu_ms()? + self.cluster.ingesters.cpu_ms()?;
            for path in span.dashboard() {
                querier.client.get(&path).await?;
            }
            anyhow::Ok(querier.cpu_ms()? + self.cluster.ingesters.cpu_ms()? - before)
        };
        let first = cpu_ms(span.a_step_earlier()).await?;
        let again = cpu_ms(span).await?;
        println!(
            "\nCPU ms of a dashboard: {first:.0} at first, {again:.0} when it is refreshed, ratio {:.2}",
            again / first
        );
        Ok(())
    }

    async fn shared(&self, span: Span) -> anyhow::Result<()> {
        let mut queriers = vec![self.cluster.start_querier(1, &[NO_RESULTS_CACHE]).await?];
        let mut alone = Vec::new();
        for (_, path) in span.heavy() {
            alone.push(self.repeated(&[&queriers[0]], &path).await?[0]);
        }
        for number in 2..=QUERIERS {
            queriers.push(self.cluster.start_querier(number, &[NO_RESULTS_CACHE]).await?);
        }
        // They learn of each other with their next leases.
        Clock::system().sleep(Duration::from_secs(10)).await;
        let table = Table::new("CPU ms of queriers for a heavy query", &["one", "each", "largest share %", "ratio"]);
        for ((name, path), alone) in span.heavy().into_iter().zip(alone) {
            let each = self.repeated(&queriers.iter().collect::<Vec<_>>(), &path).await?;
            let all = each.iter().sum::<f64>();
            let most = each.iter().copied().fold(0.0, f64::max);
            let share = format!("{:.0}", 100.0 * most / all);
            table.row(name, [format!("{alone:.0}"), format!("{each:.0?}"), share, format!("{:.2}", all / alone)]);
        }
        queriers.into_iter().try_for_each(Server::end)
    }

    async fn memory(&self, span: Span) -> anyhow::Result<()> {
        let peak_mib = async |span: Span| {
            let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE, "--query.cache-bytes=0"]).await?;
            let before = querier.reset_peak()?;
            querier.client.get(&span.total()).await?;
            let peak = querier.bytes(Memory::Peak)?;
            anyhow::Ok([peak / MIB, (peak - before).max(0.0) / MIB])
        };
        let month = peak_mib(Span::new(30, self.loaded.end_ms)).await?;
        let year = peak_mib(span).await?;
        let title = "MiB of a new querier without caches for a sum of 20 rates, with as many steps";
        let table = Table::new(title, &["30 days", "13 months", "ratio"]);
        for ((name, month), year) in ["peak", "growth"].into_iter().zip(month).zip(year) {
            table.row(name, [format!("{month:.1}"), format!("{year:.1}"), format!("{:.2}", year / month)]);
        }
        Ok(())
    }

    /// A table whose last columns are for [`Self::peer_cells`].
    pub(super) fn table_with_peers(&self, title: &str, columns: &[&str]) -> Table {
        let peers: Vec<&str> = self.peers.iter().map(|peer| peer.layout.name()).collect();
        Table::new(title, &[columns, &peers].concat())
    }

    /// The CPU time of each other system for a request, and the ratio of Ringwood's to it.
    pub(super) async fn peer_cells(&self, path: &str, own_ms: f64) -> Vec<String> {
        let mut cells = Vec::new();
        for peer in self.peers {
            // Prometheus may exceed its own timeout, which is a result too.
            cells.push(match self.repeated(&[&peer.system.servers[0]], path).await {
                Ok(other) => format!("{:.1}, ratio {:.2}", other[0], own_ms / other[0]),
                Err(error) => format!("fails: {}", stdx::error_chain(error.as_ref())),
            });
        }
        cells
    }

    /// The CPU time of a querier and all ingesters for a request.
    pub(super) async fn cluster_cpu_ms(&self, querier: &Server, path: &str) -> anyhow::Result<f64> {
        let servers: Vec<_> = [querier].into_iter().chain(&self.cluster.ingesters.servers).collect();
        Ok(self.repeated(&servers, path).await?.iter().sum())
    }

    /// The CPU time in ms of each process for a request to the first one. A first request fills the caches, and does not count.
    async fn repeated(&self, servers: &[&Server], path: &str) -> anyhow::Result<Vec<f64>> {
        let cpu_ms = || servers.iter().map(|server| server.cpu_ms()).collect::<anyhow::Result<Vec<f64>>>();
        servers[0].client.get(path).await?;
        servers[0].wait_until_idle().await?;
        let before = cpu_ms()?;
        let mut count = 0;
        let mut spent = Vec::new();
        while count < 3 || spent.iter().sum::<f64>() < ENOUGH_CPU_MS {
            servers[0].client.get(path).await?;
            count += 1;
            spent = cpu_ms()?.iter().zip(&before).map(|(now, before)| now - before).collect();
        }
        Ok(spent.into_iter().map(|ms| ms / f64::from(count)).collect())
    }
}
