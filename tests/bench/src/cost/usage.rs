//! Measures the CPU time, memory and traffic of all processes for a period.

use std::ops::Range;
use std::time::Duration;

use stdx::Clock;

use super::report::Report;
use super::systems::Systems;
use crate::harness::{MIB, Memory, Server, System, Table, Traffic};

/// The memory at the end is the mean of this many seconds, in which Go collects garbage at least once.
const END_SECONDS: usize = 120;
const TRAFFIC_SECONDS: u64 = 10;

/// A period that was measured.
pub(super) struct Period {
    pub(super) name: &'static str,
    pub(super) seconds: u64,
    pub(super) end_ms: i64,
    /// The bytes that were sent to each system.
    pub(super) sent_bytes: Vec<Option<u64>>,
}

/// The usage of a process or of a system.
#[derive(Default)]
struct Usage {
    millicores: f64,
    /// The anonymous memory in each second.
    mebibytes: Vec<f64>,
}

/// Measures one system.
pub(super) struct Meter<'a> {
    system: &'a System<'a>,
    start_cpu_ms: Vec<f64>,
    processes: Vec<Usage>,
    total: Usage,
    traffic: Option<Traffic>,
}

/// Prints the figures of each process, and adds those of the systems to the report.
pub(super) async fn measure(
    name: &'static str,
    seconds: u64,
    systems: &Systems<'_>,
    report: &mut Report,
) -> anyhow::Result<Period> {
    let meters = systems.all.iter().map(|system| Meter::start(system, systems.traffic(system)));
    let mut meters = meters.collect::<anyhow::Result<Vec<_>>>()?;
    let sent_before = poll_traffic(&mut meters)?;
    sample_for(seconds, &mut meters).await?;
    let end_ms = Clock::system().wall_ms();
    let sent_after = poll_traffic(&mut meters)?;

    let table = Table::new(&format!("{name}, {seconds} s"), &["millicores", "mean MiB", "peak MiB", "MiB at the end"]);
    for meter in &meters {
        meter.print(&table);
    }
    let totals = || meters.iter().map(|meter| &meter.total);
    report.ratios(&format!("{name}, millicores"), 1, totals().map(|total| total.millicores));
    report.ratios(&format!("{name}, MiB at the end"), 0, totals().map(Usage::at_end));
    report.ratios(&format!("{name}, peak MiB"), 0, totals().map(Usage::peak));
    let sent_bytes = sent_after.into_iter().zip(sent_before).map(|(after, before)| Some(after? - before?)).collect();
    Ok(Period { name, seconds, end_ms, sent_bytes })
}

/// Reads the usage of all processes once in each second. The meters must have been started just before.
pub(super) async fn sample_for(seconds: u64, meters: &mut [Meter<'_>]) -> anyhow::Result<()> {
    let clock = Clock::system();
    let start = clock.now();
    for second in 1..=seconds {
        clock.sleep_until(start + Duration::from_secs(second)).await;
        for meter in &mut *meters {
            meter.sample(clock.now() - start)?;
        }
        if second.is_multiple_of(TRAFFIC_SECONDS) && second < seconds {
            poll_traffic(meters)?;
        }
    }
    Ok(())
}

fn poll_traffic(meters: &mut [Meter<'_>]) -> anyhow::Result<Vec<Option<u64>>> {
    meters.iter_mut().map(|meter| meter.traffic.as_mut().map(Traffic::poll).transpose()).collect()
}

impl<'a> Meter<'a> {
    pub(super) fn start(system: &'a System<'a>, traffic: Option<Traffic>) -> anyhow::Result<Self> {
        let start_cpu_ms = system.servers.iter().map(Server::cpu_ms).collect::<anyhow::Result<_>>()?;
        let processes = system.servers.iter().map(|_| Usage::default()).collect();
        Ok(Self { system, start_cpu_ms, processes, total: Usage::default(), traffic })
    }

    /// The CPU use of the processes at some positions in [`System::servers`].
    pub(super) fn millicores(&self, processes: Range<usize>) -> f64 {
        self.processes[processes].iter().map(|usage| usage.millicores).sum()
    }

    /// The memory of the processes at some positions in [`System::servers`], at the end of the period.
    pub(super) fn mebibytes(&self, processes: Range<usize>) -> f64 {
        self.processes[processes].iter().map(Usage::at_end).sum()
    }

    fn sample(&mut self, elapsed: Duration) -> anyhow::Result<()> {
        for ((server, usage), start_ms) in self.system.servers.iter().zip(&mut self.processes).zip(&self.start_cpu_ms) {
            usage.mebibytes.push(server.bytes(Memory::Anonymous)? / MIB);
            usage.millicores = (server.cpu_ms()? - start_ms) / elapsed.as_secs_f64();
        }
        self.total.mebibytes.push(self.processes.iter().filter_map(|usage| usage.mebibytes.last()).sum());
        self.total.millicores = self.processes.iter().map(|usage| usage.millicores).sum();
        Ok(())
    }

    fn print(&self, table: &Table) {
        table.row(self.system.layout.name(), self.total.cells());
        if self.processes.len() > 1 {
            for (server, usage) in self.system.servers.iter().zip(&self.processes) {
                table.row(&format!("- {}", server.name()), usage.cells());
            }
        }
    }
}

impl Usage {
    fn peak(&self) -> f64 {
        self.mebibytes.iter().copied().fold(0.0, f64::max)
    }

    fn at_end(&self) -> f64 {
        mean(&self.mebibytes[self.mebibytes.len().saturating_sub(END_SECONDS)..])
    }

    fn cells(&self) -> [String; 4] {
        [self.millicores, mean(&self.mebibytes), self.peak(), self.at_end()].map(|value| format!("{value:.1}"))
    }
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}
