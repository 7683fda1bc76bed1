//! Logs who asks for which change. The HTTP API logs its users itself.

use cluster_state::LifecycleChange;
use proto::meta::PlaceRequest;
use proto::meta::place_request::Order;
use stdx::event;

pub(super) fn audit(client: &tonic::Extensions, change: &str) {
    let certificate = transport::certificate_of(client).unwrap_or("none");
    tracing::info!(name: event::CHANGE, target: "audit", certificate, change, "a client has requested a change");
}

pub(super) fn placement_text(request: &PlaceRequest) -> String {
    let shard = request.shard;
    match &request.order {
        Some(Order::Move(it)) => format!("move shard {shard} from node {} to node {}", it.from, it.to),
        Some(Order::Lead(node)) => format!("let node {node} lead shard {shard}"),
        Some(Order::Rebuild(node)) => format!("rebuild shard {shard} on node {node}"),
        Some(Order::Release(_)) => format!("unpin shard {shard}"),
        Some(Order::Recover(_)) => format!("recover shard {shard}"),
        None => format!("place shard {shard}"),
    }
}

/// `None` for the steps that the cluster takes by itself.
pub(super) fn lifecycle_text(change: LifecycleChange) -> Option<String> {
    Some(match change {
        LifecycleChange::Delete(it) => {
            let selectors: Vec<_> = it.selectors.iter().map(ToString::to_string).collect();
            format!("deletion {:016x} of tenant {}: {}", it.id, it.tenant, selectors.join(", "))
        }
        LifecycleChange::Cancel(id) => format!("cancel deletion {id:016x}"),
        LifecycleChange::Begin(_) => "begin deletions".to_owned(),
        LifecycleChange::SetPolicy { tenant, new, .. } => {
            let whose = tenant.map_or_else(|| "all tenants".to_owned(), |tenant| format!("tenant {tenant}"));
            format!(
                "the retention policy of {whose}: {}",
                new.map_or_else(|| "none".to_owned(), |it| it.entries().join(", "))
            )
        }
        LifecycleChange::SetRetention { .. } => "confirm the retention".to_owned(),
        LifecycleChange::Complete(_) | LifecycleChange::Pause(..) | LifecycleChange::Resume(_) => return None,
    })
}
