//! The state as a gateway passes it on to scrapers of other networks.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{NodeId, RingName};
use ring::Shard;

use crate::scrapers::Scrapers;
use crate::state::{ClusterState, Node, NodeState};

/// The node that a gateway pretends to be: the only one, which has all shards. No real node has this id.
pub const GATEWAY: NodeId = NodeId(u64::MAX);

/// The gateway through which a scraper reaches the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ThroughGateway {
    /// Its address, or that of a load balancer in front of several gateways.
    pub address: String,
    /// The ring of the scraper.
    pub ring: RingName,
}

impl ClusterState {
    /// What a scraper of this ring needs: the scrapers of its ring, the slots of the shards, and the gateway as the only node.
    pub fn for_outsiders(&self, ring: &RingName) -> Self {
        let shard_map = self.shard_map.as_ref().map(|map| {
            let mut map = ring::ShardMap::clone(map);
            map.shards = map.shards.keys().map(|id| (*id, Shard::initial(vec![GATEWAY]))).collect();
            map.moves.clear();
            map.moved.clear();
            // The gateway routes the records of sites and of resized tenants. Else new records could overtake those of an outage.
            (map.tenants, map.resizing, map.forgotten_resize) = Default::default();
            (map.sites, map.site_change) = Default::default();
            Arc::new(map)
        });
        let gateway =
            Node { address: String::new(), zone: String::new(), incarnation: 0, state: NodeState::Up, nonce: 0 };
        Self {
            version: self.version,
            cluster_id: self.cluster_id,
            params: self.params,
            nodes: Arc::new(BTreeMap::from([(GATEWAY, gateway)])),
            shard_map,
            scrapers: Arc::new(Scrapers::only(&self.scrapers, ring)),
            feature_level: self.feature_level,
            ..Self::default()
        }
    }
}
