//! For each injected bug, the plans that expose it: `make sim-bugs`.

use std::time::Duration;

use crate::plan::{SHARDS, TARGETS};
use crate::{Bug, Explosion, Fault, Plan, Planned, Scenario, Shape, Source, try_simulate};

/// Whether the simulator finds a bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The plan of this seed fails with the bug, and passes without it.
    Found {
        /// The seed.
        seed: u64,
        /// What failed.
        violation: String,
    },
    /// The plan of this seed also fails without the bug, so it proves nothing.
    FailsWithoutBug {
        /// The seed.
        seed: u64,
        /// What failed without it.
        violation: String,
    },
    /// All plans pass with the bug.
    Missed,
}

/// Runs the plans for a bug until one fails.
pub fn detect(bug: Bug, seeds: impl Iterator<Item = u64>) -> Verdict {
    let violation = |plan: &Plan, bug| {
        try_simulate(plan, bug)
            .map_or_else(|panic| Some(panic.to_string()), |outcome| outcome.violations.into_iter().next())
    };
    for seed in seeds {
        let plan = bug.plan(seed);
        if let Some(found) = violation(&plan, bug) {
            return match violation(&plan, Bug::NONE) {
                None => Verdict::Found { seed, violation: found },
                Some(violation) => Verdict::FailsWithoutBug { seed, violation },
            };
        }
    }
    Verdict::Missed
}

impl Bug {
    /// A plan with the faults that this bug needs. The seed decides only their timing and the order of tasks.
    pub fn plan(self, seed: u64) -> Plan {
        let scenario = |scenario| plan_of_scenario(scenario, seed);
        match self.name() {
            "close on hearsay" => scenario(Scenario::RemovedNodeIsCutOff),
            "forget what was promised" => scenario(Scenario::EmptyReplicaMeetsStaleOne),
            "leave changes of members half done" => scenario(Scenario::LeaderIsLostInJointConsensus),
            "lead on after a restart" => scenario(Scenario::LeadersRestartAtOnce),
            "read without a quorum" => scenario(Scenario::IsolatedLeaderIsRead),
            "read without the index" | "take a late heartbeat for a young one" => {
                scenario(Scenario::LaggingFollowerIsRead)
            }
            "list blocks without a condition" => scenario(Scenario::LateUploadIsAdded),
            "drop by an old catalog" => scenario(Scenario::StaleLeaderDropsData),
            "drop before the catalog knows" | "read no blocks" => plan(seed, 35, []),
            "apply twice"
            | "mistake a tick for the one before"
            | "report entries before they are synced"
            | "report writes before they are synced"
            | "skip entries on followers"
            | "take a tick twice" => plan(seed, 10, []),
            "forget votes" | "purge before the snapshot is there" | "save all files but the last" => {
                plan(seed, 30, [at(25_000, 500, Fault::Blackout)])
            }
            "adopt without ticks"
            | "give before the adoption"
            | "give without a fence"
            | "take what was given away" => plan(seed, 25, slot_moves()),
            "forget removed shards" | "remove a shard before it has shipped" => Plan {
                local_retention: Duration::from_secs(3600),
                ..plan(seed, 60, [at(2000, 0, Fault::Reshard { count: 2 })])
            },
            "resize without a fence" => {
                Plan { has_remote_ring: true, local_retention: Duration::from_secs(3600), ..plan(seed, 20, []) }
            }
            "keep a lease on sites" | "register no sites" => Plan { has_pushing_sites: true, ..plan(seed, 40, []) },
            "delete inputs at once" | "ignore fingerprints" | "merge runs in reverse order" => {
                Plan { has_compaction: true, ..plan(seed, 30, []) }
            }
            "hide no deletions" | "merge without the filter" => {
                Plan { has_compaction: true, has_lifecycle: true, ..plan(seed, 30, []) }
            }
            "give a new share to each record" => plan_of_explosion(seed, false),
            "drop early by an old catalog" => plan_of_explosion(seed, true),
            "forget who was to join" | "found again" => plan(seed, 30, reversed_drains()),
            "acknowledge before the commit" | "forget truncations" => plan(seed, 30, isolations(|_| None)),
            "take unknown for stored" => plan(seed, 30, isolations(|machine| Some(Fault::SyncError { machine }))),
            // A fourth node registers while the slow disks of the founders write the first entries.
            "refuse before the bootstrap" => {
                Plan { machines: 4, sync_latency: Duration::from_millis(200), ..plan(seed, 1, []) }
            }
            _ => Plan {
                has_remote_ring: false,
                has_direct_ring: false,
                has_changing_pages: false,
                has_pushing_sites: false,
                has_rulers: false,
                has_batch_jobs: false,
                has_compaction: false,
                has_lifecycle: false,
                ..Plan::without_explosion(seed)
            },
        }
    }
}

/// The plan that has only a scenario.
pub fn plan_of_scenario(scenario: Scenario, seed: u64) -> Plan {
    let (begins_ms, lasts_seconds) = match scenario {
        // The first window is shipped after 30 s, and its data are dropped after 45 s.
        Scenario::StaleLeaderDropsData => (25_000, 50),
        Scenario::LateUploadIsAdded => (25_000, 35),
        Scenario::EmptyReplicaMeetsStaleOne | Scenario::LaggingFollowerIsRead => (5000, 35),
        _ => (5000, 15),
    };
    let plan = plan(seed, lasts_seconds, [at(begins_ms, 0, Fault::Scenario(scenario))]);
    Plan { machines: 4, local_retention: Duration::from_secs(25), ..plan }
}

/// A plan whose scrapes explode, and in which only early drops free memory.
fn plan_of_explosion(seed: u64, has_ending_series: bool) -> Plan {
    let explosion = Explosion {
        source: Source::Scrapes,
        has_ending_series,
        is_at_site: false,
        shape: Shape::IdInValue,
        ..Explosion::from_seed(seed, false)
    };
    Plan { explosion: Some(explosion), local_retention: Duration::from_secs(3600), ..plan(seed, 30, []) }
}

/// A plan of three machines that drop data as soon as they are shipped.
fn plan(seed: u64, lasts_seconds: u64, faults: impl IntoIterator<Item = Planned>) -> Plan {
    Plan {
        seed,
        machines: 3,
        lasts: Duration::from_secs(lasts_seconds),
        sync_latency: Duration::from_millis(20),
        net_latency: Duration::from_millis(5),
        step_latency: Duration::from_millis(2),
        local_retention: Duration::ZERO,
        has_remote_ring: false,
        has_direct_ring: false,
        has_changing_pages: false,
        has_pushing_sites: false,
        has_rulers: false,
        has_batch_jobs: false,
        has_compaction: false,
        has_lifecycle: false,
        explosion: None,
        faults: faults.into_iter().collect(),
    }
}

fn at(begins_ms: u64, lasts_ms: u64, fault: Fault) -> Planned {
    Planned { at: Duration::from_millis(begins_ms), lasts: Duration::from_millis(lasts_ms), fault }
}

/// Slots move all the time, so that some move between the two copies of a scrape.
fn slot_moves() -> impl Iterator<Item = Planned> {
    (0..40).map(|step| {
        at(3000 + 470 * u64::from(step), 0, Fault::MoveSlot { target: step % TARGETS, shard: 1 + step % SHARDS })
    })
}

/// A node is drained, and drained again while it is joining its shards over slow links.
fn reversed_drains() -> [Planned; 3] {
    let slow = Fault::Slow { machine: 2, one_way: true, delay: Duration::from_millis(500) };
    [
        at(3000, 12_000, Fault::Drain { machine: 2 }),
        at(14_000, 6000, slow),
        at(16_500, 4000, Fault::Drain { machine: 2 }),
    ]
}

/// One machine after the other is cut off from the other machines, while clients reach it, and has a further fault meanwhile.
fn isolations(further: fn(usize) -> Option<Fault>) -> impl Iterator<Item = Planned> {
    (0..3).flat_map(move |machine| {
        let splits = [1, 2].map(|step| Fault::Split { machines: [machine, (machine + step) % 3] });
        splits.into_iter().chain(further(machine)).map(move |fault| at(4000 + 8000 * machine as u64, 4000, fault))
    })
}
