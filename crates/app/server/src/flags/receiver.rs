//! The flags for samples that clients push.

use std::net::SocketAddr;

use clap::Args;

use super::listen::listen_address;

/// The flags for samples that clients push.
#[derive(Clone, Debug, Args)]
pub(crate) struct ReceiverFlags {
    /// Accept samples by remote write, 1.0 and 2.0, at `/api/v1/write`.
    #[arg(long = "web.enable-remote-write-receiver", env = "RINGWOOD_WEB_ENABLE_REMOTE_WRITE_RECEIVER")]
    pub(crate) enable_remote_write: bool,
    /// Accept metrics of OpenTelemetry (OTLP over HTTP) at `/api/v1/otlp/v1/metrics`.
    #[arg(long = "web.enable-otlp-receiver", env = "RINGWOOD_WEB_ENABLE_OTLP_RECEIVER")]
    pub(crate) enable_otlp: bool,
    /// Accept metrics of OpenTelemetry by gRPC at this address, with the TLS settings and users of `--web.config.file`. Without a value:
    /// 0.0.0.0:4317.
    #[arg(
        long = "otlp.grpc.listen-address",
        env = "RINGWOOD_OTLP_GRPC_LISTEN_ADDRESS",
        num_args = 0..=1,
        default_missing_value = "0.0.0.0:4317",
        value_parser = listen_address
    )]
    pub(crate) otlp_grpc_listen_address: Option<SocketAddr>,
    /// Accept metrics of batch jobs at `/metrics/job/…`, as Pushgateway does, and store their last values in every scrape interval.
    #[arg(long = "web.enable-pushgateway", env = "RINGWOOD_WEB_ENABLE_PUSHGATEWAY")]
    pub(crate) enable_pushgateway: bool,
    /// Accept Influx line protocol at `/write` and `/api/v2/write`, as Telegraf sends it.
    #[arg(long = "web.enable-influx-receiver", env = "RINGWOOD_WEB_ENABLE_INFLUX_RECEIVER")]
    pub(crate) enable_influx: bool,
    /// The label that names the replica of an HA pair in pushed series. One replica is stored for each target, without this label.
    /// Empty: all series are stored as they are.
    #[arg(long = "receiver.replica-label", env = "RINGWOOD_RECEIVER_REPLICA_LABEL", default_value = "__replica__")]
    pub(crate) replica_label: String,
    /// The label that names the HA pair. Series without it are stored as they are.
    #[arg(long = "receiver.cluster-label", env = "RINGWOOD_RECEIVER_CLUSTER_LABEL", default_value = "cluster")]
    pub(crate) cluster_label: String,
}

impl ReceiverFlags {
    /// Whether a protocol is enabled.
    pub(super) fn has_protocol(&self) -> bool {
        self.enable_remote_write
            || self.enable_otlp
            || self.otlp_grpc_listen_address.is_some()
            || self.enable_pushgateway
            || self.enable_influx
    }
}
