//! Reports why an ingester can't start, for `ctl doctor`.

use std::io;
use std::time::Duration;

use anyhow::{Context, Error, Result, ensure};
use cluster_state::NodeState;
use cluster_status::add_events;
use proto::health as wire;
use rocks_device::OpenError;
use stdx::{error_chain, event};
use transport::Role;

use super::identity::{identity, shown_error};
use crate::addresses::grpc_address;
use crate::process::Process;
use crate::{agreement, services};

/// The longest delay of the exit. The node may have led meta, so an election may come first.
const LIMIT: Duration = Duration::from_secs(4);

/// Does nothing unless the cluster has a node with the address of this process.
pub(crate) async fn report_failed_start(process: &Process, error: &Error) {
    if !process.flags.has(Role::Ingester) || is_running_already(error) {
        return;
    }
    let outcome = process.clock.timeout(LIMIT, report(process, &error_chain(error.as_ref()))).await;
    tracing::debug!(?outcome, "reported the failed start to meta");
}

/// Whether another process has the directory or the address of this node, and reports for it.
fn is_running_already(error: &Error) -> bool {
    matches!(error.downcast_ref(), Some(OpenError::InUse { .. }))
        || error.downcast_ref().is_some_and(|error: &io::Error| error.kind() == io::ErrorKind::AddrInUse)
}

async fn report(process: &Process, why: &str) -> Result<()> {
    let is_new = matches!(process.flags.storage.path.join("node").try_exists(), Ok(false));
    ensure!(!is_new, "this node has never run");
    let client = services::connect(process, false)?;
    let state = client.reached(1).await;
    // The disk with the id of the node may be what has failed.
    let address = grpc_address(&process.flags);
    let own = state.nodes.iter().find(|(_, node)| node.address == address && node.state != NodeState::Gone);
    let (node, _) = own.context("no node has this address")?;
    let health = wire::Process { fatal_error: shown_error(why), ..identity(process, Some(*node)) };
    let failure = wire::Event {
        time_ms: process.clock.wall_ms(),
        kind: event::kind(event::NODE).to_owned(),
        is_warning: true,
        process: health.address.clone(),
        text: format!("ingester {node} can't start: {}", health.fatal_error),
    };
    // Without a node, the settings of this process can't pass for those of the leader.
    let reporter = agreement::reporter(process, &client, None, Box::new(move || health.clone()));
    reporter.report_last(LIMIT).await?;
    Ok(add_events(&client, &[failure], LIMIT).await?)
}
