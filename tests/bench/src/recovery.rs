//! Recovery benchmark: how fast a cluster recovers from faults, and its CPU usage when idle.

mod cluster;
mod heal;
mod leaders;
mod leaving;
mod probes;

use std::time::Duration;

pub(crate) use self::cluster::Cluster;
use self::probes::Probes;
use crate::harness::{Programs, Server, Table};

/// Measures how fast three ingesters recover from faults, and their CPU usage when idle. The cluster grows to six at the end.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// Shards of the cluster.
    #[arg(long, default_value_t = 64)]
    shards: u32,
    /// How long the cluster idles.
    #[arg(long, default_value_t = 60)]
    idle_seconds: u64,
    /// The number of leaders to kill, and of leaderships to transfer.
    #[arg(long, default_value_t = 30)]
    losses: usize,
    /// Series for the restart and recovery tests, with two hours of samples, one every 15 seconds.
    #[arg(long, default_value_t = 1_000_000)]
    series: usize,
}

/// A row of the results.
struct Measurement {
    what: String,
    wanted: &'static str,
    measured: String,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    // Samples from two hours ago must still be accepted.
    let options = ["--storage.local-retention=1000d", &format!("--shards={}", flags.shards)];
    let mut cluster = Cluster::start(programs, &options).await?;
    eprintln!("idle");
    let mut figures = vec![idle(&cluster, flags).await?];
    let probes = Probes::connect(&cluster).await?;
    eprintln!("killing leaders");
    figures.push(leaders::losses(&mut cluster, &probes, flags.losses).await?);
    eprintln!("transferring leaderships");
    figures.push(leaders::moves(&cluster, &probes, flags.losses).await?);
    eprintln!("writing {} series", flags.series);
    heal::load(&cluster, flags.series).await?;
    eprintln!("cancelling queries");
    figures.push(leaving::leaving(&mut cluster).await?);
    eprintln!("restarting an ingester");
    figures.extend(heal::restart(&mut cluster, flags.series).await?);
    eprintln!("wiping an ingester's disk");
    figures.push(heal::wiped(&mut cluster, flags.series).await?);
    eprintln!("adding three ingesters and draining one");
    figures.push(heal::drain(&mut cluster, &probes).await?);
    probes.end().await;
    print(&figures);
    Ok(())
}

async fn idle(cluster: &Cluster<'_>, flags: &Flags) -> anyhow::Result<Measurement> {
    /// The time until all start-up work is done.
    const REST: Duration = Duration::from_secs(15);
    cluster.clock.sleep(REST).await;
    let used = || cluster.system.servers.iter().map(Server::cpu_ms).collect::<anyhow::Result<Vec<f64>>>();
    let before = used()?;
    cluster.clock.sleep(Duration::from_secs(flags.idle_seconds)).await;
    let cores = before.iter().zip(used()?).map(|(before, after)| (after - before) / 1000.0 / flags.idle_seconds as f64);
    let cores: Vec<String> = cores.map(|cores| format!("{cores:.3}")).collect();
    Ok(Measurement {
        what: format!("{} shards on three ingesters, idle", flags.shards),
        wanted: "0.02 cores each",
        measured: format!("{} cores", cores.join(", ")),
    })
}

fn print(figures: &[Measurement]) {
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    println!("All processes on one machine with {cores} cores.");
    let table = Table::new("what", &["wanted", "measured"]);
    for Measurement { what, wanted, measured } in figures {
        table.row(what, [(*wanted).to_owned(), measured.clone()]);
    }
}

/// Formats a number of series.
fn thousands(series: usize) -> String {
    format!("{} k", series / 1000)
}

/// The quantile of durations, in ms; `thousandths` is the quantile times 1000.
fn quantile(durations: &mut [Duration], thousandths: usize) -> u128 {
    durations.sort_unstable();
    let at = (durations.len() * thousandths).div_ceil(1000).saturating_sub(1);
    durations.get(at).map_or(0, Duration::as_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_measured_durations() {
        let mut hundred: Vec<Duration> = (1..=100).rev().map(Duration::from_millis).collect();
        assert_eq!([500, 990, 1000].map(|thousandths| quantile(&mut hundred, thousandths)), [50, 99, 100]);
        assert_eq!(quantile(&mut [], 500), 0);
        assert_eq!(quantile(&mut [Duration::from_millis(7)], 10), 7);
    }
}
