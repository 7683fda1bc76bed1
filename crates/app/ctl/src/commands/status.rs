//! The state of the cluster in tables.

use std::collections::{BTreeMap, BTreeSet};

use cluster_status::{
    ClusterStatus, CompactionStatus, NodeState, NodeStatus, ReplicaStatus, ScraperStatus, ShardStage, ShardStatus,
    TenantStatus,
};
use model::SLOT_COUNT;
use serde_json::{Value, json};

use crate::table::{Table, mebibytes, plain};

/// The shards as JSON, each with what its replicas report.
pub(crate) fn shards_of(status: &ClusterStatus) -> Value {
    let mut shards = status.to_json()["shards"].take();
    for shard in shards.as_array_mut().into_iter().flatten() {
        let number = shard["shard"].as_u64().and_then(|number| u32::try_from(number).ok()).unwrap_or(u32::MAX);
        let holders = status.replicas_of(number).map(|(node, replica)| {
            let mut report = serde_json::to_value(replica).unwrap_or_default();
            report["node"] = node.id.into();
            report
        });
        shard["holders"] = holders.collect::<Vec<_>>().into();
    }
    json!({"shards": shards})
}

/// The state of the cluster as text.
pub(crate) fn text_of(status: &ClusterStatus) -> String {
    format!(
        "cluster {}  version {}  {}  feature level {}{}\n\n{}{}{}\n{}\n{}{}{}\ncatalog: {} blocks, {} bytes\n{}",
        plain(&status.cluster_id),
        status.version,
        if status.refusal.is_some() {
            "meta was not asked".to_owned()
        } else if status.is_stale {
            "meta has no leader".to_owned()
        } else {
            format!("meta led by node {}", status.meta_leader)
        },
        status.feature_level,
        raise_text(status),
        warnings_text(status),
        nodes_text(status),
        bucket_text(status),
        summary_of_shards(status),
        tenants_text(&status.tenants) + &rings_text(status),
        scrapers_text(status),
        rulers_text(status),
        status.blocks.count,
        status.blocks.bytes,
        status.compaction.as_ref().map(compaction_text).unwrap_or_default(),
    )
}

/// The backlog, the failures and the workers of compaction.
fn compaction_text(status: &CompactionStatus) -> String {
    let CompactionStatus {
        blocks,
        block_bytes,
        runs,
        run_bytes,
        queued_jobs,
        running_jobs,
        completed_jobs,
        failed_jobs,
        ..
    } = status;
    let mut lines = vec![format!(
        "compaction: {blocks} blocks wait ({block_bytes} bytes), {runs} runs ({run_bytes} bytes); jobs: {running_jobs} running, \
         {queued_jobs} queued, {completed_jobs} completed, {failed_jobs} failed"
    )];
    lines.extend((!status.paused.is_empty()).then(|| format!("  paused: {}", plain(&status.paused))));
    lines.extend((!status.last_error.is_empty()).then(|| format!("  last failure: {}", plain(&status.last_error))));
    lines.extend(status.damaged.iter().map(|what| format!("  left out: {}", plain(what))));
    for worker in status.workers.iter().filter(|worker| !worker.is_ingester || !worker.task.is_empty()) {
        let task =
            if worker.task.is_empty() { "is idle".to_owned() } else { format!("merges {}", plain(&worker.task)) };
        lines.push(format!("  {} {task}", plain(&worker.name)));
    }
    lines.join("\n") + "\n"
}

/// When the feature level will rise.
fn raise_text(status: &ClusterStatus) -> String {
    let Some(left) = status.raised_in_ms else { return String::new() };
    let left = model::format_duration((left / 1000 + 1) * 1000);
    format!(" (level {} in {left}, or by `ctl finalize`)", status.supported_level)
}

fn warnings_text(status: &ClusterStatus) -> String {
    let silent = status.silent_nodes().filter(|_| !status.is_stale);
    let silent = silent.map(|silent| format!("{silent}; the column SILENT has the age of each node's report"));
    let lines: String = silent.iter().chain(&status.warnings).map(|warning| format!("warning: {warning}\n")).collect();
    if lines.is_empty() { lines } else { lines + "\n" }
}

/// The rings as a table, if one has a name.
fn rings_text(status: &ClusterStatus) -> String {
    if status.rings.iter().all(|ring| ring.name.is_empty()) {
        return String::new();
    }
    let mut table = Table::new(&["RING", "SCRAPERS", "TARGETS", "TENANT", "EXTERNAL LABELS"]);
    for ring in &status.rings {
        let joined = |texts: &BTreeSet<String>| plain(&texts.iter().cloned().collect::<Vec<_>>().join(" "));
        table.row(vec![
            plain(&ring.name),
            ring.scrapers.to_string(),
            reported(status, ring.targets),
            joined(&ring.tenants),
            joined(&ring.external_labels),
        ]);
    }
    table.to_text() + "\n"
}

/// The results of the nodes' bucket probes, a line for each distinct result.
fn bucket_text(status: &ClusterStatus) -> String {
    let mut results: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for node in status.nodes.iter().filter(|node| !node.bucket.is_empty() && node.state != NodeState::Gone) {
        results.entry(&node.bucket).or_default().push(node.id.to_string());
    }
    let lines = results.iter().map(|(result, nodes)| format!("bucket, from nodes {}: {result}\n", nodes.join(", ")));
    lines.collect()
}

/// The shards in a few lines; `ctl shards` has a row for each replica.
fn summary_of_shards(status: &ClusterStatus) -> String {
    const NAMED: usize = 10;
    if status.refusal.is_some() {
        return "shards: not known\n".to_owned();
    }
    let count = status.shards.iter().filter(|shard| shard.shard != model::ShardId::META.0).count();
    if status.is_stale {
        let lost = status.shards.iter().filter(|shard| !status.has_majority(shard)).count();
        return format!(
            "shards: {count} and meta, {lost} of them without a majority of replicas; their leaders are not known\n"
        );
    }
    let leaderless = status.leaderless();
    let replicas: usize = status.shards.iter().map(|shard| shard.replicas.len()).sum();
    let changes =
        |shard: &&ShardStatus| [&shard.joining, &shard.leaving, &shard.rebuilding].iter().any(|it| !it.is_empty());
    let reports = status.nodes.iter().flat_map(|node| &node.replicas);
    let mut text = format!(
        "shards: {count} and meta, {} of them without a leader; {} replicas, {} of them damaged; {} shards change replicas\n",
        leaderless.len(),
        replicas,
        reports.filter(|replica| !replica.damage.is_empty()).count(),
        status.shards.iter().filter(changes).count(),
    );
    let retired = status.shards.iter().filter(|shard| shard.stage == ShardStage::Retired).count();
    if status.is_resharding {
        text += &format!("resharding: slots are moving; the wanted number of shards is {}\n", status.wanted_shards);
    } else if retired > 0 {
        text += &format!("resharding: {retired} retired shards are removed when they have shipped their samples\n");
    }
    if !leaderless.is_empty() {
        let named: Vec<String> = leaderless.iter().take(NAMED).map(u32::to_string).collect();
        let more = if leaderless.len() > NAMED { ", …" } else { "" };
        text += &format!("without a leader: {}{more}. See `ringwood ctl shards`\n", named.join(", "));
    }
    text
}

/// The nodes as a table.
pub(crate) fn nodes_text(status: &ClusterStatus) -> String {
    let mut table =
        Table::new(&["NODE", "ADDRESS", "ZONE", "STATE", "SILENT", "MEMORY", "RECEIVED", "REPLICAS", "LEADS"]);
    for node in &status.nodes {
        let mut row = vec![node.id.to_string(), plain(&node.address), plain(&node.zone), state_of(node)];
        row.push(silence(node.since_heartbeat_ms));
        if status.is_stale {
            let placed = status.shards.iter().filter(|shard| shard.replicas.contains(&node.id)).count();
            row.extend([plain(""), plain(""), placed.to_string(), plain("")]);
        } else {
            let leads = node.replicas.iter().filter(|replica| replica.is_leader).count();
            row.extend([
                node.process_memory_bytes.map_or_else(|| plain(""), mebibytes),
                mebibytes(node.received_bytes),
            ]);
            row.extend([node.replicas.len().to_string(), leads.to_string()]);
        }
        table.row(row);
    }
    table.to_text()
}

/// The state of a node; `silent` if its heartbeats have stopped.
fn state_of(node: &NodeStatus) -> String {
    if node.is_silent { "silent".to_owned() } else { node.state.name().to_owned() }
}

fn silence(since_heartbeat_ms: i64) -> String {
    match since_heartbeat_ms {
        ..0 => "-".to_owned(),
        0..10_000 => format!("{since_heartbeat_ms} ms"),
        _ => model::format_duration(since_heartbeat_ms / 1000 * 1000),
    }
}

/// The shards as a table, with a row for each replica.
pub(crate) fn shards_text(status: &ClusterStatus) -> String {
    let mut table = Table::new(&[
        "SHARD",
        "REPLICAS",
        "NODE",
        "ROLE",
        "TERM",
        "COMMITTED",
        "APPLIED",
        "LAG",
        "SNAPSHOT",
        "SERIES",
        "UNSHIPPED",
    ]);
    for shard in &status.shards {
        let mut reports = status.replicas_of(shard.shard).peekable();
        if reports.peek().is_none() {
            let mut row = vec![shard.shard.to_string(), members(shard), "-".to_owned(), "none".to_owned()];
            row.resize(11, "-".to_owned());
            table.row(row);
        }
        for (node, replica) in reports {
            table.row(vec![
                shard.shard.to_string(),
                members(shard),
                node.id.to_string(),
                if node.is_silent { "silent" } else { role_of(replica) }.to_owned(),
                replica.term.to_string(),
                replica.committed.to_string(),
                replica.applied.to_string(),
                replica.committed.saturating_sub(replica.applied).to_string(),
                replica.snapshot.to_string(),
                replica.series.to_string(),
                replica.unshipped_cuts.to_string(),
            ]);
        }
    }
    table.to_text()
}

fn role_of(replica: &ReplicaStatus) -> &'static str {
    match (replica.damage.is_empty(), replica.is_leader) {
        (false, _) => "damaged",
        (true, true) => "leader",
        (true, false) => "follower",
    }
}

/// The nodes of a shard: `+4` is joining, `-2` is leaving, `~2` is removing its data. A star marks a pinned shard.
fn members(shard: &ShardStatus) -> String {
    let replica = |node: &u64| if shard.leaving.contains(node) { format!("-{node}") } else { node.to_string() };
    let replicas = shard.replicas.iter().map(replica);
    let joining = shard.joining.iter().map(|node| format!("+{node}"));
    let dropping = shard.rebuilding.iter().filter(|node| !shard.leaving.contains(node));
    let all = replicas.chain(joining).chain(dropping.map(|node| format!("~{node}")));
    let text = all.collect::<Vec<_>>().join(",");
    if shard.pinned { text + "*" } else { text }
}

fn scrapers_text(status: &ClusterStatus) -> String {
    let mut table = Table::new(&["SCRAPER", "RING", "ADDRESS", "STATE", "TARGETS", "SILENT"]);
    for scraper in &status.scrapers {
        let state = member_state(status, scraper);
        let silent = silence(scraper.since_heartbeat_ms);
        let name = plain(&scraper.name);
        let ring = plain(&scraper.ring);
        let address = plain(&scraper.address);
        table.row(vec![name, ring, address, state.to_owned(), reported(status, scraper.targets), silent]);
    }
    table.to_text()
}

/// The rulers as a table, if there are any.
fn rulers_text(status: &ClusterStatus) -> String {
    if status.rulers.is_empty() {
        return String::new();
    }
    let mut table = Table::new(&["RULER", "ADDRESS", "STATE", "RULE GROUPS", "SILENT"]);
    for ruler in &status.rulers {
        let state = member_state(status, ruler);
        let silent = silence(ruler.since_heartbeat_ms);
        let row =
            [plain(&ruler.name), plain(&ruler.address), state.to_owned(), reported(status, ruler.targets), silent];
        table.row(row.to_vec());
    }
    format!("\n{}", table.to_text())
}

fn member_state(status: &ClusterStatus, member: &ScraperStatus) -> &'static str {
    match (status.is_stale, member.is_leaving) {
        (true, _) => "unknown",
        (false, true) => "leaving",
        (false, false) => "up",
    }
}

/// A number that is reported to the leader of meta.
fn reported(status: &ClusterStatus, number: u32) -> String {
    if status.is_stale { plain("") } else { number.to_string() }
}

/// A line about the tenants that have few slots, if there are any.
fn tenants_text(tenants: &[TenantStatus]) -> String {
    let small = || tenants.iter().filter(|tenant| tenant.slots < SLOT_COUNT);
    let Some(most) = small().map(|tenant| tenant.slots).max() else { return String::new() };
    format!(
        "small tenants: {}, with up to {most} of {SLOT_COUNT} slots (--output=json lists them)\n\n",
        small().count()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_status::Blocks;

    fn status() -> ClusterStatus {
        let replica = |is_leader| ReplicaStatus {
            shard: 1,
            is_leader,
            leader: 1,
            term: 3,
            committed: 9,
            applied: 8,
            ..ReplicaStatus::default()
        };
        let node = |id: u64, replicas| NodeStatus {
            id,
            address: format!("n{id}:1"),
            state: NodeState::Up,
            since_heartbeat_ms: 5,
            bucket: "blocks can be written".to_owned(),
            replicas,
            ..NodeStatus::default()
        };
        let shard = |shard, replicas, joining, leaving| ShardStatus {
            shard,
            replicas,
            joining,
            leaving,
            ..ShardStatus::default()
        };
        ClusterStatus {
            nodes: vec![node(1, vec![replica(true)]), node(2, vec![replica(false)]), node(3, vec![])],
            shards: vec![shard(1, vec![1, 2], vec![3], vec![2]), shard(2, vec![3], vec![], vec![])],
            blocks: Blocks { count: 2, bytes: 30 },
            ..ClusterStatus::default()
        }
    }

    #[test]
    fn shards_come_with_the_reports_of_their_replicas() {
        let shards = shards_of(&status());
        let nodes: Vec<_> =
            shards["shards"][0]["holders"].as_array().into_iter().flatten().map(|it| it["node"].clone()).collect();
        assert_eq!(nodes, [json!(1), json!(2)]);
        assert_eq!(shards["shards"][1]["holders"], json!([]));
    }

    #[test]
    fn a_shard_without_reports_is_shown() {
        let text = shards_text(&status());
        assert!(text.contains("1,-2,+3") && text.contains("leader"), "{text}");
        assert!(text.lines().any(|line| line.starts_with("2 ") && line.contains("none")), "{text}");
    }

    #[test]
    fn the_summary_names_shards_without_a_leader_and_silent_nodes() {
        let mut status = status();
        let text = text_of(&status);
        assert!(
            text.contains("shards: 2 and meta, 1 of them without a leader; 3 replicas, 0 of them damaged; 1 shards"),
            "{text}"
        );
        assert!(text.contains("without a leader: 2. ") && text.ends_with("catalog: 2 blocks, 30 bytes\n"), "{text}");
        assert!(text.contains("bucket, from nodes 1, 2, 3: blocks can be written\n"), "{text}");
        assert_eq!(status.leaderless(), [2]);
        assert!(!text.contains("silent"), "{text}");
        status.nodes[1].since_heartbeat_ms = 9000;
        status.nodes[1].is_silent = true;
        assert!(nodes_text(&status).contains("silent  9000 ms"), "{}", nodes_text(&status));
        assert_eq!(silence(408_335), "6m48s");
        status.shards.clear();
        assert!(!status.leaderless().is_empty(), "the map is not loaded yet");
    }
}
