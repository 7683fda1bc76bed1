//! No limit refuses the series of a split target, even if the shard of its former part or of its new part is down at the split,
//! or the former part moves to another shard.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use distributor::{Config, Distributor, Outgoing, Relay};
use model::{Matcher, ShardId, TimeRange};
use proto::entry::record::Record as Body;
use proto::entry::{Outcome, Record, RecordAnswer, Scrape, ScrapeKind};
use proto::ingest::append_reply::Reply;
use proto::quota::quotas_client::QuotasClient;
use proto::quota::{ContinuedReply, ContinuedRequest, ParentRoute};
use series::Consistency;
use sim::{FakeTarget, Node, Outsider, World, virtual_clock};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tenant_settings::{Document, Stored};
use transport::{ErrorKind, RpcError};

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const SERIES: u32 = 100;
/// Each limit has room for this many series. Ingesters charge 600 bytes for a series.
const CAPACITY: u32 = 300;
const OUTAGE: Duration = Duration::from_secs(20);

fn record_of(target: &FakeTarget, tick_ms: i64) -> Record {
    target.scrape(tick_ms, &vec![1.0; target.series_count()])
}

fn scrape_in(record: &mut Record) -> &mut Scrape {
    let Some(Body::Scrape(scrape)) = &mut record.record else { panic!("the record is a scrape") };
    scrape
}

/// A target that is about to be split, and whose two parts are in different shards.
struct Split {
    number: u32,
    former: FakeTarget,
    new: FakeTarget,
    /// A target in the shard of the new part that takes all room.
    large: FakeTarget,
}

/// Three ingesters with one shard each, and a client that sends scrapes.
struct Bench {
    world: World,
    nodes: Vec<Node>,
    outsider: Outsider,
    distributor: Distributor,
    clock: Clock,
    tasks: Tasks,
}

impl Bench {
    async fn start(set_limit: impl FnOnce(&mut World)) -> Self {
        let (clock, tasks) = (virtual_clock(START_MS), Tasks::new());
        let params = ClusterParams { shards: 3, replication: 1, block_window_ms: 7_200_000 };
        let mut world = World::new(&["a", "b", "c"], params, clock.clone());
        set_limit(&mut world);
        let nodes = world.start_all().await;
        let outsider = world.outsider();
        outsider.client.watch().wait_for(|state| state.shard_map.is_some()).await.unwrap();
        let (config, routes, rng) = (Config::default(), Arc::new(outsider.client.clone()), Rng::from_seed(1));
        let distributor =
            Distributor::new(config, outsider.nodes().clone(), routes, clock.clone(), rng, &Registry::new(), &tasks);
        Self { world, nodes, outsider, distributor, clock, tasks }
    }

    fn shard_of(&self, target: &FakeTarget) -> ShardId {
        self.outsider.client.state().shard_map.as_ref().unwrap().shard_of(target.slot())
    }

    /// Queues a scrape at once, and returns the future of its answer.
    fn send(&self, target: &FakeTarget, tick_ms: i64) -> impl Future<Output = RecordAnswer> + use<> {
        self.send_record(target, record_of(target, tick_ms))
    }

    fn send_record(&self, target: &FakeTarget, record: Record) -> impl Future<Output = RecordAnswer> + use<> {
        let sent = self.distributor.append(vec![Outgoing { slot: target.slot(), record, samples: 1, repair: None }]);
        async move { sent.await.pop().unwrap().unwrap() }
    }

    /// Scrapes a target at the next second.
    async fn scrape(&self, target: &FakeTarget) -> RecordAnswer {
        self.send(target, self.next_tick().await).await
    }

    async fn next_tick(&self) -> i64 {
        self.clock.sleep(Duration::from_secs(1)).await;
        self.clock.wall_ms() / 1000 * 1000
    }

    /// Kills the ingester of a shard, and returns its name.
    async fn kill(&mut self, shard: ShardId) -> String {
        let map = self.outsider.client.state().shard_map.clone().unwrap();
        let at = self.nodes.iter().position(|node| map.replicas(shard) == [node.ingester.identity().node]).unwrap();
        let node = self.nodes.remove(at);
        let name = node.name.clone();
        node.kill().await;
        name
    }

    async fn reach_limit(&self) -> Split {
        let is_spread = |target: &FakeTarget| self.shard_of(target) != self.shard_of(&target.part(1, 2));
        let (number, target) = (0..).map(|it| (it, FakeTarget::new(it, SERIES))).find(|it| is_spread(&it.1)).unwrap();
        let (former, new) = (target.part(0, 2), target.part(1, 2));
        let mut others = (100..).map(|number| FakeTarget::new(number, 2 * CAPACITY));
        let large = others.find(|other| self.shard_of(other) == self.shard_of(&new)).unwrap();
        while self.scrape(&target).await.stored < SERIES {}
        for _ in 0..10 {
            assert!(self.scrape(&large).await.refused_series > 0, "the large target takes all room");
        }
        assert_eq!(self.scrape(&target).await.stored, SERIES);
        Split { number, former, new, large }
    }

    async fn check_split_during_outage(mut self) {
        let Split { number, former, new, large } = self.reach_limit().await;
        let split_ms = self.next_tick().await;
        assert_eq!(self.send(&former, split_ms).await.refused_series, 0);
        let name = self.kill(self.shard_of(&former)).await;
        let mut waiting = vec![self.send(&new, split_ms)];
        for _ in 0..4 {
            waiting.push(self.send(&new, self.next_tick().await));
        }
        let of_other_target = self.clock.timeout(OUTAGE, self.scrape(&large)).await;
        assert!(of_other_target.is_some_and(|answer| answer.stored > 0), "other targets of the shard do not wait");
        self.clock.sleep(OUTAGE).await;
        self.nodes.push(self.world.start(&name).await);
        for answer in futures::future::join_all(waiting).await {
            assert_eq!((answer.stored as usize, answer.refused_series), (new.series_count(), 0), "{answer:?}");
        }
        let range = TimeRange::ALL;
        let read = self.outsider.read(Matcher::equal("instance", &number.to_string()), range, Consistency::Strong);
        let has_tick = |samples: &[(i64, f64)]| samples.contains(&(split_ms, 1.0));
        assert_eq!(read.await.unwrap().iter().filter(|(_, samples)| has_tick(samples)).count(), SERIES as usize);

        self.kill(self.shard_of(&former)).await;
        let answer = self.clock.timeout(OUTAGE, self.scrape(&new)).await.expect("a part that has begun does not wait");
        assert_eq!(answer.stored as usize, new.series_count());
        self.stop().await;
    }

    /// Scrapes the former part of a split target for a minute, like a sender that has no answer from the shard of the new part.
    async fn scrape_ahead_of_new_part(&self, former: &FakeTarget, large: &FakeTarget) {
        for _ in 0..60 {
            let mut record = record_of(former, self.clock.wall_ms() / 1000 * 1000);
            scrape_in(&mut record).awaits_other_parts = true;
            self.send_record(former, record).await;
            self.scrape(large).await;
        }
    }

    async fn check_move_during_split(self) {
        let Split { former, new, large, .. } = self.reach_limit().await;
        let split_ms = self.next_tick().await;
        let mut record = record_of(&former, split_ms);
        scrape_in(&mut record).awaits_other_parts = true;
        let asking = self.question_for_parent(&former, &record);
        assert_eq!(self.send_record(&former, record).await.refused_series, 0);
        assert_eq!(self.ask(&asking).await.unwrap().series.len(), new.series_count());
        let in_use = [self.shard_of(&former), self.shard_of(&new)];
        let third = (1..=3).map(ShardId).find(|shard| !in_use.contains(shard)).unwrap();
        self.outsider.client.move_slot(former.slot(), third, OUTAGE).await.unwrap();
        while self.shard_of(&former) != third {
            self.next_tick().await;
        }
        self.scrape_ahead_of_new_part(&former, &large).await;
        let outdated = self.ask(&asking).await.map_err(|error| error.kind);
        assert_eq!(outdated, Err(ErrorKind::Unavailable), "an ingester with an outdated shard map must ask again");
        let answer = self.send(&new, split_ms).await;
        assert_eq!((answer.stored as usize, answer.refused_series), (new.series_count(), 0), "{answer:?}");
        self.stop().await;
    }

    /// What the leader of the new part asks the shard of the former part, by the present shard map.
    fn question_for_parent(&self, former: &FakeTarget, record: &Record) -> ContinuedRequest {
        let Some(Body::Scrape(scrape)) = &record.record else { panic!("the record is a scrape") };
        let target = record::decode_target(&scrape.target_id, &record.ring).unwrap();
        let routing = self.outsider.client.state().shard_map.as_ref().unwrap().routing(&record.tenant);
        let (resize, sites_version) = (routing.tenant.resize(), routing.sites.version);
        ContinuedRequest {
            shard: self.shard_of(former).0,
            tenant: record.tenant.clone(),
            target_id: target.0.to_be_bytes().to_vec().into(),
            parent: 0,
            part: 1,
            parts: 2,
            route: Some(ParentRoute { slot: former.slot().0.into(), resize, sites_version, site: None }),
        }
    }

    async fn ask(&self, request: &ContinuedRequest) -> Result<ContinuedReply, RpcError> {
        let client = &self.outsider.client;
        let call = |mut leader: QuotasClient<_>| async move { leader.continued_series(request.clone()).await };
        client.ask_quotas(ShardId(request.shard), OUTAGE, call).await
    }

    async fn stop(self) {
        self.tasks.stop();
        for node in self.nodes {
            node.kill().await;
        }
        self.outsider.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn full_heads_keep_the_series_of_a_target_that_is_split_during_an_outage() {
    start_with_small_heads().await.check_split_during_outage().await;
}

#[tokio::test(start_paused = true)]
async fn full_heads_keep_the_series_of_a_new_part_whose_former_part_has_moved() {
    start_with_small_heads().await.check_move_during_split().await;
}

#[tokio::test(start_paused = true)]
async fn a_tenant_at_its_limit_keeps_the_series_of_a_new_part_whose_former_part_has_moved() {
    start_with_tenant_limit().await.check_move_during_split().await;
}

async fn start_with_small_heads() -> Bench {
    Bench::start(|world| world.memory_limit_bytes = u64::from(CAPACITY) * 600).await
}

async fn start_with_tenant_limit() -> Bench {
    let settings = format!("defaults: {{max_global_series_per_user: {CAPACITY}}}");
    let file = Document::parse(settings.as_bytes()).unwrap();
    Bench::start(|world| world.tenants.set(&Stored { file, ..Stored::default() })).await
}

#[tokio::test(start_paused = true)]
async fn a_tenant_at_its_limit_keeps_the_series_of_a_target_that_is_split_during_an_outage() {
    start_with_tenant_limit().await.check_split_during_outage().await;
}

#[tokio::test(start_paused = true)]
async fn a_tenant_at_its_limit_keeps_the_series_of_a_new_part_that_arrives_late() {
    let bench = start_with_tenant_limit().await;
    let Split { former, new, large, .. } = bench.reach_limit().await;
    let split_ms = bench.next_tick().await;
    bench.scrape_ahead_of_new_part(&former, &large).await;
    let answer = bench.send(&new, split_ms).await;
    assert_eq!((answer.stored as usize, answer.refused_series), (new.series_count(), 0), "{answer:?}");
    bench.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_split_target_that_is_removed_before_its_new_part_has_begun_makes_room() {
    let bench = start_with_tenant_limit().await;
    let Split { former, large, .. } = bench.reach_limit().await;
    bench.next_tick().await;
    bench.scrape_ahead_of_new_part(&former, &large).await;
    let mut last = record_of(&former, bench.next_tick().await);
    let scrape = scrape_in(&mut last);
    scrape.set_kind(ScrapeKind::Final);
    scrape.definition = None;
    bench.send_record(&former, last).await;
    for _ in 0..60 {
        bench.scrape(&large).await;
    }
    assert_eq!(bench.scrape(&large).await.stored, CAPACITY);
    bench.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_gateway_answers_the_other_records_of_a_batch_whose_new_parts_wait() {
    let mut bench = start_with_tenant_limit().await;
    let Split { former, new, large, .. } = bench.reach_limit().await;
    let split_ms = bench.next_tick().await;
    bench.send(&former, split_ms).await;
    let dead_shard = bench.shard_of(&former);
    bench.kill(dead_shard).await;

    let (nodes, routes) = (bench.outsider.nodes().clone(), Arc::new(bench.outsider.client.clone()));
    let relay = Relay::new(nodes, routes, bench.clock.clone(), Rng::from_seed(1), &bench.tasks);
    let records = [&new, &large]
        .map(|target| Record { feature_level: cluster_state::FEATURE_LEVEL, ..record_of(target, split_ms) });
    // The batch names another shard, so the gateway routes each record itself, as it does for sites.
    let Reply::Answer(answer) = relay.append(dead_shard, 0, records.into()).await else {
        panic!("the whole batch has failed")
    };
    assert_eq!(answer.records.iter().map(RecordAnswer::outcome).collect::<Vec<_>>(), [Outcome::Moved, Outcome::Stored]);
    bench.stop().await;
}
