//! Divides the memory of a process: docs/adr/0020-memory.md.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use scraper::{MemoryLimits, Resident};
use series::MemoryPool;
use stdx::{ByteSize, Machine};
use transport::Role;

use crate::flags::ServerFlags;

/// The limit for heads where the memory is not known.
const FIXED_HEADS: ByteSize = ByteSize::gib(8);

/// Large queries and growing scrapes get no memory once the process uses this percentage of its memory.
pub(crate) const LARGE_WORK_PERCENT: u64 = 85;

/// The sizes that flags set, or that follow from the memory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizes {
    /// All memory of the process.
    pub(crate) memory: ByteSize,
    pub(crate) heads: ByteSize,
    pub(crate) query: ByteSize,
    pub(crate) all_queries: ByteSize,
    pub(crate) rule_results: ByteSize,
    pub(crate) page_cache: ByteSize,
    pub(crate) results_cache: ByteSize,
    /// The budget for scraped pages and their series.
    pub(crate) scrapes: ByteSize,
    pub(crate) scrape_buffer: ByteSize,
    pub(crate) receiving: ByteSize,
    pub(crate) connections: usize,
}

impl Sizes {
    pub(crate) fn of(flags: &ServerFlags) -> Self {
        let given = flags.memory_limit.map(ByteSize::bytes).filter(|bytes| *bytes > 0);
        let memory = given.or_else(|| Machine::default().memory_bytes()).unwrap_or(2 * FIXED_HEADS.bytes());
        // The parts add up to more than this, because they are seldom full at once. Then `pressure` steps in.
        let rest = if flags.has(Role::Ingester) { memory / 2 } else { memory };
        let at_most = |bytes: u64, mib| ByteSize(bytes).min(ByteSize::mib(mib));
        let query = flags.query.memory_limit.unwrap_or(at_most(rest / 4, 512));
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let connections = (4 * (memory >> 20)).clamp(1024, 32_768).min(files / 2);
        Self {
            memory: ByteSize(memory),
            heads: flags.storage.memory_limit.unwrap_or(ByteSize(memory / 2)),
            query,
            all_queries: ByteSize((rest / 5 * 2).max(MemoryPool::size_for(query.bytes()))),
            rule_results: ByteSize(rest / 4),
            page_cache: flags.query.cache_bytes.unwrap_or(at_most(rest / 8, 256)),
            results_cache: flags.query.results_cache_bytes.unwrap_or(at_most(memory / 32, 128)),
            scrapes: ByteSize(rest / 4 * 3),
            scrape_buffer: flags.scrape.buffer.unwrap_or(at_most(rest / 4, 256)),
            receiving: at_most(rest / 4, 512),
            connections: flags.web.max_connections.unwrap_or(connections as usize),
        }
    }

    pub(crate) fn scrape_limits(self) -> MemoryLimits {
        MemoryLimits { budget: self.scrapes, process: ByteSize(self.memory.bytes() / 100 * LARGE_WORK_PERCENT) }
    }

    /// Shows the sizes as the values of the flags that were not given.
    pub(crate) fn show_in(self, flags: &mut ServerFlags) {
        let size = |size: ByteSize| size.rounded().to_string();
        for (name, value) in [
            ("memory.limit", size(self.memory)),
            ("storage.memory-limit", size(self.heads)),
            ("query.memory-limit", size(self.query)),
            ("query.cache-bytes", size(self.page_cache)),
            ("query.results-cache-bytes", size(self.results_cache)),
            ("scrape.buffer", size(self.scrape_buffer)),
            ("web.max-connections", self.connections.to_string()),
        ] {
            if let Some(shown) = flags.shown.get_mut(name).filter(|shown| shown.is_empty()) {
                *shown = value;
            }
        }
    }
}

/// Measures this process. `None` on other systems than Linux, and while the process has no free file descriptor.
pub(crate) fn resident_memory() -> Option<Resident> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let field = |name| {
        let value = status.lines().find_map(|line| line.strip_prefix(name))?;
        value.trim().strip_suffix(" kB")?.parse().ok().map(ByteSize::kib)
    };
    Some(Resident { anonymous: field("RssAnon:")?, mapped: field("RssFile:")? })
}

/// Raises the soft limit for open files to the hard one, as Go does. Each target and each client takes one.
///
/// # Errors
/// If the system refuses that.
pub fn raise_file_limit() -> std::io::Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn sizes(arguments: &[&str]) -> Sizes {
        Sizes::of(&ServerFlags::parse_from([&["ringwood"], arguments].concat()))
    }

    #[test]
    fn defaults_follow_the_memory_and_flags_win() {
        let small = sizes(&["--memory.limit=320MiB"]);
        assert_eq!(
            [small.heads, small.query, small.all_queries, small.page_cache],
            [160, 40, 64, 20].map(ByteSize::mib)
        );
        let querier = sizes(&["--memory.limit=2GiB", "--role=querier"]);
        assert_eq!([querier.query, querier.page_cache], [512, 256].map(ByteSize::mib));
        let given = sizes(&["--memory.limit=320MiB", "--query.memory-limit=200MiB", "--storage.memory-limit=1GiB"]);
        assert_eq!([given.heads, given.query, given.all_queries], [1024, 200, 250].map(ByteSize::mib));
    }
}
