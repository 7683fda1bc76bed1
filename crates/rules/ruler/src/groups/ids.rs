//! The ids of groups and rules, under which their results are stored.

use std::collections::HashMap;

use model::TargetId;
use rules::{Group, Restriction, Rule};
use simd::xxhash::Xxh3_128;

/// The ids of a group's rules. A rule keeps its id while its group, its name and its labels stay the same.
pub(crate) fn ids_of(group: &Group) -> Vec<TargetId> {
    let mut repeated: HashMap<u128, u32> = HashMap::new();
    let id_of = |rule: &Rule| {
        let mut hash = group_hash(group);
        let kind = if rule.alerting().is_some() { "alert" } else { "record" };
        add(&mut hash, kind);
        add(&mut hash, &rule.name);
        for (name, value) in &rule.labels {
            add(&mut hash, name);
            add(&mut hash, value);
        }
        let count = repeated.entry(hash.digest128()).or_default();
        hash.update(&count.to_le_bytes());
        *count += 1;
        TargetId(hash.digest128())
    };
    group.rules.iter().map(id_of).collect()
}

/// The id of a group.
pub(crate) fn group_id(group: &Group) -> TargetId {
    TargetId(group_hash(group).digest128())
}

/// The id under which late results are stored.
pub(crate) fn late_id(id: TargetId) -> TargetId {
    derived_id(id, "late")
}

/// The id of another target that writes the series of a rule for a purpose.
pub(crate) fn derived_id(id: TargetId, purpose: &str) -> TargetId {
    let mut hash = Xxh3_128::new();
    hash.update(&id.0.to_le_bytes());
    add(&mut hash, purpose);
    TargetId(hash.digest128())
}

fn group_hash(group: &Group) -> Xxh3_128 {
    let mut hash = Xxh3_128::new();
    add(&mut hash, &group.file);
    add(&mut hash, &group.name);
    add_restriction(&mut hash, &group.restriction);
    hash
}

/// Users with different matchers must not continue each other's alerts. No matchers leave the hash as it is.
pub(crate) fn add_restriction(hash: &mut Xxh3_128, restriction: &Restriction) {
    if !restriction.is_empty() {
        // No text has this length.
        hash.update(&u64::MAX.to_le_bytes());
        add(hash, &restriction.to_string());
    }
}

pub(crate) fn add(hash: &mut Xxh3_128, text: &str) {
    hash.update(&(text.len() as u64).to_le_bytes());
    hash.update(text.as_bytes());
}
