//! Measures and prints the figures of a loaded data set.

use std::time::Duration;

use anyhow::{Context, ensure};
use bench_query::system::System;
use stdx::Clock;

use crate::Bench;
use crate::cluster::Cluster;
use crate::data::DataSet;
use crate::loading::Loaded;
use crate::peer::Peer;
use crate::requests::Span;

pub(crate) const NO_RESULTS_CACHE: &str = "--query.results-cache-bytes=0";
/// A querier that was ended keeps its place in the ring for a moment, so single queriers stay out of it.
pub(crate) const ALONE: &str = "--query.share-slices=false";
/// CPU time is counted in steps of 10 ms for each process, so requests are repeated until they have taken this much.
const ENOUGH_CPU_MS: f64 = 1000.0;
/// The number of new queriers whose median time is reported.
const COLD_RUNS: usize = 3;
const QUERIERS: usize = 4;

/// The systems that have a data set.
pub(crate) struct Figures<'a> {
    pub(crate) bench: &'a Bench,
    pub(crate) set: DataSet,
    pub(crate) cluster: &'a Cluster<'a>,
    pub(crate) loaded: Loaded,
    pub(crate) peers: &'a [Peer],
}

impl Figures<'_> {
    pub(crate) async fn print(&self) -> anyhow::Result<()> {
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
        for Peer { kind, bytes_per_sample, .. } in self.peers {
            println!("  {kind:?}: {bytes_per_sample:.3}, ratio {:.2}", own / bytes_per_sample);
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
        let count = async |system: &System| {
            let answer = self.bench.get_json(system, &span.sample_count()).await?;
            Ok::<u64, anyhow::Error>(
                answer["data"]["result"][0]["value"][1].as_str().context("a system has no samples")?.parse()?,
            )
        };
        let own = count(&self.cluster.start_querier(1, &[ALONE]).await?).await?;
        for peer in self.peers {
            let other = count(&peer.system).await?;
            ensure!(own == other, "Ringwood has {own} samples of a metric, and {:?} has {other}", peer.kind);
        }
        Ok(())
    }

    async fn cold(&self, span: Span) -> anyhow::Result<()> {
        println!("a new querier with empty caches, the median of {COLD_RUNS}:");
        for (name, path) in span.compared(self.set) {
            let mut runs = Vec::new();
            for _ in 0..COLD_RUNS {
                let querier = self.cluster.start_querier(1, &[ALONE]).await?;
                let requests = self.cluster.store.requests();
                let cpu_ms = querier.cpu_ms()?;
                let start = Clock::system().now();
                self.bench.get(&querier, &path).await?;
                runs.push((
                    Clock::system().now() - start,
                    self.cluster.store.requests() - requests,
                    querier.cpu_ms()? - cpu_ms,
                ));
            }
            runs.sort_by_key(|(time, ..)| *time);
            let (time, requests, cpu_ms) = runs[COLD_RUNS / 2];
            println!("  {name}: {:.2} s, {requests} requests, {cpu_ms:.0} CPU ms", time.as_secs_f64());
        }
        Ok(())
    }

    async fn warm(&self, span: Span) -> anyhow::Result<()> {
        println!("CPU ms of all processes, with cached pages and without cached results:");
        let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE]).await?;
        for (name, path) in span.compared(self.set) {
            let own: f64 = self.repeated(&self.with_ingesters([&querier]), &path).await?.iter().sum();
            print!("  {name}: {own:.1}");
            for peer in self.peers {
                // Prometheus may exceed its own timeout, which is a result too.
                match self.repeated(&[&peer.system], &path).await {
                    Ok(other) => print!("; {:?} {:.1}, ratio {:.2}", peer.kind, other[0], own / other[0]),
                    Err(error) => print!("; {:?} fails: {error}", peer.kind),
                }
            }
            println!();
        }
        Ok(())
    }

    async fn refresh(&self, span: Span) -> anyhow::Result<()> {
        let querier = self.cluster.start_querier(1, &[ALONE]).await?;
        let cpu_ms = async |span: Span| {
            let before = querier.cpu_ms()? + self.cluster.cpu_ms()?;
            for path in span.dashboard() {
                self.bench.get(&querier, &path).await?;
            }
            anyhow::Ok(querier.cpu_ms()? + self.cluster.cpu_ms()? - before)
        };
        let first = cpu_ms(span.a_step_earlier()).await?;
        let again = cpu_ms(span).await?;
        println!(
            "CPU ms of a dashboard: {first:.0} at first, {again:.0} when it is refreshed, ratio {:.2}",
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
        println!("CPU ms of queriers for one heavy query:");
        for ((name, path), alone) in span.heavy().into_iter().zip(alone) {
            let each = self.repeated(&queriers.iter().collect::<Vec<_>>(), &path).await?;
            let all = each.iter().sum::<f64>();
            let most = each.iter().copied().fold(0.0, f64::max);
            println!(
                "  {name}: one {alone:.0}, {QUERIERS} {each:.0?}; largest share {:.0} %, ratio {:.2}",
                100.0 * most / all,
                all / alone
            );
        }
        queriers.into_iter().try_for_each(System::end)
    }

    async fn memory(&self, span: Span) -> anyhow::Result<()> {
        let peak_mib = async |span: Span| {
            let querier = self.cluster.start_querier(1, &[ALONE, NO_RESULTS_CACHE, "--query.cache-bytes=0"]).await?;
            let before = querier.reset_peak()?;
            self.bench.get(&querier, &span.total()).await?;
            anyhow::Ok([querier.peak()?, querier.peak()?.saturating_sub(before)].map(|kib| kib as f64 / 1024.0))
        };
        let month = peak_mib(Span::new(30, self.loaded.end_ms)).await?;
        let year = peak_mib(span).await?;
        println!("MiB of a new querier without caches for a sum of 20 rates, with as many steps:");
        for (at, name) in ["peak", "growth"].into_iter().enumerate() {
            println!(
                "  {name}: 30 days {:.1}, 13 months {:.1}, ratio {:.2}",
                month[at],
                year[at],
                year[at] / month[at]
            );
        }
        Ok(())
    }

    pub(crate) fn with_ingesters<'s>(&'s self, first: [&'s System; 1]) -> Vec<&'s System> {
        first.into_iter().chain(&self.cluster.ingesters).collect()
    }

    /// The CPU time in ms of each process for a request to the first one. A first request fills the caches, and does not count.
    pub(crate) async fn repeated(&self, systems: &[&System], path: &str) -> anyhow::Result<Vec<f64>> {
        let cpu_ms = || systems.iter().map(|system| system.cpu_ms()).collect::<anyhow::Result<Vec<f64>>>();
        self.bench.get(systems[0], path).await?;
        systems[0].wait_until_idle().await?;
        let before = cpu_ms()?;
        let mut count = 0;
        let mut spent = Vec::new();
        while count < 3 || spent.iter().sum::<f64>() < ENOUGH_CPU_MS {
            self.bench.get(systems[0], path).await?;
            count += 1;
            spent = cpu_ms()?.iter().zip(&before).map(|(now, before)| now - before).collect();
        }
        Ok(spent.into_iter().map(|ms| ms / f64::from(count)).collect())
    }
}
