//! The use of resources in each phase of a run, and how it grows with the cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::meters::Used;

/// What a machine uses in a second of virtual time.
#[derive(Clone, Copy, Debug)]
pub struct Rates {
    /// The pieces of data that it sends or receives.
    pub packets: f64,
    /// Their bytes.
    pub bytes: f64,
    /// The real time for which its tasks run, in ms. Unlike the others, it differs between runs.
    pub running_ms: f64,
}

/// A part of a run.
#[derive(Clone, Debug)]
pub struct Phase {
    /// What happens.
    pub name: &'static str,
    /// How long that takes, in virtual time.
    pub length: Duration,
    /// The rates of the busiest ingester, which is the leader of meta, of the median one, and of the median scraper.
    pub rates: [(&'static str, Rates); 3],
}

impl Phase {
    pub(super) fn new(name: &'static str, length: Duration, used: &BTreeMap<Arc<str>, Used>) -> Self {
        let rates = |role: &str, position: fn(usize) -> usize| {
            let rate = |figure: fn(&Used) -> f64| {
                let of_role = used.iter().filter(|(machine, _)| machine.starts_with(role));
                let mut all: Vec<f64> = of_role.map(|(_, used)| figure(used)).collect();
                all.sort_by(f64::total_cmp);
                all[position(all.len())] / length.as_secs_f64()
            };
            Rates {
                packets: rate(|used| used.packets as f64),
                bytes: rate(|used| used.bytes as f64),
                running_ms: rate(|used| used.running.as_secs_f64() * 1000.0),
            }
        };
        let rates = [
            ("busiest ingester", rates("ingester", |count| count - 1)),
            ("median ingester", rates("ingester", |count| count / 2)),
            ("median scraper", rates("scraper", |count| count / 2)),
        ];
        Self { name, length, rates }
    }
}

/// The phases of a small cluster and of a large one. It is displayed as a table of the large one, with the ratios to the small one.
pub struct Growth {
    /// The phases of the small cluster.
    pub small: Vec<Phase>,
    /// Those of the large one.
    pub large: Vec<Phase>,
}

impl Growth {
    /// For each phase and kind of machine: their names, the rates in the large cluster, and the ratios to those in the small one.
    pub fn rows(&self) -> impl Iterator<Item = (&Phase, &'static str, Rates, Rates)> {
        self.small.iter().zip(&self.large).flat_map(|(small, phase)| {
            small.rates.iter().zip(&phase.rates).map(move |((_, small), (machine, large))| {
                let ratios = Rates {
                    packets: large.packets / small.packets,
                    bytes: large.bytes / small.bytes,
                    running_ms: large.running_ms / small.running_ms,
                };
                (phase, *machine, *large, ratios)
            })
        })
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| phase | seconds | machine | packets/s | kB/s | running ms/s |")?;
        writeln!(f, "| --- | --- | --- | --- | --- | --- |")?;
        for (phase, machine, rates, ratios) in self.rows() {
            write!(f, "| {} | {:.1} | {machine} ", phase.name, phase.length.as_secs_f64())?;
            write!(f, "| {:.0} ({:.1}) ", rates.packets, ratios.packets)?;
            write!(f, "| {:.1} ({:.1}) ", rates.bytes / 1000.0, ratios.bytes)?;
            writeln!(f, "| {:.1} ({:.1}) |", rates.running_ms, ratios.running_ms)?;
        }
        Ok(())
    }
}
