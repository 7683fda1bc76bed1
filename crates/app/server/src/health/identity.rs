//! What the reports of a process say about the process itself.

use model::NodeId;
use proto::health as wire;

use crate::addresses::http_address;
use crate::cluster_port;
use crate::process::Process;

const MAX_ERROR_CHARS: usize = 500;

pub(super) fn identity(Process { flags, rng, .. }: &Process, node: Option<NodeId>) -> wire::Process {
    wire::Process {
        address: http_address(flags),
        node_id: node.map_or(0, |node| node.0),
        roles: flags.role_names(),
        run_id: rng.u64(),
        version: flags.build.version(),
        is_port_unprotected: cluster_port::is_unprotected(flags),
        ..wire::Process::default()
    }
}

pub(super) fn shown_error(why: &str) -> String {
    stdx::without_url_secrets(why).chars().take(MAX_ERROR_CHARS).collect()
}
