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

/// Removes the activity with an id from the list, or else all whose ids match it as a pattern, in which `*` stands for any text.
/// Returns the ids of the removed activities.
pub fn forget(expected: &mut Expected, pattern: &str) -> Vec<String> {
    // Senders choose the names of their sites, so an id may contain a star.
    let is_id = expected.activities.iter().any(|activity| activity_id(activity) == pattern);
    let is_meant = |id: &str| if is_id { id == pattern } else { matches(pattern, id) };
    let removed: Vec<Activity> = expected.activities.extract_if(.., |it| is_meant(&activity_id(it))).collect();
    // The records of a cluster stay in the bucket, and would bring it back.
    let clusters = removed.iter().filter(|activity| activity.kind() == ActivityKind::Cluster);
    expected.unrelated_clusters.extend(clusters.map(|cluster| cluster.name.clone()));
    removed.iter().map(activity_id).collect()
}

fn matches(pattern: &str, id: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == id };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(between) = id.strip_prefix(start).and_then(|id| id.strip_suffix(end)) else { return false };
    middle.split('*').try_fold(between, |left, piece| Some(left.split_once(piece)?.1)).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text_unless_it_is_part_of_an_id() {
        let site =
            |name: &str| Activity { kind: ActivityKind::Site.into(), name: name.to_owned(), ..Activity::default() };
        let forgotten = |pattern| {
            let activities = ["ci-1-eu", "ci-2-us", "shop", "s*"].map(site).into();
            forget(&mut Expected { activities, ..Expected::default() }, pattern)
        };
        assert_eq!(forgotten("site/ci-*"), ["site/ci-1-eu", "site/ci-2-us"]);
        assert_eq!(forgotten("*/ci*-*us"), ["site/ci-2-us"]);
        assert_eq!(forgotten("site/s*"), ["site/s*"]);
        for pattern in ["site/ci", "ci-*", "site/sho*op"] {
            assert_eq!(forgotten(pattern), [""; 0], "{pattern}");
        }
    }
}
