//! The identities of sender and receiver, in the metadata of every request.

use std::sync::Arc;

use parking_lot::RwLock;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};

use model::NodeId;

/// The cluster that a request is meant for: 32 hexadecimal digits.
const CLUSTER: &str = "ringwood-cluster";
/// The node that a request is meant for: a decimal number.
const NODE: &str = "ringwood-node";

/// The node that a request comes from: a decimal number. Absent if the sender is not a node.
const FROM: &str = "ringwood-from";

/// The node that a request comes from, if there is one.
pub fn sender_of(metadata: &MetadataMap) -> Option<NodeId> {
    metadata.get(FROM)?.to_str().ok()?.parse().ok().map(NodeId)
}

/// The identity of this process. A new process gets it while it runs.
///
/// Requests name the cluster and the node that they are meant for, and any other node refuses them. So it does no harm if
/// another node or cluster has taken over an address.
#[derive(Clone, Debug, Default)]
pub struct RequestIdentity(Arc<RwLock<Identity>>);

#[derive(Clone, Copy, Debug, Default)]
struct Identity {
    cluster: Option<u128>,
    node: Option<NodeId>,
}

impl RequestIdentity {
    /// A process without cluster and node id.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the cluster of this process, and its node id if it is an ingester.
    pub fn set(&self, cluster: u128, node: Option<NodeId>) {
        *self.0.write() = Identity { cluster: Some(cluster), node };
    }

    /// The cluster of this process.
    pub fn cluster(&self) -> Option<u128> {
        self.0.read().cluster
    }

    /// The node id of this process.
    pub fn node(&self) -> Option<NodeId> {
        self.0.read().node
    }

    /// Adds the identities of this process and of the receiver to requests.
    pub(crate) fn addressed_to(&self, node: Option<NodeId>) -> Address {
        Address { sender: self.clone(), node }
    }

    /// Refuses a request that is not meant for this process.
    pub(crate) fn check(&self, metadata: &MetadataMap) -> Result<(), Status> {
        let own = *self.0.read();
        let text = |name| metadata.get(name).and_then(|value| value.to_str().ok());
        if let (Some(receiver), Some(cluster)) = (text(CLUSTER), own.cluster)
            && u128::from_str_radix(receiver, 16) != Ok(cluster)
        {
            let message = format!("the request is for cluster {receiver}, but this is cluster {cluster:032x}");
            return Err(Status::failed_precondition(message));
        }
        match (text(NODE), own.node) {
            (Some(receiver), Some(node)) if receiver.parse() != Ok(node.0) => {
                let message = format!("the request is for node {receiver}, but this address belongs to node {node}");
                Err(Status::failed_precondition(message))
            }
            // This process has no node id yet. If it accepted a stream and then became another node, it would answer, and vote,
            // in place of the intended one.
            (Some(receiver), None) => Err(Status::unavailable(format!(
                "the request is for node {receiver}, but this process has no node id yet"
            ))),
            _ => Ok(()),
        }
    }
}

/// Adds the identity and the running trace to a request. Part of [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub struct Address {
    sender: RequestIdentity,
    node: Option<NodeId>,
}

impl Interceptor for Address {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(cluster) = self.sender.cluster() {
            let value = MetadataValue::try_from(format!("{cluster:032x}")).expect("digits are ASCII");
            request.metadata_mut().insert(CLUSTER, value);
        }
        for (name, node) in [(NODE, self.node), (FROM, self.sender.node())] {
            if let Some(node) = node {
                request.metadata_mut().insert(name, MetadataValue::from(node.0));
            }
        }
        if let Some(parent) = telemetry::trace_parent().and_then(|it| it.parse().ok()) {
            request.metadata_mut().insert(telemetry::TRACE_PARENT, parent);
        }
        Ok(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(sender: &RequestIdentity, node: Option<NodeId>, receiver: &RequestIdentity) -> Result<(), Status> {
        let request = sender.addressed_to(node).call(Request::new(())).unwrap();
        receiver.check(request.metadata())
    }

    #[test]
    fn requests_for_another_node_or_cluster_are_refused() {
        let sender = RequestIdentity::new();
        let receiver = RequestIdentity::new();
        send(&sender, None, &receiver).unwrap();
        let refused = send(&sender, Some(NodeId(2)), &receiver).unwrap_err();
        assert!(refused.message().contains("has no node id yet"), "{refused}");
        receiver.set(7, Some(NodeId(2)));
        send(&sender, None, &receiver).unwrap();
        sender.set(7, Some(NodeId(1)));
        send(&sender, Some(NodeId(2)), &receiver).unwrap();
        let refused = send(&sender, Some(NodeId(3)), &receiver).unwrap_err();
        assert!(refused.message().contains("for node 3, but this address belongs to node 2"), "{refused}");
        sender.set(8, Some(NodeId(1)));
        let refused = send(&sender, Some(NodeId(2)), &receiver).unwrap_err();
        assert!(refused.message().contains("the request is for cluster"), "{refused}");
    }
}
