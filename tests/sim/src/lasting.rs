//! One part of a cluster becomes slow or half connected, and stays so. While a majority and one path are healthy, every site must be
//! written and read again within a bounded time: docs/internals/testing.md.

mod plan;
mod users;
mod workers;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use cluster_state::ClusterParams;
use futures::future::{OptionFuture, join_all};
use model::ShardId;
use stdx::Rng;

use self::plan::{BALANCER, Fault, GATEWAYS, Impairment, Plan, Role};
use self::users::Users;
use self::workers::Workers;
use crate::line::Loss;
use crate::time::block_on;
use crate::world::zone_of;
use crate::{Bug, Event, Line, Node, Outsider, REPLACE_AFTER, RunOutcome, Trace, World, logs, virtual_clock};

const START_MS: i64 = 1_790_000_000_000;
/// The time between the starts of two ingesters of a zone that returns.
const STAGGER: Duration = Duration::from_secs(15);
const BYTES_PER_SECOND: u64 = 100_000_000;
/// The shortest and the longest sync of a healthy disk.
const SYNC: [Duration; 2] = [Duration::from_millis(1), Duration::from_millis(8)];

/// The lines from one machine to another that are long or get impaired.
type Lines = BTreeMap<(&'static str, &'static str), Line>;

/// Runs the fault of a seed.
pub fn simulate_lasting_fault(seed: u64) -> RunOutcome {
    simulate_plan(seed, &Plan::from_seed(seed))
}

/// Lets senders fail to reach one ingester for six minutes. The seed chooses the ingester, and what is wrong with its links.
pub fn simulate_unreachable_ingester(seed: u64) -> RunOutcome {
    simulate_plan(seed, &Plan::of_unreachable_ingester(seed))
}

fn simulate_plan(seed: u64, plan: &Plan) -> RunOutcome {
    block_on(seed, async {
        let has_compaction = plan.role_of_victim() == Some(Role::Compactor);
        let block_window_ms = if has_compaction { 10_000 } else { 7_200_000 };
        let params = ClusterParams { shards: 3, replication: 3, block_window_ms };
        let mut world =
            World::with_bug(plan.ingesters, params, virtual_clock(START_MS), Rng::from_seed(seed), Bug::NONE);
        world.is_idle = true;
        world.has_compaction = has_compaction;
        let trace = Trace::new(world.clock.clone());
        logs::set_trace(Some(trace.clone()));
        let outcome = run(&world, plan, &trace).await;
        logs::set_trace(None);
        let violations = outcome.err().map(|error| format!("{plan}: {error:#}")).into_iter().collect();
        RunOutcome { violations, coverage: world.coverage.clone(), trace }
    })
}

async fn run(world: &World, plan: &Plan, trace: &Trace) -> Result<()> {
    let lines = lay_lines(world, plan);
    plan.ingesters.iter().for_each(|name| world.machine(name).log.set_latency(SYNC[0], SYNC[1]));
    let mut ingesters = world.clock.timeout(REPLACE_AFTER, world.start_all()).await.context("no cluster has formed")?;
    let gateways = join_all(GATEWAYS.map(|name| world.start_gateway(name))).await;
    world.wires.balance(BALANCER, &GATEWAYS);
    let workers = OptionFuture::from(plan.role_of_victim().map(|role| Workers::start(world, role))).await;
    let users = Users::start(world, plan, trace).await;
    let faulty = async {
        world.clock.sleep(plan.begins_after).await;
        trace.note(format!("from now on: {plan}"));
        let before = terms(&ingesters);
        inject(world, plan, &lines, &mut ingesters).await?;
        world.clock.sleep(plan.recovery()).await;
        let recovered = terms(&ingesters);
        let merged = users.merges();
        world.coverage.add(Event::ImpairedLeaderReplaced, (before != recovered).into());
        world.clock.sleep(plan.watched_for).await;
        for (shard, term) in terms(&ingesters) {
            // A shard may still move to its preferred replica.
            ensure!(term <= recovered[&shard] + 1, "shard {shard} has gone from term {} to {term}", recovered[&shard]);
        }
        ensure!(!world.has_compaction || users.merges() > merged, "the compaction has stopped");
        users.check_usual_read()
    };
    let working = async {
        let Some(workers) = &workers else { return std::future::pending().await };
        world.coverage.note(Event::WorkerImpaired);
        let check = async |querier: &Outsider| workers.check(querier, world.clock.wall_ms()).await;
        users.until_failure_of("the shared work", check).await
    };
    let outcome = tokio::select! {
        biased;
        outcome = faulty => outcome,
        error = users.until_failure() => Err(error),
        error = working => Err(error),
    };
    OptionFuture::from(workers.map(Workers::stop)).await;
    users.stop().await;
    join_all(gateways.into_iter().map(|gateway| gateway.kill())).await;
    join_all(ingesters.into_iter().map(Node::kill)).await;
    outcome
}

fn lay_lines(world: &World, plan: &Plan) -> Lines {
    let mut lines = Lines::new();
    for (from, to) in plan.impaired_links() {
        lines.insert((from, to), Line::new(BYTES_PER_SECOND, Duration::ZERO));
    }
    for (from, to) in plan.links_between_zones().filter(|_| !plan.between_zones.is_zero()) {
        lines.insert((from, to), Line::new(BYTES_PER_SECOND, plan.between_zones / 2));
    }
    lines.iter().for_each(|((from, to), line)| world.wires.lay(from, to, line));
    lines
}

async fn inject(world: &World, plan: &Plan, lines: &Lines, ingesters: &mut Vec<Node>) -> Result<()> {
    world.coverage.note(plan.fault.event());
    match plan.fault {
        Fault::SlowDisk(sync) => world.machine(plan.victim).log.set_latency(sync, sync),
        Fault::StaggeredReturn => return_one_by_one(world, zone_of(plan.victim), ingesters).await?,
        Fault::Links { impairment, .. } => {
            for (from, to) in plan.impaired_links() {
                let line = &lines[&(from, to)];
                match impairment {
                    Impairment::Delay(delay) => line.set_delay(plan.between_zones / 2 + delay),
                    Impairment::Loss => line.set_loss(Loss::Tenth(world.rng.fork())),
                    Impairment::WrongMtu => line.set_loss(Loss::Large),
                    Impairment::Cut => world.wires.cut(from, to),
                    Impairment::Firewall => world.wires.block(from, to),
                }
            }
        }
    }
    Ok(())
}

async fn return_one_by_one(world: &World, zone: &str, ingesters: &mut Vec<Node>) -> Result<()> {
    let lost: Vec<Node> = ingesters.extract_if(.., |node| zone_of(&node.name) == zone).collect();
    let names: Vec<String> = lost.iter().map(|node| node.name.clone()).collect();
    join_all(lost.into_iter().map(Node::kill)).await;
    world.clock.sleep(REPLACE_AFTER).await;
    for name in names {
        world.clock.sleep(STAGGER).await;
        ingesters.push(world.try_start(&name).await.with_context(|| format!("{name} can't return"))?);
    }
    Ok(())
}

/// The highest term of each group.
fn terms(ingesters: &[Node]) -> BTreeMap<ShardId, u64> {
    let mut terms = BTreeMap::new();
    for (shard, status) in ingesters.iter().flat_map(|node| node.ingester.observer()()) {
        let term = terms.entry(shard).or_default();
        *term = status.term.max(*term);
    }
    terms
}
