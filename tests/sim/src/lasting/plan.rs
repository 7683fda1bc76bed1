//! The machines of a run, and its fault.

use std::fmt;
use std::time::Duration;

use stdx::Rng;

use crate::Event;
use crate::world::zone_of;

const THREE_INGESTERS: &[&str] = &["a.1", "b.1", "c.1"];
const SIX_INGESTERS: &[&str] = &["a.1", "b.1", "c.1", "a.2", "b.2", "c.2"];
pub(super) const GATEWAYS: [&str; 2] = ["a.gateway", "b.gateway"];
/// The address of both gateways.
pub(super) const BALANCER: &str = "centre";
pub(super) const RECEIVER: &str = "b.receiver";
pub(super) const QUERIER: &str = "c.querier";
/// The scraper of each edge site, which has the name of the site.
pub(super) const EDGES: [&str; 2] = ["east", "west"];
/// These run only as victims. Only their own requests may fail.
pub(super) const OTHER_RECEIVER: &str = "a.receiver";
pub(super) const OTHER_QUERIER: &str = "a.querier";
/// A staggered return takes long, so one in this many seeds has it.
const STAGGERED_EVERY: u64 = 30;
/// In one of this many seeds, the victim has a [`Role`].
const WORKER_EVERY: u64 = 4;
/// A leader stays if its round trip exceeds that of the others by no more than this.
const ACCEPTED_DELAY: Duration = Duration::from_millis(250);
/// Long enough for two attempts to return a leadership.
const WATCHED_FOR: Duration = Duration::from_secs(25);

pub(super) struct Plan {
    pub(super) ingesters: &'static [&'static str],
    /// The round trip between two zones.
    pub(super) between_zones: Duration,
    /// The time between the first writes and the fault.
    pub(super) begins_after: Duration,
    /// Whether logs grow several times within each round trip when the fault begins.
    pub(super) is_busy: bool,
    /// How long the service is watched after it has to be back.
    pub(super) watched_for: Duration,
    pub(super) victim: &'static str,
    pub(super) fault: Fault,
}

/// The roles of the centre whose processes share their work by leases. They run only if one of them is the victim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Scraper,
    Ruler,
    Compactor,
}

impl Role {
    const ALL: [Self; 3] = [Self::Scraper, Self::Ruler, Self::Compactor];

    pub(super) fn machines(self) -> [&'static str; 2] {
        match self {
            Self::Scraper => ["a.scraper", "b.scraper"],
            Self::Ruler => ["a.ruler", "b.ruler"],
            Self::Compactor => ["a.compactor", "b.compactor"],
        }
    }

    fn of(machine: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.machines().contains(&machine))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Links {
        impairment: Impairment,
        direction: Direction,
        peers: Peers,
    },
    /// Each sync of the log takes this long.
    SlowDisk(Duration),
    /// The victim's zone is lost for longer than single nodes are waited for, and its ingesters return one by one.
    StaggeredReturn,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Impairment {
    /// In each impaired direction.
    Delay(Duration),
    Loss,
    WrongMtu,
    Cut,
    /// No connection can be opened in the impaired direction.
    Firewall,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Out,
    In,
    Both,
}

/// The other ends of the impaired links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Peers {
    All,
    /// Its clients still reach the victim.
    Ingesters,
    /// The ingesters still reach the victim.
    Clients,
    One(&'static str),
}

impl Plan {
    pub(super) fn from_seed(seed: u64) -> Self {
        let rng = Rng::from_seed(seed ^ 0x51_0e).fork();
        let victim = match rng.below(10) {
            _ if seed.is_multiple_of(STAGGERED_EVERY) => pick(&rng, THREE_INGESTERS),
            _ if seed.is_multiple_of(WORKER_EVERY) => pick(&rng, &pick(&rng, &Role::ALL).machines()),
            0 => pick(&rng, &[OTHER_RECEIVER, OTHER_QUERIER, EDGES[0]]),
            1..=3 => pick(&rng, &GATEWAYS),
            _ => pick(&rng, THREE_INGESTERS),
        };
        let fault = match (THREE_INGESTERS.contains(&victim), rng.below(20)) {
            _ if seed.is_multiple_of(STAGGERED_EVERY) => Fault::StaggeredReturn,
            (true, 1..=3) => Fault::SlowDisk(Duration::from_secs(pick(&rng, &[1, 1, 3, 60]))),
            _ => Fault::of_links(victim, &rng),
        };
        Self {
            ingesters: if fault == Fault::StaggeredReturn { SIX_INGESTERS } else { THREE_INGESTERS },
            between_zones: Duration::from_millis(pick(&rng, &[0, 0, 0, 0, 4, 200])),
            begins_after: rng.duration(Duration::from_secs(12), Duration::from_secs(22)),
            is_busy: rng.below(8) == 0,
            watched_for: WATCHED_FOR,
            victim,
            fault,
        }
    }

    /// An ingester that only the other ingesters can reach, for longer than they remember a complaint of a sender.
    pub(super) fn of_unreachable_ingester(seed: u64) -> Self {
        let impairment = if seed.is_multiple_of(2) { Impairment::Cut } else { Impairment::WrongMtu };
        let rng = Rng::from_seed(seed ^ 0x51_0e).fork();
        Self {
            ingesters: THREE_INGESTERS,
            between_zones: Duration::ZERO,
            begins_after: rng.duration(Duration::from_secs(12), Duration::from_secs(22)),
            is_busy: false,
            watched_for: Duration::from_secs(360),
            victim: pick(&rng, THREE_INGESTERS),
            fault: Fault::Links { impairment, direction: Direction::In, peers: Peers::Clients },
        }
    }

    pub(super) fn role_of_victim(&self) -> Option<Role> {
        Role::of(self.victim)
    }

    /// How long the service may suffer.
    pub(super) fn recovery(&self) -> Duration {
        let is_seen_only_by_clients = matches!(self.fault, Fault::Links { peers: Peers::Clients, .. });
        Duration::from_secs(if GATEWAYS.contains(&self.victim) || is_seen_only_by_clients { 15 } else { 10 })
    }

    /// The round trip between zones, with a delay that is too short to replace a leader.
    pub(super) fn accepted_round_trip(&self) -> Duration {
        let Fault::Links { impairment: Impairment::Delay(delay), direction, .. } = self.fault else {
            return self.between_zones;
        };
        let added = if direction == Direction::Both { 2 * delay } else { delay };
        self.between_zones + if added <= ACCEPTED_DELAY { added } else { Duration::ZERO }
    }

    /// The links of the fault, each from one machine to another.
    pub(super) fn impaired_links(&self) -> Vec<(&'static str, &'static str)> {
        let Fault::Links { direction, peers, .. } = self.fault else { return Vec::new() };
        let peers: Vec<&str> = match peers {
            Peers::All => self.centre().chain(EDGES).collect(),
            Peers::Ingesters => self.ingesters.to_vec(),
            Peers::Clients => self.centre().chain(EDGES).filter(|peer| !self.ingesters.contains(peer)).collect(),
            Peers::One(peer) => vec![peer],
        };
        let others = || peers.iter().copied().filter(|peer| *peer != self.victim);
        let outgoing = others().map(|peer| (self.victim, peer)).filter(|_| direction != Direction::In);
        let incoming = others().map(|peer| (peer, self.victim)).filter(|_| direction != Direction::Out);
        outgoing.chain(incoming).collect()
    }

    pub(super) fn links_between_zones(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let all = self.centre().flat_map(|from| self.centre().map(move |to| (from, to)));
        all.filter(|(from, to)| zone_of(from) != zone_of(to))
    }

    fn centre(&self) -> impl Iterator<Item = &'static str> {
        let workers = self.role_of_victim().into_iter().flat_map(Role::machines);
        let clients = [RECEIVER, QUERIER, OTHER_RECEIVER, OTHER_QUERIER];
        self.ingesters.iter().copied().chain(GATEWAYS).chain(clients).chain(workers)
    }
}

impl Fault {
    fn of_links(victim: &str, rng: &Rng) -> Self {
        let impairment = match rng.below(7) {
            0 => Impairment::Loss,
            1 => Impairment::WrongMtu,
            2 => Impairment::Cut,
            3 => Impairment::Firewall,
            // From 50 ms to 6.4 s, with as many short delays as long ones.
            _ => Impairment::Delay(Duration::from_millis((50 + rng.below(50)) << rng.below(7))),
        };
        let others: Vec<&str> = THREE_INGESTERS.iter().copied().filter(|name| *name != victim).collect();
        let peers = match EDGES.contains(&victim) {
            true => Peers::All,
            false if Role::of(victim).is_some() => pick(rng, &[Peers::All, Peers::One(pick(rng, &others))]),
            false => {
                pick(rng, &[Peers::All, Peers::All, Peers::Ingesters, Peers::Clients, Peers::One(pick(rng, &others))])
            }
        };
        Self::Links { impairment, direction: pick(rng, &[Direction::Out, Direction::In, Direction::Both]), peers }
    }

    pub(super) fn event(self) -> Event {
        match self {
            Self::Links { impairment: Impairment::Delay(_), .. } => Event::LastingDelay,
            Self::Links { impairment: Impairment::Loss, .. } => Event::LastingLoss,
            Self::Links { impairment: Impairment::WrongMtu, .. } => Event::LastingWrongMtu,
            Self::Links { impairment: Impairment::Cut, .. } => Event::LastingCut,
            Self::Links { impairment: Impairment::Firewall, .. } => Event::LastingFirewall,
            Self::SlowDisk(_) => Event::LastingSlowDisk,
            Self::StaggeredReturn => Event::StaggeredReturn,
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} has {:?}, with {:?} between zones", self.victim, self.fault, self.between_zones)
    }
}

fn pick<T: Copy>(rng: &Rng, choices: &[T]) -> T {
    choices[rng.below(choices.len() as u64) as usize]
}
