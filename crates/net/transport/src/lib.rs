//! Communication between nodes.
//!
//! Connections are made through a [`Net`] (TCP, or pipes within one process). One HTTP/2 connection per pair of nodes carries
//! all gRPC calls; over an [`Uplink`], samples have a second one.
//! Every request names the cluster and the node that it is meant for; any other node refuses it.

mod book;
mod error;
mod forbidden;
mod net;
mod padding;
mod peer;
mod permissions;
mod redial;
mod request_identity;
mod role;
mod server;
mod silence;
mod socket;
mod tcp;
mod tls;
mod uplink;
mod web_port;
mod worker_rings;

pub use book::{Client, Nodes, Spare, Traffic};
pub use error::{ErrorKind, RpcError, deadline};
pub use forbidden::Forbidden;
pub use net::{Io, Listener, MemoryNet, Net};
pub use padding::{PADDING_BYTES, padded};
pub use peer::{
    CertificateError, Certified, Peer, certificate_of, check_reader, check_writer, is_ingester_or_operator,
    is_operator, may_share_state, writable_tenants,
};
pub use permissions::METHODS;
pub use request_identity::{RequestIdentity, sender_of};
pub use role::{Role, UnknownRole};
pub use server::{ServerLimits, serve, serve_other_networks, serve_within};
pub use socket::Socket;
pub use tcp::{RotatingTcpNet, TcpNet};
pub use tls::{ClusterTls, Expiry, JoiningNet, TlsFileError, TlsFiles, TlsNet, certificate_params, process_params};
pub use uplink::Uplink;
pub use web_port::{SharedPort, WebPort};
pub use worker_rings::{QUERIERS, RECEIVERS, RULERS, SENDERS, without_tenant};
