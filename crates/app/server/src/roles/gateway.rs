//! The role `gateway`: connects scrapers of other networks to the cluster.
//!
//! Needs `--grpc.listen-address`. Starts the gRPC server that passes on their records and leases.

use std::sync::Arc;

use anyhow::{Context, Result};
use gateway::{Environment, Gateway};

use crate::addresses::http_address;
use crate::process::Process;
use crate::services::Services;

/// A running gateway.
pub(crate) struct GatewayRole {
    pub(crate) gateway: Arc<Gateway>,
}

impl GatewayRole {
    pub(super) async fn start(process: &Process, services: &Services) -> Result<Self> {
        let listen = process.flags.cluster.grpc_listen_address.to_string();
        let listener = process.nodes.net().listen(&listen).await.with_context(|| format!("listen on {listen}"))?;
        let environment = Environment {
            client: services.client.clone(),
            nodes: process.nodes.clone(),
            clock: process.clock.clone(),
            rng: process.rng.fork(),
            tasks: process.tasks.clone(),
        };
        Ok(Self { gateway: Arc::new(Gateway::start(http_address(&process.flags), environment, listener)) })
    }
}
