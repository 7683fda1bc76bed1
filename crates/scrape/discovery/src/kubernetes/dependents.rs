//! Which target groups depend on which objects.

use std::collections::{HashMap, HashSet};

use ::kubernetes::ObjectKey;

/// A kind of objects on which groups depend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum RelatedKind {
    Pod,
    Service,
    Node,
    Namespace,
    ReplicaSet,
    Job,
}

/// An object on which groups depend. It need not exist.
pub(super) type Dependency = (RelatedKind, ObjectKey);

/// For each group what it depends on, and the other way round. Groups are named by the key of their object.
#[derive(Default)]
pub(super) struct Dependents {
    uses: HashMap<ObjectKey, Vec<Dependency>>,
    users: HashMap<Dependency, HashSet<ObjectKey>>,
}

impl Dependents {
    /// Replaces what a group depends on.
    pub(super) fn set(&mut self, group: &ObjectKey, uses: Vec<Dependency>) {
        if self.uses.get(group).map_or(&[][..], Vec::as_slice) == uses {
            return;
        }
        for before in self.uses.remove(group).unwrap_or_default() {
            if let Some(users) = self.users.get_mut(&before) {
                users.remove(group);
                if users.is_empty() {
                    self.users.remove(&before);
                }
            }
        }
        for dependency in &uses {
            self.users.entry(dependency.clone()).or_default().insert(group.clone());
        }
        if !uses.is_empty() {
            self.uses.insert(group.clone(), uses);
        }
    }

    /// The groups that depend on an object.
    pub(super) fn of(&self, dependency: &Dependency) -> impl Iterator<Item = &ObjectKey> {
        self.users.get(dependency).into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_found_by_what_they_use() {
        let a = ObjectKey::new("n", "a");
        let b = ObjectKey::new("n", "b");
        let node = |name: &str| (RelatedKind::Node, ObjectKey::new("", name));
        let mut dependents = Dependents::default();
        dependents.set(&a, vec![node("x"), node("y"), node("x")]);
        dependents.set(&b, vec![node("y")]);
        let of = |dependents: &Dependents, name| {
            let mut found: Vec<_> = dependents.of(&node(name)).map(ToString::to_string).collect();
            found.sort();
            found
        };
        assert_eq!(
            (of(&dependents, "x"), of(&dependents, "y")),
            (vec!["n/a".into()], vec!["n/a".into(), "n/b".into()])
        );
        dependents.set(&a, vec![node("z")]);
        assert_eq!(
            (of(&dependents, "x").len(), of(&dependents, "y"), of(&dependents, "z").len()),
            (0, vec!["n/b".into()], 1)
        );
        dependents.set(&a, Vec::new());
        dependents.set(&b, Vec::new());
        assert!(dependents.uses.is_empty() && dependents.users.is_empty());
    }
}
