//! Nodes that run only the metadata group.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClientConfig, ClusterParams, FEATURE_LEVEL};
use consensus::{Group, GroupEnv, Groups, LOG_TAIL, RaftRole, Step, Timing};
use consensus::{RaftNetwork, RaftService};
use futures::FutureExt;
use futures::future::join_all;
use meta::{Bootstrap, Identity, IdentityFile, Leader, MetaMachine, MetaService, PlacementDelays, ShardSteps};
use model::ShardId;
use raftlog::MemoryDevice;
use stdx::{Clock, CpuPool, RealDisk, Rng, Tasks, Throttle};
use tempfile::TempDir;
use tonic::service::Routes;
use transport::{MemoryNet, Net, Nodes, RequestIdentity, serve};

pub(crate) const STEP_TIME: Duration = Duration::from_secs(4);

/// The parts of a cluster that survive a restart of its nodes: the network and the disks.
pub(crate) struct World {
    net: MemoryNet,
    names: Vec<String>,
    disks: BTreeMap<String, (TempDir, Arc<MemoryDevice>)>,
    rng: Rng,
    feature_level: u32,
}

impl World {
    pub(crate) fn new(names: &[&str]) -> Self {
        let mut world = Self {
            net: MemoryNet::default(),
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            disks: BTreeMap::new(),
            rng: Rng::from_seed(7),
            feature_level: FEATURE_LEVEL,
        };
        names.iter().for_each(|name| world.wipe(name));
        world
    }

    /// Lets the nodes form a cluster like binaries of this level.
    pub(crate) fn with_feature_level(self, feature_level: u32) -> Self {
        Self { feature_level, ..self }
    }

    pub(crate) fn wipe(&mut self, name: &str) {
        self.disks.insert(name.to_owned(), (tempfile::tempdir().unwrap(), Arc::new(MemoryDevice::new())));
    }

    /// Makes a node the founder of a cluster of all nodes: it has stored its identity, and has not sent the others theirs.
    pub(crate) fn found(&self, name: &str, cluster_id: u128) {
        let members: Vec<_> = (1..)
            .zip(&self.names)
            .map(|(node_id, address)| serde_json::json!({"node_id": node_id, "address": address, "zone": ""}))
            .collect();
        let stored = serde_json::json!({
            "version": 1,
            "cluster_id": format!("{cluster_id:032x}"),
            "node_id": 1 + self.names.iter().position(|other| other == name).unwrap(),
            "founding": {
                "members": members,
                "shards": 2,
                "replication": 3,
                "block_window_ms": 7_200_000,
                "tell": true,
                "feature_level": self.feature_level,
            },
        });
        std::fs::write(self.disks[name].0.path().join("identity.json"), stored.to_string()).unwrap();
    }

    pub(crate) async fn start_all(&self, expect: u32) -> Vec<Host> {
        join_all(self.names.iter().map(|name| self.start(name, expect))).await
    }

    pub(crate) async fn start(&self, name: &str, expect: u32) -> Host {
        let (folder, log) = &self.disks[name];
        let clock = Clock::system();
        let tasks = Tasks::new();
        let rng = self.rng.fork();
        let identity = RequestIdentity::new();
        let net: Arc<dyn Net> = Arc::new(self.net.clone());
        let nodes = Nodes::new(net.clone(), identity.clone());
        let file = IdentityFile::new(Arc::new(RealDisk), folder.path().join("identity.json"));
        let bootstrap = Bootstrap {
            site_label: ring::SiteLabel::default(),
            address: name.to_owned(),
            zone: String::new(),
            peers: self.names.clone(),
            expect,
            params: ClusterParams { shards: 2, replication: 3, block_window_ms: 7_200_000 },
            feature_level: self.feature_level,
            incarnation: rng.u64(),
            nodes: nodes.clone(),
            file,
            clock: clock.clone(),
            rng: rng.clone(),
        };
        let service = MetaService::new(&bootstrap, tasks.clone());
        let groups = Groups::new(clock.clone());
        let (losses, _) = tokio::sync::mpsc::unbounded_channel();
        let routes = Routes::new(RaftService::new(groups.clone(), losses)).add_service(service.clone().into_server());
        serve(net.listen(name).await.unwrap(), routes, identity.clone(), &clock, &tasks);
        let (identity, founding) = service.belong(&bootstrap).await.unwrap();
        if let Some(first) = &founding {
            first.addresses().for_each(|(node, address)| nodes.set_address(node, address));
        }
        let env = GroupEnv {
            node: identity.node,
            timing: Timing::default(),
            log_tail: LOG_TAIL,
            log: log.clone(),
            disk: Arc::new(RealDisk),
            network: Arc::new(RaftNetwork::new(nodes.clone(), clock.clone(), tasks.clone())),
            clock: clock.clone(),
            tasks: tasks.clone(),
            applying: CpuPool::inline(),
            saving: CpuPool::inline(),
            receiving: Throttle::new(clock.clone(), None),
        };
        let group = Group::open(ShardId::META, MetaMachine::new(), folder.path().join("meta"), env).await.unwrap();
        groups.insert(&group);
        // There are no data shards. Those that heartbeats report change their members in one slow step.
        let steps = ShardSteps {
            change_replicas: Arc::new(|_, _, _, _| tokio::time::sleep(STEP_TIME).map(|()| Ok(Step::Done)).boxed()),
            give_slot: Arc::new(|_, _| async { Ok(()) }.boxed()),
            give_tenant: Arc::new(|_, _| async { Ok(()) }.boxed()),
        };
        let leader = Arc::new(Leader::new(group.clone(), clock.clone(), steps, PlacementDelays::default()));
        service.serve(group.clone(), leader.clone());
        if let Some(first) = founding.as_ref().filter(|first| first.meta_nodes().contains(&identity.node)) {
            first.bootstrap_meta(identity, &group, &leader, &clock).await.unwrap();
        }
        tasks.spawn_until_stopped("meta-leader", async move { leader.run().await });
        let config = ClientConfig { seeds: self.names.clone(), catalog: true, gateway: None, nodes, clock, rng };
        let client = Client::start(config, &tasks);
        Host { name: name.to_owned(), identity, group, client, tasks }
    }
}

pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) identity: Identity,
    group: Group<MetaMachine>,
    pub(crate) client: Client,
    tasks: Tasks,
}

impl Host {
    pub(crate) fn leads_meta(&self) -> bool {
        self.group.status().role == RaftRole::Leader
    }

    pub(crate) async fn stop(self) {
        self.group.shutdown().await;
        self.tasks.stop();
        self.tasks.wait().await;
    }
}
