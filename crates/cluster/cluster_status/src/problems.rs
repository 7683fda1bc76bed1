//! What is wrong with a cluster.

use std::collections::BTreeMap;

use cluster_state::Outdated;
use proto::health::{self as wire, Check};
use proto::ownership::Findings;
use serde::{Deserialize, Serialize};

use crate::checks::{CHECKS, CHECKS_OF_EDGES};
use crate::missing::problem_of;
use crate::rings::collisions_of;
use crate::seen::{seen, unprotected_ports};
use crate::{ClusterStatus, NodeState, NodeStatus, RingStatus, ShardStage};

/// One block is uploaded at a time. More than one waits only if the bucket fails.
const USUAL_CUTS: u32 = 1;
/// Backups that were less far apart may have been made by hand, so the next one is not due before this time.
const LEAST_BACKUP_PAUSE_MS: i64 = 24 * 3_600_000;
/// For so long after the start of an ingester, reports may still count calls from before it.
const SETTLED_SECONDS: u64 = 30;
/// An older backlog is an outage of its site, as for the alert `RingwoodRingSilent`.
const SILENT_BACKLOG_MS: i64 = 60_000;

/// A check that has failed.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub struct Problem {
    /// The check. The JSON has only its id.
    #[serde(skip)]
    pub check: Check,
    /// The stable name of its runbook.
    pub id: String,
    /// What is wrong, and where.
    pub text: String,
    /// The command to run next.
    pub next: String,
    /// The address of the web page that `next` names, relative to the root of the pages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<String>,
    /// A command that stops the problem, and is ready to run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

/// A process of any role, as it has reported last.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ProcessStatus {
    /// The address of its HTTP server.
    pub address: String,
    /// The value of its `--role`.
    pub roles: String,
    /// Its version and commit.
    pub version: String,
    /// Its resident memory that the kernel can't drop.
    pub memory_bytes: u64,
}

impl From<wire::Process> for ProcessStatus {
    fn from(wire::Process { address, roles, version, memory_bytes, .. }: wire::Process) -> Self {
        Self { address, roles, version, memory_bytes }
    }
}

impl Problem {
    /// A failure of a check.
    pub fn new(check: Check, text: String) -> Self {
        let advice = &CHECKS[rank(check)];
        Self { check, id: advice.id.to_owned(), text, next: advice.next.to_owned(), page: None, remedy: None }
    }

    /// Makes a web page the next step.
    pub(crate) fn leading_to(self, page: String) -> Self {
        Self { next: format!("open the web page /{page}"), page: Some(page), ..self }
    }
}

fn rank(check: Check) -> usize {
    CHECKS.iter().position(|it| it.check == check).expect("each check is listed")
}

#[derive(Default)]
struct Problems(Vec<Problem>);

impl ClusterStatus {
    /// Why this binary does not work in the cluster, if the cluster is formed and its feature level is too low.
    fn outdated(&self) -> Option<Outdated> {
        if self.cluster_id.is_empty() { None } else { Outdated::check(self.feature_level).err() }
    }

    /// Runs all checks.
    pub(crate) fn examined(self, findings: &Findings, now_ms: i64) -> Self {
        let mut found = Problems::default();
        findings.problems.iter().for_each(|it| found.add(it.check(), format!("Warning: {}.", it.text)));
        self.nodes.iter().filter(|node| node.state != NodeState::Gone).for_each(|node| found.of_node(node));
        found.of_zones(&self);
        found.0.extend(crate::refusals::problems_of(&self));
        findings.missing.iter().map(problem_of).for_each(|(check, text)| found.add(check, text));
        if let Some(refusal) = &self.refusal {
            found.add(Check::ConnectionRefused, format!("The cluster can't be examined from here: {refusal}."));
        } else if let Some(outdated) = self.outdated() {
            // The shards have no leaders on purpose, and nothing must be recovered.
            found.0.push(Problem::new(Check::VersionsDiffer, format!("The upgrade is not finished: {outdated}.")));
        } else {
            found.of_shards(&self);
            found.of_rings(&self, now_ms);
        }
        found.of_compaction(&self);
        found.of_processes(&findings.processes);
        found.of_links(&self, &findings.processes);
        found.of_backups(&findings.backups, now_ms);
        found.0.sort_by_key(|problem| rank(problem.check));
        // `ctl status` shows these, too: they wait for an operator.
        let waiting =
            found.0.iter().filter(|it| matches!(it.check, Check::ZoneDown | Check::RetentionNeedsConfirmation));
        let outdated = self.outdated().map(|outdated| outdated.to_string());
        let warnings = outdated
            .into_iter()
            .chain(self.warnings.iter().cloned())
            .chain(waiting.map(|it| it.text.clone()))
            .chain(unprotected_ports(findings))
            .collect();
        Self { seen: seen(&self, findings), warnings, problems: Some(found.0), ..self }
    }
}

impl Problems {
    fn add(&mut self, check: Check, text: String) {
        self.0.push(Problem::new(check, text));
    }

    fn of_node(&mut self, node: &NodeStatus) {
        let name = format!("Ingester {} ({})", node.id, node.address);
        if node.is_silent {
            self.add(Check::NodeDown, format!("{name} does not answer."));
        }
        if node.is_bucket_unusable {
            self.add(Check::BucketFailing, format!("{name} can't use the bucket: {}.", node.bucket));
        }
        let waiting: u32 = node.replicas.iter().map(|replica| replica.unshipped_cuts).max().unwrap_or_default();
        if waiting > USUAL_CUTS {
            self.add(
                Check::ShippingStuck,
                format!("{name} can't upload blocks: {waiting} of a shard wait. No data are lost."),
            );
        }
        for replica in node.replicas.iter().filter(|replica| !replica.damage.is_empty()) {
            self.add(Check::ReplicaDamaged, format!("{name}: shard {} is damaged: {}", replica.shard, replica.damage));
        }
    }

    fn of_zones(&mut self, status: &ClusterStatus) {
        let mut zones: BTreeMap<&str, Vec<&NodeStatus>> = BTreeMap::new();
        for node in status.nodes.iter().filter(|node| node.state != NodeState::Gone && !node.zone.is_empty()) {
            zones.entry(&node.zone).or_default().push(node);
        }
        for (zone, nodes) in
            zones.iter().filter(|(_, nodes)| nodes.len() > 1 && nodes.iter().all(|node| node.is_silent))
        {
            let text = format!(
                "Zone {zone} does not answer. The replicas of its {} ingesters are not replaced until you remove these.",
                nodes.len()
            );
            self.add(Check::ZoneDown, text);
        }
    }

    /// All tenants see these texts.
    fn of_shards(&mut self, status: &ClusterStatus) {
        let leaderless = status.leaderless();
        // A new shard has no slots yet.
        let shards =
            status.shards.iter().filter(|it| it.stage != ShardStage::Starting && leaderless.contains(&it.shard));
        // Reports lag behind a transfer of leadership, and behind a change of meta's leader.
        let has_lost_leader = |shard: u32| {
            let mut answering = status.replicas_of(shard).filter(|(node, _)| !node.is_silent);
            // A replica names only a leader that it is in contact with, even if meta can't reach that one.
            let is_led = answering.any(|(_, replica)| replica.leader != 0);
            status.replicas_of(shard).next().is_some() && !is_led
        };
        let text = match shards.filter(|it| has_lost_leader(it.shard)).count() {
            _ if status.is_stale => "The cluster has no leader, so that queries and writes may fail.".to_owned(),
            0 => return,
            1 => "A shard has no leader, so that some queries fail.".to_owned(),
            count => format!("{count} shards have no leader, so that some queries fail."),
        };
        self.add(Check::ShardWithoutLeader, text);
    }

    /// Scrapers behind gateways report only with their leases.
    fn of_rings(&mut self, status: &ClusterStatus, now_ms: i64) {
        let running: Vec<_> = status.rings.iter().filter(|ring| ring.scrapers > 0).cloned().collect();
        collisions_of(&running).into_iter().for_each(|text| self.add(Check::SitesCollide, format!("Warning: {text}.")));
        if running.iter().any(|ring| ring.name.is_empty() && ring.last_report.as_ref().is_some_and(|it| it.has_backlog))
        {
            let text = "The ring without a name has a backlog of samples: its scrapers can't deliver to some ingester.";
            self.add(Check::ScrapeBufferFilling, text.to_owned());
        }
        for ring in status.rings.iter().filter(|ring| !ring.name.is_empty() && !ring.is_dormant) {
            let name = &ring.name;
            let report = ring.last_report.clone().unwrap_or_default();
            if report.certificate_expires_ms.is_some_and(|end_ms| end_ms < now_ms) {
                self.add(Check::CertificateExpired, format!("The last known certificate of ring {name} has expired."));
            } else if let Some(end_ms) = report.certificate_expires_ms.filter(|_| report.is_renewal_overdue) {
                let rest = model::format_duration((end_ms - now_ms) / 1000 * 1000);
                self.add(
                    Check::RenewalOverdue,
                    format!("Ring {name} does not renew its certificate, which ends in {rest}."),
                );
            }
            for problem in report.problems.iter().filter(|it| CHECKS_OF_EDGES.contains(&it.check())) {
                self.add(problem.check(), format!("A scraper of ring {name} {}.", problem.text));
            }
            self.of_delivery(ring, now_ms);
        }
    }

    fn of_delivery(&mut self, ring: &RingStatus, now_ms: i64) {
        let (name, report) = (&ring.name, ring.last_report.as_ref());
        let age_ms = report.and_then(|it| it.delivered_ms).map_or(0, |ms| now_ms.saturating_sub(ms) / 1000 * 1000);
        let since = match age_ms {
            ..=0 => String::new(),
            _ => format!(": scrapes of the last {} have not arrived", model::format_duration(age_ms)),
        };
        if ring.scrapers == 0 {
            self.add(
                Check::RingSilent,
                format!("Ring {name} has no scraper in contact, so none of its samples arrive{since}."),
            );
        } else if let Some(rates) = report.and_then(|it| it.shortfall) {
            self.add(Check::RingFallsBehind, format!("Ring {name} {rates}{since}."));
        } else if report.is_some_and(|it| it.has_backlog) {
            let check = if age_ms > SILENT_BACKLOG_MS { Check::RingSilent } else { Check::ScrapeBufferFilling };
            self.add(check, format!("Ring {name} has a backlog of samples{since}."));
        }
    }

    fn of_compaction(&mut self, status: &ClusterStatus) {
        let Some(compaction) = &status.compaction else { return };
        for what in &compaction.damaged {
            self.add(Check::CompactionInputDamaged, format!("Compaction leaves out a damaged file: {what}."));
        }
        if !compaction.last_error.is_empty() && compaction.queued_jobs + compaction.running_jobs > 0 {
            self.add(
                Check::CompactionFailing,
                format!("A compaction job has failed within the last hour: {}.", compaction.last_error),
            );
        }
    }

    fn of_processes(&mut self, processes: &[wire::Process]) {
        let mut versions = BTreeMap::new();
        for process in processes {
            let name = format!("The process at {} ({})", process.address, process.roles);
            if !process.fatal_error.is_empty() {
                self.add(Check::ProcessFailed, format!("{name} has ended with an error: {}.", process.fatal_error));
            } else if !process.is_silent {
                versions.insert(&process.version, &process.address);
                process.problems.iter().for_each(|it| self.add(it.check(), format!("{name} {}.", it.text)));
            } else if process.is_certificate_ending {
                self.add(
                    Check::CertificateExpired,
                    format!("{name} has stopped reporting when its cluster certificate expired."),
                );
            } else if process.node_id == 0 {
                self.add(Check::ProcessDown, format!("{name} has stopped reporting."));
            }
        }
        if versions.len() > 1 {
            let each: Vec<_> = versions.iter().map(|(version, address)| format!("{version} at {address}")).collect();
            self.add(Check::VersionsDiffer, format!("The processes run different versions: {}.", each.join(", ")));
        }
    }

    /// Unanswered calls point to the network only if both ingesters were running.
    fn of_links(&mut self, status: &ClusterStatus, processes: &[wire::Process]) {
        let settled = |id: u64| {
            processes.iter().find(|it| it.node_id == id && it.uptime_seconds >= SETTLED_SECONDS)?;
            status.nodes.iter().find(|node| node.id == id && node.state != NodeState::Gone && !node.is_silent)
        };
        for process in processes.iter().filter(|it| !it.is_silent) {
            let peers = process.lossy_peers.iter().filter_map(|id| settled(*id));
            let peers: Vec<_> = peers.map(|node| format!("{} ({})", node.id, node.address)).collect();
            if !peers.is_empty()
                && let Some(NodeStatus { id, address, .. }) = settled(process.node_id)
            {
                let peers = peers.join(" and ");
                self.add(
                    Check::LinkFailing,
                    format!(
                        "Ingester {id} ({address}) has had late or lost messages on the network to ingester {peers}."
                    ),
                );
            }
        }
    }

    /// The schedule is not known, so it is inferred from at least three backups.
    fn of_backups(&mut self, backups: &[wire::Event], now_ms: i64) {
        let Some(last) = backups.last() else { return };
        let pauses = backups.windows(2).map(|pair| pair[1].time_ms.saturating_sub(pair[0].time_ms));
        let age_ms = now_ms.saturating_sub(last.time_ms);
        if last.is_warning {
            self.add(Check::BackupFailing, format!("The last backup has failed: {}.", last.text));
        } else if backups.len() >= 3 && age_ms / 2 > pauses.fold(LEAST_BACKUP_PAUSE_MS, i64::max) {
            self.add(Check::BackupFailing, format!("The last backup is {} hours old.", age_ms / 3_600_000));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn texts(nodes: Value, findings: &Findings, now_ms: i64) -> Vec<String> {
        let shards = json!([{"shard": 0}, {"shard": 1}, {"shard": 2, "stage": "starting"}]);
        let status = ClusterStatus::from_json(json!({"nodes": nodes, "shards": shards})).unwrap();
        status.examined(findings, now_ms).problems.unwrap().into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn a_ring_that_does_not_deliver_has_the_age_of_its_samples_if_that_is_known() {
        let problem = |scrapers: usize, delivered_ms: Option<i64>| {
            let report = json!({"hasBacklog": true, "deliveredMs": delivered_ms});
            let ring = json!({"name": "shop", "scrapers": scrapers, "lastReport": report});
            let mut found = Problems::default();
            found.of_delivery(&serde_json::from_value(ring).unwrap(), 71_500);
            (found.0[0].check, found.0[0].text.clone())
        };
        let stalled = "Ring shop has a backlog of samples: scrapes of the last 1m10s have not arrived.";
        assert_eq!(problem(1, Some(1000)), (Check::RingSilent, stalled.to_owned()));
        assert_eq!(problem(1, None), (Check::ScrapeBufferFilling, "Ring shop has a backlog of samples.".to_owned()));
        assert!(problem(0, Some(1000)).1.contains("of the last 1m10s"));
    }

    #[test]
    fn causes_come_before_symptoms() {
        let nodes = json!([
            {"id": 1, "address": "a", "replicas": [{"shard": 0, "isLeader": true, "unshippedCuts": 2}, {"shard": 1}]},
            {"id": 2, "address": "b", "bucket": "denied", "isBucketUnusable": true, "sinceHeartbeatMs": 60_000},
            {"id": 3, "address": "c", "state": "gone", "sinceHeartbeatMs": 60_000},
        ]);
        let expected = [
            "Ingester 2 (b) does not answer.",
            "Ingester 2 (b) can't use the bucket: denied.",
            "A shard has no leader, so that some queries fail.",
            "Ingester 1 (a) can't upload blocks: 2 of a shard wait. No data are lost.",
        ];
        assert_eq!(texts(nodes, &Findings::default(), 0), expected);
    }

    #[test]
    fn new_shards_and_transfers_of_leadership_are_no_outage() {
        let replicas =
            json!([{"shard": 0, "isLeader": true}, {"shard": 1, "leader": 2, "unshippedCuts": 1}, {"shard": 2}]);
        assert_eq!(texts(json!([{"id": 1, "replicas": replicas}, {"id": 2}]), &Findings::default(), 0), [""; 0]);
    }

    #[test]
    fn a_leader_that_only_meta_cannot_reach_is_no_outage() {
        let with_leader = |leader| {
            let replicas = json!([{"shard": 0, "isLeader": true}, {"shard": 1, "leader": leader}]);
            let nodes = json!([
                {"id": 1, "address": "a", "replicas": replicas},
                {"id": 2, "address": "b", "sinceHeartbeatMs": 60_000},
            ]);
            texts(nodes, &Findings::default(), 0)
        };
        let silent = "Ingester 2 (b) does not answer.";
        assert_eq!(with_leader(2), [silent]);
        assert_eq!(with_leader(0), [silent, "A shard has no leader, so that some queries fail."]);
    }

    #[test]
    fn an_expired_certificate_comes_before_the_silence_that_it_causes() {
        let processes =
            vec![wire::Process { node_id: 1, is_silent: true, is_certificate_ending: true, ..Default::default() }];
        let found =
            texts(json!([{"id": 1, "sinceHeartbeatMs": 60_000}]), &Findings { processes, ..Findings::default() }, 0);
        assert!(found[0].ends_with("certificate expired.") && found[1].ends_with("does not answer."), "{found:?}");
    }

    #[test]
    fn a_restart_is_no_fault_of_the_network() {
        let after = |uptime_seconds| {
            let caller = wire::Process { node_id: 1, uptime_seconds: 600, lossy_peers: vec![2], ..Default::default() };
            let processes = vec![caller, wire::Process { node_id: 2, uptime_seconds, ..Default::default() }];
            texts(
                json!([{"id": 1, "address": "a"}, {"id": 2, "address": "b"}]),
                &Findings { processes, ..Findings::default() },
                0,
            )
        };
        assert_eq!(after(10), [""; 0]);
        assert_eq!(after(60), ["Ingester 1 (a) has had late or lost messages on the network to ingester 2 (b)."]);
    }

    #[test]
    fn an_unfinished_upgrade_is_reported_instead_of_its_shards_without_leaders() {
        let examined = |level: u32| {
            let nodes = json!([{"id": 1, "address": "a", "replicas": [{"shard": 1}]}]);
            let status = json!({"clusterId": "ab", "featureLevel": level, "nodes": nodes, "shards": [{"shard": 1}]});
            ClusterStatus::from_json(status).unwrap().examined(&Findings::default(), 0)
        };
        let checks = |status: ClusterStatus| Vec::from_iter(status.problems.unwrap().into_iter().map(|it| it.check));
        assert_eq!(checks(examined(cluster_state::OLDEST_LIVE_LEVEL)), [Check::ShardWithoutLeader]);
        assert_eq!(checks(examined(7)), [Check::VersionsDiffer]);
        assert!(examined(7).warnings[0].contains("Stop all processes"));
    }

    #[test]
    fn a_backup_is_overdue_after_twice_the_longest_pause() {
        let at = |days: &[i64], today: i64| {
            let backups =
                days.iter().map(|day| wire::Event { time_ms: day * 86_400_000, ..Default::default() }).collect();
            texts(json!([]), &Findings { backups, ..Findings::default() }, today * 86_400_000)
        };
        assert_eq!(at(&[0, 7, 14], 27), [""; 0]);
        assert_eq!(at(&[0], 100), [""; 0]);
        assert_eq!(at(&[0, 1, 2], 5), ["The last backup is 72 hours old."]);
    }
}
