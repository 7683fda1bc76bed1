//! The saved list of what has worked in a cluster, and is therefore expected.

use proto::health::{Duty, DutyKind, Expected};

/// The name of the list in the space of events.
pub const EXPECTED: &str = "expected";

/// The name of a kind, for operators.
pub fn kind_name(kind: DutyKind) -> String {
    kind.as_str_name().to_ascii_lowercase()
}

/// The name of a duty, for operators: `role/ruler`, or `job/RING/NAME`.
pub fn duty_id(duty: &Duty) -> String {
    let kind = kind_name(duty.kind());
    Vec::from_iter([&kind, &duty.scope, &duty.name].map(String::as_str).into_iter().filter(|it| !it.is_empty()))
        .join("/")
}

/// Removes a duty from the list. Returns whether it was there.
pub fn forget(expected: &mut Expected, id: &str) -> bool {
    let Some(at) = expected.duties.iter().position(|duty| duty_id(duty) == id) else { return false };
    let duty = expected.duties.remove(at);
    // Its records stay in the bucket, and would bring it back.
    expected.unrelated_clusters.extend((duty.kind() == DutyKind::Cluster).then_some(duty.name));
    true
}
