//! The receivers of pushed samples.

pub(super) mod influx;
mod other_cluster;
pub(super) mod otlp;
pub(crate) mod otlp_grpc;
pub(super) mod pushgateway;
mod receive;
pub(super) mod remote_write;
