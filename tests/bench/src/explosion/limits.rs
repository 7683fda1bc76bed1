//! The memory limits of all processes, and their peaks.

use std::time::Duration;

use anyhow::ensure;
use stdx::Clock;

use crate::harness::{MIB, Memory, Server, Table};

/// The kernel keeps the peak of resident memory, so a pause misses none.
const PAUSE: Duration = Duration::from_millis(100);

/// The kinds of processes, in the order in which they are started.
#[derive(Default)]
pub(super) struct Limits(Vec<Kind>);

struct Kind {
    name: &'static str,
    processes: u64,
    limit_mib: u64,
    /// The most resident memory of any of its processes.
    resident_mib: f64,
    /// The most anonymous memory of any of its processes, which excludes mapped files.
    anonymous_mib: f64,
}

impl Limits {
    /// Adds the next processes, and returns their flag.
    pub(super) fn add(&mut self, name: &'static str, processes: u64, limit_mib: u64) -> String {
        self.0.push(Kind { name, processes, limit_mib, resident_mib: 0.0, anonymous_mib: 0.0 });
        format!("--memory.limit={limit_mib}MiB")
    }

    /// Returns once a process has ended, or has exceeded its limit, for which a container would be killed.
    pub(super) async fn watch(&mut self, servers: &[Server]) -> anyhow::Error {
        loop {
            if let Err(error) = self.measure(servers) {
                return error;
            }
            Clock::system().sleep(PAUSE).await;
        }
    }

    pub(super) fn print(&self) {
        let table = Table::new("memory of one process, MiB", &["limit", "peak resident", "peak anonymous"]);
        for kind in &self.0 {
            let figures = [kind.limit_mib as f64, kind.resident_mib, kind.anonymous_mib];
            table.row(kind.name, figures.map(|mebibytes| format!("{mebibytes:.0}")));
        }
    }

    fn measure(&mut self, servers: &[Server]) -> anyhow::Result<()> {
        let mut servers = servers.iter();
        for kind in &mut self.0 {
            for server in servers.by_ref().take(usize::try_from(kind.processes)?) {
                let resident_mib = server.bytes(Memory::Peak)? / MIB;
                kind.resident_mib = kind.resident_mib.max(resident_mib);
                kind.anonymous_mib = kind.anonymous_mib.max(server.bytes(Memory::Anonymous)? / MIB);
                ensure!(
                    resident_mib <= kind.limit_mib as f64,
                    "{} is killed: it has used {resident_mib:.0} MiB, and its limit is {} MiB",
                    server.name(),
                    kind.limit_mib
                );
            }
        }
        Ok(())
    }
}
