//! The flags for how a process joins its cluster.

use std::net::SocketAddr;
use std::time::Duration;

use clap::Args;
use shared_flags::duration;

use super::listen::listen_address;

/// The flags for how a process joins its cluster.
#[derive(Clone, Debug, Args)]
pub(crate) struct ClusterFlags {
    /// gRPC addresses of ingesters to join the cluster through, separated by commas.
    #[arg(long = "cluster.peers", env = "RINGWOOD_CLUSTER_PEERS", value_delimiter = ',')]
    pub(crate) peers: Vec<String>,
    /// Address of a gateway, for a scraper in another network than the ingesters; instead of --cluster.peers.
    #[arg(long = "cluster.gateway", env = "RINGWOOD_CLUSTER_GATEWAY", conflicts_with = "peers")]
    pub(crate) gateway: Option<String>,
    /// Proxy for connections to the gateway, as a URL with the scheme http, https or socks5. Default: that of `HTTPS_PROXY`.
    #[arg(
        long = "cluster.proxy-url",
        env = "RINGWOOD_CLUSTER_PROXY_URL",
        hide_env_values = true,
        requires = "gateway"
    )]
    pub(crate) proxy_url: Option<String>,
    /// Number of new ingesters that form a new cluster together. 0: join an existing one.
    #[arg(long = "cluster.bootstrap-expect", env = "RINGWOOD_CLUSTER_BOOTSTRAP_EXPECT")]
    pub(crate) bootstrap_expect: Option<u32>,
    /// Raise the cluster's feature level once all processes have supported the next one for this long. Until then, all of them
    /// can return to the previous version. `ctl finalize` raises it at once.
    #[arg(
        long = "cluster.finalize-after",
        env = "RINGWOOD_CLUSTER_FINALIZE_AFTER",
        default_value = "1d",
        value_parser = duration
    )]
    pub(crate) finalize_after: Duration,
    /// Availability zone of this process. The replicas of a shard are spread over zones, and queries prefer those in their own zone.
    #[arg(long = "cluster.zone", env = "RINGWOOD_CLUSTER_ZONE", default_value = "")]
    pub(crate) zone: String,
    /// gRPC address that other processes connect to, if it is not that of `--grpc.listen-address`.
    #[arg(long = "cluster.advertise-address", env = "RINGWOOD_CLUSTER_ADVERTISE_ADDRESS")]
    pub(crate) advertise_address: Option<String>,
    /// Address on which an ingester or a gateway listens for the other processes of the cluster. An address other than loopback
    /// needs --cluster.tls-cert or --cluster.insecure-full-access.
    #[arg(
        long = "grpc.listen-address",
        env = "RINGWOOD_GRPC_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9095",
        value_parser = listen_address
    )]
    pub(crate) grpc_listen_address: SocketAddr,
    /// Let every host that reaches --grpc.listen-address read, write and delete all data without a certificate. An ingester or a
    /// gateway needs this flag to accept plain text on an address other than loopback. With a certificate, also set
    /// --cluster.tls=optional.
    #[arg(long = "cluster.insecure-full-access", env = "RINGWOOD_CLUSTER_INSECURE_FULL_ACCESS")]
    pub(crate) insecure_full_access: bool,
}
