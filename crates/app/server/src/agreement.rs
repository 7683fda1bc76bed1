//! The settings of which only those of the leader of meta apply, so that all processes must agree on them.

use std::collections::BTreeMap;

use cluster_state::Client;
use model::NodeId;
use ownership::{Reporter, Settings};

use crate::addresses::http_address;
use crate::flags::effective::ShownRetention;
use crate::flags::{ServerFlags, span};
use crate::process::Process;

/// The name of the retention, which is no single flag.
const RETENTION: &str = "retention";

/// The reporter of the bucket, the settings and the health of this process. `node` is its ingester.
pub(crate) fn reporter(
    process: &Process,
    client: &Client,
    node: Option<NodeId>,
    health: Box<dyn Fn() -> proto::health::Process + Send + Sync>,
) -> Reporter {
    let flags = &process.flags;
    let of_flags = if node.is_some() { of_ingester(flags) } else { Settings::new() };
    let retention = process.retention.subscribe();
    let settings = move || {
        let limits = retention.borrow().filter(|limits| node.is_some() || limits.is_set());
        let mut settings = of_flags.clone();
        settings.extend(limits.map(|limits| (RETENTION.to_owned(), ShownRetention::of(limits).to_string())));
        settings
    };
    Reporter {
        health,
        client: client.clone(),
        process: http_address(flags),
        node,
        bucket: flags.uses_bucket().then(|| process.bucket.clone()),
        settings: Box::new(settings),
        in_effect: process.agreed_settings.clone(),
        standing: process.standing.clone(),
        clock: process.clock.clone(),
    }
}

/// Replaces the flags of this process, as pages show them, by those in effect where they differ.
pub(crate) fn show(in_effect: &Settings, own: &ServerFlags, shown: &mut BTreeMap<String, String>) {
    for (name, own) in of_ingester(own) {
        if let Some(value) = in_effect.get(&name).filter(|value| **value != own) {
            shown.insert(name.trim_start_matches('-').to_owned(), value.clone());
        }
    }
}

/// The flags that an ingester applies only while it leads meta, each in one notation.
fn of_ingester(flags: &ServerFlags) -> Settings {
    let ServerFlags { compaction, shards, cluster, .. } = flags;
    let values = [
        ("--cluster.finalize-after", span(cluster.finalize_after)),
        ("--compaction.deletion-delay", span(compaction.deletion_delay())),
        ("--compaction.downsample", compaction.downsamples.to_string()),
        ("--compaction.enabled", compaction.is_enabled.to_string()),
        ("--compaction.undo-period", span(compaction.undo_period())),
        ("--compaction.wait-for-shards", span(compaction.wait_for_shards)),
        ("--placement.move-slots-after", span(shards.move_slots_after)),
        ("--placement.replace-after", span(shards.replace_after)),
        ("--placement.shrink-tenants-after", span(shards.shrink_tenants_after)),
        ("--placement.tenant-series-per-slot", shards.tenant_series_per_slot.to_string()),
    ];
    values.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
