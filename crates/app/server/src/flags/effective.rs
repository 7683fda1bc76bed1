//! The values of Prometheus' flags that describe what this process does, for tools that read them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use config::values::Bytes;
use retention::Limits;
use yaml::Text;

use super::prometheus::values_without_effect;
use super::{SHUTDOWN_DEADLINE, ServerFlags, span};

/// Stands for a retention without a limit, and is the longest one of Prometheus. Tools take 0 for its default of 15 days.
const FOR_EVER: &str = "100y";
/// The longest time that compaction merges into one run.
const RUN_DURATION: Duration = Duration::from_secs(24 * 3600);

/// A retention in the syntax of Prometheus.
pub(crate) struct ShownRetention {
    time: String,
    size: Option<String>,
}

impl ShownRetention {
    pub(crate) fn of(limits: Limits) -> Self {
        let size = limits.size.map(|size| Bytes(i64::try_from(size.bytes()).unwrap_or(i64::MAX)).print());
        Self { time: limits.time.map_or_else(|| FOR_EVER.to_owned(), span), size }
    }
}

impl fmt::Display for ShownRetention {
    /// Writes `15d` or `15d or 512MiB`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.time)?;
        self.size.iter().try_for_each(|size| write!(f, " or {size}"))
    }
}

impl ServerFlags {
    /// The flags of Ringwood and of Prometheus by name. `retention` is the one in effect, and `block_duration` is that of the
    /// cluster once it is formed.
    pub(crate) fn effective(&self, retention: Limits, block_duration: Option<Duration>) -> BTreeMap<String, String> {
        let ShownRetention { time, size } = ShownRetention::of(retention);
        let block = block_duration.unwrap_or(self.shards.block_duration);
        let longest_block = if self.compaction.is_enabled { block.max(RUN_DURATION) } else { block };
        let derived = [
            ("storage.tsdb.retention.time", time),
            ("storage.tsdb.retention.size", size.unwrap_or_else(|| "0B".to_owned())),
            ("storage.tsdb.min-block-duration", span(block)),
            ("storage.tsdb.max-block-duration", span(longest_block)),
            ("compaction.deletion-delay", span(self.compaction.deletion_delay())),
            ("compaction.undo-period", span(self.compaction.undo_period())),
            ("shutdown.deadline", span(self.shutdown_deadline.unwrap_or(SHUTDOWN_DEADLINE))),
            ("storage.agent.path", self.storage.path.display().to_string()),
            ("web.enable-lifecycle", self.web.enable_lifecycle.unwrap_or(false).to_string()),
            ("web.read-timeout", span(api::ServeConfig::default().read_timeout)),
            ("web.route-prefix", format!("/{}", self.web.route_prefix.trim_matches('/'))),
        ];
        let mut flags: BTreeMap<_, _> =
            values_without_effect().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        flags.extend(self.shown.clone());
        flags.extend(derived.map(|(name, value)| (name.to_owned(), value)));
        flags
    }
}

#[cfg(test)]
mod tests {
    use stdx::ByteSize;

    use super::*;
    use crate::flags::shown::read_command_line;

    #[test]
    fn values_say_what_the_process_does() {
        let line =
            "ringwood --web.enable-admin-api --storage.tsdb.min-block-duration=1m --query.max-samples=5e7 --agent";
        let server: ServerFlags = read_command_line(line.split(' ').map(Into::into), |flags| flags).unwrap();
        let flags = server.effective(Limits::default(), Some(Duration::from_secs(3600)));
        for (name, value) in [
            ("storage.tsdb.retention.time", "100y"),
            ("storage.tsdb.retention.size", "0B"),
            ("storage.tsdb.min-block-duration", "1h"),
            ("storage.tsdb.max-block-duration", "1d"),
            ("storage.tsdb.wal-segment-size", "0B"),
            ("web.enable-admin-api", "true"),
            ("web.route-prefix", "/"),
            ("query.max-samples", "50000000"),
            ("agent", "true"),
        ] {
            assert_eq!(flags[name], value, "{name}");
        }
    }

    #[test]
    fn a_retention_always_begins_with_a_duration() {
        let time = Some(Duration::from_secs(15 * 86_400));
        let size = Some(ByteSize::mib(1536));
        let shown = |time, size| ShownRetention::of(Limits { time, size, total: None }).to_string();
        assert_eq!(
            [shown(time, size), shown(None, size), shown(None, None)],
            ["15d or 1GiB512MiB", "100y or 1GiB512MiB", "100y"]
        );
    }
}
