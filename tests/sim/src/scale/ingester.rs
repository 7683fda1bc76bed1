//! An ingester with the real meta and light shards.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterParams, FEATURE_LEVEL};
use consensus::{Group, GroupEnv, Groups, RaftNetwork, RaftService, Timing};
use futures::FutureExt;
use meta::{Bootstrap, IdentityFile, Leader, MetaMachine, MetaService, PlacementDelays, ShardSteps, TenantSizing};
use model::{NodeId, ShardId};
use prost::Message;
use proto::meta::{HeartbeatRequest, RegisterRequest};
use stdx::{CpuPool, Tasks, Throttle};
use tokio::sync::mpsc;
use tonic::service::Routes;
use transport::{Nodes, RequestIdentity, serve};

use super::{Env, REPLICAS, SHRINK_AFTER, ZONES};
use crate::{Bug, Coverage, Machine, ShardLogs};

const REPLACE_AFTER: Duration = Duration::from_secs(10);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
const LIMIT: Duration = Duration::from_secs(2);
/// The size of a request for a step of a replica change, and of each reply.
const SMALL_MESSAGE_BYTES: usize = 64;

/// The machine of an ingester.
pub(super) fn name(number: u32) -> String {
    format!("ingester-{number}")
}

pub(super) struct LightIngester {
    pub(super) node: NodeId,
    pub(super) zone: u32,
    pub(super) meta: Group<MetaMachine>,
    tasks: Tasks,
}

impl LightIngester {
    /// Returns when the node belongs to the cluster. The first node of each zone forms it, with eight shards.
    pub(super) async fn start(env: Env, number: u32, tasks: Tasks) -> Self {
        let address = name(number);
        let zone = number % ZONES;
        let Env { clock, rng, .. } = &env;
        let machine = Machine::new(clock, rng, &Coverage::default(), &ShardLogs::default(), Bug::NONE);
        let net = env.wires.at(&address);
        let nodes = Nodes::new(net.clone(), RequestIdentity::new());
        let disk = machine.disk.open();
        let bootstrap = Bootstrap {
            site_label: ring::SiteLabel::default(),
            feature_level: FEATURE_LEVEL,
            address: address.clone(),
            zone: format!("zone-{zone}"),
            peers: (0..ZONES).map(name).collect(),
            expect: if number < ZONES { ZONES } else { 0 },
            params: ClusterParams { shards: 8, replication: REPLICAS, block_window_ms: 7_200_000 },
            incarnation: rng.u64(),
            nodes: nodes.clone(),
            file: IdentityFile::new(disk.clone(), PathBuf::from("data/identity.json")),
            clock: clock.clone(),
            rng: rng.fork(),
        };
        let service = MetaService::new(&bootstrap, tasks.clone());
        let groups = Groups::new(clock.clone());
        // Without the notices of lost connections, a new leader is elected after the timeout, as when a zone goes silent.
        let routes = Routes::new(RaftService::new(groups.clone(), mpsc::unbounded_channel().0));
        let routes = routes.add_service(service.clone().into_server());
        // Calls to its own services cross the network too. Otherwise the leader's share would be missing, most of all in a small cluster.
        serve(net.listen(&address).await.unwrap(), routes, nodes.identity().clone(), clock, &tasks);

        let (identity, founding) = service.belong(&bootstrap).await.unwrap();
        founding.iter().flat_map(|first| first.addresses()).for_each(|(node, at)| nodes.set_address(node, at));
        let node = identity.node;
        let timing = Timing::default();
        let network = Arc::new(RaftNetwork::new(nodes.clone(), clock.clone(), tasks.clone()));
        let group_env = GroupEnv {
            node,
            timing,
            log_tail: consensus::LOG_TAIL,
            log: machine.log.open(),
            disk,
            network: network.clone(),
            clock: clock.clone(),
            tasks: tasks.clone(),
            applying: CpuPool::inline(),
            saving: CpuPool::inline(),
            receiving: Throttle::new(clock.clone(), None),
        };
        let meta = Group::open(ShardId::META, MetaMachine::new(), "data/meta".into(), group_env).await.unwrap();
        groups.insert(&meta);
        let own_tasks = tasks.clone();
        tasks.spawn_until_stopped("raft", async move {
            tokio::join!(groups.pace(timing.heartbeat), groups.send_heartbeats(node, network, &own_tasks));
        });
        let leader = Arc::new(Leader::new(meta.clone(), clock.clone(), shard_steps(&env, &address, &nodes), delays()));
        service.serve(meta.clone(), leader.clone());
        if let Some(first) = founding {
            first.bootstrap_meta(identity, &meta, &leader, clock).await.unwrap();
        }
        tasks.spawn_until_stopped("meta-leader", async move { leader.run().await });

        let client = env.client(nodes, true, &tasks);
        service.relay(&client);
        let Bootstrap { address, zone: zone_name, incarnation, .. } = bootstrap;
        let feature_level = FEATURE_LEVEL;
        let request =
            RegisterRequest { node_id: node.0, address, zone: zone_name, incarnation, nonce: 0, feature_level };
        client.register(request, Duration::from_secs(60)).await.unwrap();
        tasks.spawn_until_stopped("heartbeats", send_heartbeats(env, client, node, incarnation));
        Self { node, zone, meta, tasks }
    }

    pub(super) async fn kill(self) {
        self.tasks.stop();
        self.meta.shutdown().await;
    }
}

fn delays() -> PlacementDelays {
    PlacementDelays {
        replace_after: Some(REPLACE_AFTER),
        tenants: TenantSizing { series_per_slot: NonZeroU64::new(100_000), shrink_after: SHRINK_AFTER },
        ..PlacementDelays::default()
    }
}

/// The calls of the leader of meta reach the shards without the network, and are counted as if they had crossed it.
fn shard_steps(env: &Env, own: &str, nodes: &Nodes) -> ShardSteps {
    let meters = env.meters.clone();
    let own = own.to_owned();
    let nodes = nodes.clone();
    let count = move |to: NodeId, bytes: usize| {
        if let Some(to) = nodes.address(to) {
            meters.packet(&own, &to, bytes);
            meters.packet(&to, &own, SMALL_MESSAGE_BYTES);
        }
    };
    let env = env.clone();
    let count_change = count.clone();
    let count_slot = count.clone();
    ShardSteps {
        change_replicas: Arc::new(move |leader, shard, wanted, _| {
            count_change(leader, SMALL_MESSAGE_BYTES);
            std::future::ready(Ok(env.shards.change_replicas(shard, wanted, env.clock.now()))).boxed()
        }),
        give_slot: Arc::new(move |leader, request| {
            count_slot(leader, request.encoded_len());
            std::future::ready(Ok(())).boxed()
        }),
        give_tenant: Arc::new(move |leader, request| {
            count(leader, request.encoded_len());
            std::future::ready(Ok(())).boxed()
        }),
    }
}

async fn send_heartbeats(env: Env, client: Client, node: NodeId, incarnation: u64) {
    loop {
        let request = HeartbeatRequest {
            node_id: node.0,
            incarnation,
            replicas: client.state().shard_map.as_ref().map_or_else(Vec::new, |map| env.shards.reports(node, map)),
            wall_ms: env.clock.wall_ms(),
            feature_level: FEATURE_LEVEL,
            ..HeartbeatRequest::default()
        };
        if let Err(error) = client.heartbeat(request, LIMIT).await {
            tracing::debug!(%error, "heartbeat failed");
        }
        env.clock.sleep_about(HEARTBEAT_INTERVAL).await;
    }
}
