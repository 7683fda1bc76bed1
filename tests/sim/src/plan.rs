//! The plan of a simulation run: its faults and their times, derived from the seed.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stdx::Rng;

use crate::{Explosion, Scenario};

/// A fault with its time.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Planned {
    /// When it begins, after the start of the run.
    #[serde(with = "seconds")]
    pub at: Duration,
    /// How long it lasts.
    #[serde(with = "seconds")]
    pub lasts: Duration,
    /// The kind of fault.
    pub fault: Fault,
}

/// A kind of fault. Machines are numbered from 0.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[expect(missing_docs, reason = "the fields are described with their variants")]
pub enum Fault {
    /// The process of a machine ends and is restarted afterwards. Silent: its connections are not closed, as after a power
    /// failure.
    Crash { machine: usize, silent: bool },
    /// All machines lose power at once.
    Blackout,
    /// These machines are cut off from all others. With `one_way` they still receive, but can't send.
    Partition { machines: Vec<usize>, one_way: bool },
    /// The link between these two machines is cut. Both still reach all others.
    Split { machines: [usize; 2] },
    /// All links of a machine are slow. With `one_way` only messages of other machines to it are delayed.
    Slow {
        machine: usize,
        one_way: bool,
        #[serde(with = "seconds")]
        delay: Duration,
    },
    /// All ingesters are slow: a sync of their logs takes up to this long.
    SlowIngesters {
        #[serde(with = "seconds")]
        sync: Duration,
    },
    /// All connections of a machine are reset.
    Reset { machine: usize },
    /// The clock of a machine jumps, and is corrected afterwards.
    ClockJump { machine: usize, by_ms: i64 },
    /// The disk of a machine is full.
    DiskFull { machine: usize },
    /// Syncs of a machine fail. Its process is ended afterwards.
    SyncError { machine: usize },
    /// The bucket is unreachable.
    BucketDown,
    /// This percentage of bucket operations fails.
    BucketFaults { percent: u64 },
    /// A node is drained; the drain is cancelled afterwards.
    Drain { machine: usize },
    /// A machine loses its disk and returns as a new node.
    Wipe { machine: usize },
    /// A machine loses power, and bits of its files flip while it is off.
    Rot { machine: usize },
    /// An operator moves the slot of a target to another shard.
    MoveSlot { target: u32, shard: u32 },
    /// An operator sets the number of shards.
    Reshard { count: u32 },
    /// Faults that follow the state of the cluster, and decide themselves how long they last. No seed plans these.
    Scenario(Scenario),
}

/// Everything that the seed decides in advance. As JSON, times are in seconds.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Plan {
    /// The seed.
    pub seed: u64,
    /// The number of ingesters.
    pub machines: usize,
    /// How long faults and writes go on.
    #[serde(with = "seconds")]
    pub lasts: Duration,
    /// The longest time of a sync.
    #[serde(with = "seconds")]
    pub sync_latency: Duration,
    /// The longest latency of a link without faults.
    #[serde(with = "seconds")]
    pub net_latency: Duration,
    /// The longest time of a disk operation, such as creating or syncing a file, except for a few that stall.
    #[serde(with = "seconds")]
    pub step_latency: Duration,
    /// How long shards keep data that are in the bucket.
    #[serde(with = "seconds")]
    pub local_retention: Duration,
    /// Whether a ring in another network scrapes, too.
    #[serde(default)]
    pub has_remote_ring: bool,
    /// Whether a ring in the cluster's network scrapes targets that move.
    #[serde(default)]
    pub has_direct_ring: bool,
    /// Whether pages with timestamps and with changing lines are scraped.
    #[serde(default)]
    pub has_changing_pages: bool,
    /// Whether sites push samples, and are read by their label.
    #[serde(default)]
    pub has_pushing_sites: bool,
    /// Whether rulers evaluate rules.
    #[serde(default)]
    pub has_rulers: bool,
    /// Whether batch jobs push metrics.
    #[serde(default)]
    pub has_batch_jobs: bool,
    /// Whether blocks are merged into runs, and a tenant with late samples has long queries.
    #[serde(default)]
    pub has_compaction: bool,
    /// Whether a tenant also gets imports, deletions and retention policies. That needs compaction.
    #[serde(default)]
    pub has_lifecycle: bool,
    /// A label that explodes. Without an explosion, the heads have no limit.
    #[serde(default)]
    pub explosion: Option<Explosion>,
    /// The faults.
    pub faults: Vec<Planned>,
}

/// A plan whose run failed once, with the reason: what `tests/sim/plans` has.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct KeptPlan {
    /// Why it failed.
    pub why: String,
    /// The plan.
    pub plan: Plan,
}

pub(crate) mod seconds {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(duration.as_secs_f64())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        Duration::try_from_secs_f64(f64::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// The shortest pause between a fault and the next one: enough for an election.
const MIN_GAP: Duration = Duration::from_secs(3);
/// The shortest time of a sync.
pub(crate) const SHORTEST_SYNC: Duration = Duration::from_micros(100);
/// The number of targets and of shards.
pub(crate) const TARGETS: u32 = 5;
pub(crate) const SHARDS: u32 = 3;

impl Planned {
    /// Whether a machine loses synced data.
    fn loses_data(&self) -> bool {
        matches!(self.fault, Fault::Wipe { .. } | Fault::Rot { .. })
    }
}

impl Plan {
    /// The plan of a seed.
    pub fn from_seed(seed: u64) -> Self {
        let plan = Self::without_explosion(seed);
        if matches!(seed % 9, 4 | 8) { plan.with_explosion() } else { plan }
    }

    /// The plan with the explosion of its seed.
    pub fn with_explosion(self) -> Self {
        let explosion = Explosion::from_seed(self.seed, self.has_changing_pages || self.has_pushing_sites);
        // A short retention frees ended series by itself, so most runs get one that outlasts them.
        let local_retention = if self.seed % 7 < 5 { Duration::from_secs(3600) } else { self.local_retention };
        Self { explosion: Some(explosion), local_retention, ..self }
    }

    pub(crate) fn without_explosion(seed: u64) -> Self {
        let rng = Rng::from_seed(seed);
        let machines = if rng.below(4) == 0 { 4 } else { 3 };
        let lasts = Duration::from_secs(30 + rng.below(40));
        let mut faults = Vec::new();
        for _ in 0..1 + rng.below(6) {
            let at = rng.duration(Duration::from_secs(2), lasts - MIN_GAP);
            let lasts = rng.duration(Duration::from_millis(50), Duration::from_secs(1 + rng.below(15)));
            let fault = Fault::any(&rng, machines);
            faults.push(Planned { at: whole_ms(at), lasts: whole_ms(lasts), fault });
        }
        // While one of three nodes is drained, each shard has two replicas, and neither of them may be lost.
        let spares = machines > 3 || !faults.iter().any(|planned| matches!(planned.fault, Fault::Drain { .. }));
        if spares && rng.below(2) == 0 {
            let at = rng.duration(Duration::from_secs(2), lasts - MIN_GAP);
            let machine = rng.below(machines as u64) as usize;
            let fault = if rng.below(2) == 0 { Fault::Wipe { machine } } else { Fault::Rot { machine } };
            // At most one: acknowledged data are guaranteed to be on two disks only, until a new replica has them.
            faults.push(Planned { at: whole_ms(at), lasts: whole_ms(rng.duration(MIN_GAP / 30, 5 * MIN_GAP)), fault });
        }
        faults.sort_by_key(|planned| planned.at);
        skew_one_clock_at_a_time(&mut faults);
        let sync_latency = Duration::from_millis(rng.below(30));
        let net_latency = Duration::from_micros(100 + rng.below(5000));
        for _ in 0..rng.below(5) {
            let at = rng.duration(Duration::from_secs(2), lasts - MIN_GAP);
            let target = rng.below(TARGETS.into()) as u32;
            let shard = 1 + rng.below(SHARDS.into()) as u32;
            faults.push(Planned { at: whole_ms(at), lasts: MIN_GAP, fault: Fault::MoveSlot { target, shard } });
        }
        faults.extend(Self::moves_with_link_faults(&rng, machines, lasts, &faults));
        drain_one_machine(&mut faults);
        faults.extend(Self::repeated_drains(&rng, &faults));
        faults.sort_by_key(|planned| planned.at);
        let local_retention = Duration::from_secs([0, 1, 3, 10, 20][rng.below(5) as usize]);
        let step_latency = Duration::from_micros([100, 2_000, 20_000, 200_000][rng.below(4) as usize]);
        let has_remote_ring = rng.below(4) == 0;
        let has_rulers = rng.below(6) == 0;
        let has_direct_ring = rng.below(4) == 0;
        let local_retention = if has_rulers { Duration::from_secs(3600) } else { local_retention };
        let has_compaction = seed % 5 < 3;
        if has_compaction && rng.below(2) == 0 {
            let at = whole_ms(rng.duration(Duration::from_secs(2), lasts - MIN_GAP));
            let fault = Fault::BucketFaults { percent: 10 + rng.below(40) };
            faults.push(Planned { at, lasts: (lasts - at).min(5 * MIN_GAP), fault });
            faults.sort_by_key(|planned| planned.at);
        }
        if seed % 11 == 6 {
            for count in [4 + rng.below(2) as u32, 2 + rng.below(2) as u32] {
                let at = whole_ms(rng.duration(Duration::from_secs(2), lasts - MIN_GAP));
                faults.push(Planned { at, lasts: MIN_GAP, fault: Fault::Reshard { count } });
            }
            faults.sort_by_key(|planned| planned.at);
        }
        if has_remote_ring && rng.below(2) == 0 {
            let at = whole_ms(rng.duration(Duration::from_secs(2), lasts - MIN_GAP));
            let fault = Fault::SlowIngesters { sync: Duration::from_millis(200 + rng.below(2800)) };
            faults.push(Planned { at, lasts: (lasts - at).min(7 * MIN_GAP), fault });
            faults.sort_by_key(|planned| planned.at);
        }
        Self {
            seed,
            machines,
            lasts,
            sync_latency,
            net_latency,
            step_latency,
            local_retention,
            has_remote_ring,
            has_direct_ring,
            has_changing_pages: seed % 4 == 1,
            has_pushing_sites: seed % 4 == 2,
            has_rulers,
            has_batch_jobs: seed.is_multiple_of(7),
            has_compaction,
            has_lifecycle: seed % 5 == 2,
            explosion: None,
            faults,
        }
    }

    /// For some seeds: replicas move while some machines do not receive the new maps.
    fn moves_with_link_faults(rng: &Rng, machines: usize, lasts: Duration, others: &[Planned]) -> Vec<Planned> {
        let mut faults = Vec::new();
        if rng.below(3) != 0 {
            return faults;
        }
        let mut plan = |fault: Fault| {
            let at = rng.duration(Duration::from_secs(2), lasts - MIN_GAP);
            let lasts = rng.duration(Duration::from_secs(1), Duration::from_secs(20));
            faults.push(Planned { at: whole_ms(at), lasts: whole_ms(lasts), fault });
        };
        let machine = || rng.below(machines as u64) as usize;
        if machines > 3 || !others.iter().any(Planned::loses_data) {
            plan(Fault::Drain { machine: machine() });
        }
        for _ in 0..1 + rng.below(3) {
            let one = machine();
            plan(Fault::Split { machines: [one, (one + 1 + rng.below(machines as u64 - 1) as usize) % machines] });
        }
        faults
    }

    /// Repeats some drains before the node has its replicas again.
    fn repeated_drains(rng: &Rng, others: &[Planned]) -> Vec<Planned> {
        let drains = others.iter().filter(|planned| matches!(planned.fault, Fault::Drain { .. }));
        let again = drains.filter(|_| rng.below(2) == 0).map(|first| {
            let pause = rng.duration(Duration::ZERO, Duration::from_secs(2));
            Planned { at: whole_ms(first.at + first.lasts + pause), ..first.clone() }
        });
        again.collect()
    }

    /// The plan without one of the faults.
    pub fn without(&self, index: usize) -> Self {
        let mut plan = self.clone();
        plan.faults.remove(index);
        plan
    }

    /// The plan with only these faults, by their numbers.
    pub fn only(&self, numbers: &[usize]) -> Self {
        let faults = numbers.iter().filter_map(|number| self.faults.get(*number).cloned()).collect();
        Self { faults, ..self.clone() }
    }
}

/// Lets only one machine's clock be wrong at a time: the cluster's time is derived from the majority of its ingesters' clocks.
/// A jump during another machine's jump is changed to that machine.
fn skew_one_clock_at_a_time(faults: &mut [Planned]) {
    let mut wrong: Option<(usize, Duration)> = None;
    for planned in faults {
        let ends = planned.at + planned.lasts;
        let Fault::ClockJump { machine, .. } = &mut planned.fault else { continue };
        match &mut wrong {
            Some((other, until)) if planned.at <= *until + MIN_GAP => {
                *machine = *other;
                *until = ends.max(*until);
            }
            _ => wrong = Some((*machine, ends)),
        }
    }
}

/// Lets all drains be of the same machine if data are lost as well: with two of four nodes drained, each shard would have only
/// two replicas.
fn drain_one_machine(faults: &mut [Planned]) {
    if !faults.iter().any(Planned::loses_data) {
        return;
    }
    let mut spare = None;
    for planned in faults {
        if let Fault::Drain { machine } = &mut planned.fault {
            *machine = *spare.get_or_insert(*machine);
        }
    }
}

fn whole_ms(duration: Duration) -> Duration {
    Duration::from_millis(duration.as_millis() as u64)
}

impl Fault {
    fn any(rng: &Rng, machines: usize) -> Self {
        let machine = rng.below(machines as u64) as usize;
        match rng.below(24) {
            0..=5 => Self::Crash { machine, silent: rng.below(2) == 0 },
            6..=7 => Self::Blackout,
            8..=12 => {
                let mut machines: Vec<usize> = vec![machine];
                if rng.below(3) == 0 {
                    machines.push((machine + 1) % 3);
                }
                Self::Partition { machines, one_way: rng.below(3) == 0 }
            }
            13..=14 => {
                let delay = Duration::from_millis(50 + rng.below(1500));
                Self::Slow { machine, one_way: rng.below(2) == 0, delay }
            }
            15..=16 => Self::Reset { machine },
            17..=18 => {
                let far = rng.below(2) == 0;
                let size = if far { 3_600_000 } else { 5_000 };
                let by_ms = rng.below(2 * size) as i64 - size as i64;
                Self::ClockJump { machine, by_ms }
            }
            19 => Self::DiskFull { machine },
            20 => Self::SyncError { machine },
            21 => Self::BucketDown,
            22 => Self::BucketFaults { percent: 10 + rng.below(60) },
            _ => Self::Drain { machine },
        }
    }
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [at, lasts] = [self.at, self.lasts].map(|time| time.as_secs_f64());
        write!(f, "{at:.3} s, for {lasts:.3} s: {:?}", self.fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_has_one_plan_and_all_faults_occur() {
        assert_eq!(Plan::from_seed(7), Plan::from_seed(7));
        let json = serde_json::to_string(&Plan::from_seed(7)).unwrap();
        assert_eq!(serde_json::from_str::<Plan>(&json).unwrap(), Plan::from_seed(7));
        let kinds: std::collections::BTreeSet<_> = (0..200)
            .flat_map(|seed| Plan::from_seed(seed).faults)
            .map(|planned| std::mem::discriminant(&planned.fault))
            .map(|kind| format!("{kind:?}"))
            .collect();
        assert_eq!(kinds.len(), 17, "every kind of fault occurs");
    }
}
