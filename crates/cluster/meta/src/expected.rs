//! The saved list of what has worked in a cluster, and is therefore expected.

use proto::health::{Activity, ActivityKind, Expected};

/// The name of the list in the space of events.
pub const EXPECTED: &str = "expected";

/// The name of a kind, for operators.
pub fn kind_name(kind: ActivityKind) -> String {
    kind.as_str_name().to_ascii_lowercase()
}

/// The name of an activity, for operators: `role/ruler`, or `job/RING/NAME`.
pub fn activity_id(activity: &Activity) -> String {
    let kind = kind_name(activity.kind());
    Vec::from_iter([&kind, &activity.scope, &activity.name].map(String::as_str).into_iter().filter(|it| !it.is_empty()))
        .join("/")
}

/// Removes an activity from the list. Returns whether it was there.
pub fn forget(expected: &mut Expected, id: &str) -> bool {
    let Some(at) = expected.activities.iter().position(|activity| activity_id(activity) == id) else { return false };
    let activity = expected.activities.remove(at);
    // Its records stay in the bucket, and would bring it back.
    expected.unrelated_clusters.extend((activity.kind() == ActivityKind::Cluster).then_some(activity.name));
    true
}
