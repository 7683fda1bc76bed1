//! Simulates whole clusters in one process, from seeds: ingesters with an in-memory network, disks and bucket, in virtual time.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod batch_jobs;
mod bucket;
mod bugs;
mod campaign;
mod changing_pages;
mod cluster;
mod compactors;
mod coverage;
mod direct_ring;
mod directed;
mod disk;
mod invariants;
mod late_samples;
mod lifecycle;
mod log;
mod logs;
mod long_queries;
mod machine;
mod nemesis;
mod oracle;
mod outsider;
mod plan;
mod remote_ring;
mod rulers;
pub mod scale;
mod scenarios;
mod scrape;
mod scrapers;
mod simulation;
mod time;
mod trace;
mod wires;
mod workers;
mod world;

pub use bucket::Outage;
pub use bugs::Bug;
pub use campaign::{Tally, run, shrink, try_simulate};
pub use coverage::{Coverage, Event};
pub use directed::{Verdict, detect, plan_of_scenario};
pub use disk::SimDisk;
pub use log::SimLog;
pub use logs::note_logs;
pub use machine::{Machine, SkewedClock};
pub use oracle::{Fate, Oracle, SERIES};
pub use outsider::{Appended, Outsider, is_stored};
pub use plan::{Fault, KeptPlan, Plan, Planned};
pub use scenarios::Scenario;
pub use scrape::FakeTarget;
pub use scrapers::{CounterPages, GatewayNode, Place, ScraperNode, TimePages};
pub use simulation::{RunOutcome, simulate};
pub use time::virtual_clock;
pub use trace::Trace;
pub use wires::Wires;
pub use world::{Node, REPLACE_AFTER, World};
