//! Resolves merge keys beforehand, for the files whose programs do not read them with the strict mode of `yaml.v2`.
//!
//! ```yaml
//! - &warning {alert: DiskFilling, labels: {route: ticket}}
//! - {<<: *warning, labels: {severity: critical}}
//! ```
//!
//! `yaml.v3` gives the second item only the label `severity`. `yaml.v2` reads both mappings into one setting, so that the item has
//! both labels, and its strict mode refuses a label that both have. [`Reader`](crate::Reader) does the latter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::node::{Content, Node};

type Entry = (Arc<Node>, Arc<Node>);

/// The library with which a file's own program reads the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// `yaml.v3`, for Prometheus' rule files and for all files of Mimir. A mapping's own keys replace merged ones, and lists lose
    /// their empty items. No mapping may repeat a key, not even `<<`, or one that is replaced after a merge.
    V3,
    /// `sigs.k8s.io/yaml`, for the manifests of Kubernetes. Of two equal keys the later one wins, also if it is merged.
    Kubernetes,
}

impl Library {
    /// The same document without merge keys. Repeated keys stay, and so does a merge key whose value is no mapping, so that
    /// reading reports them.
    pub fn resolve(self, node: &Arc<Node>) -> Arc<Node> {
        let content = match &node.content {
            Content::Scalar { .. } => return node.clone(),
            Content::Sequence(items) => {
                let kept = items.iter().filter(|item| self != Self::V3 || !item.is_null());
                Content::Sequence(kept.map(|item| self.resolve(item)).collect())
            }
            Content::Mapping(entries) => Content::Mapping(self.resolve_entries(entries)),
        };
        Arc::new(Node { line: node.line, column: node.column, tag: node.tag.clone(), content })
    }

    fn resolve_entries(self, entries: &[Entry]) -> Vec<Entry> {
        // Each group replaces the keys of the groups before it. The first group has the own keys that precede all merge keys.
        let mut groups: Vec<Vec<Entry>> = vec![Vec::new()];
        let mut own_group = 0;
        let mut first_lines: BTreeMap<&str, usize> = BTreeMap::new();
        for (key, value) in entries {
            if self == Self::V3
                && let Some(name) = key.text()
            {
                if let Some(first_line) = first_lines.get(name) {
                    groups[own_group].push((Arc::new(key.marked_as_repeated(*first_line)), value.clone()));
                    continue;
                }
                first_lines.insert(name, key.line);
            }
            let Some(sources) = merged_mappings(key, value) else {
                groups[own_group].push((key.clone(), if key.is_merge() { value.clone() } else { self.resolve(value) }));
                continue;
            };
            // The first mapping of a list has precedence.
            groups.extend(sources.into_iter().rev().map(|source| self.resolve_entries(source)));
            if self == Self::Kubernetes {
                own_group = groups.len();
                groups.push(Vec::new());
            }
        }
        if self == Self::V3 {
            groups.rotate_left(1);
        }
        let mut resolved: Vec<Entry> = groups.pop().unwrap_or_default();
        for group in groups.into_iter().rev() {
            let replaced: BTreeSet<&str> = resolved.iter().filter_map(|(key, _)| key.text()).collect();
            let is_mistake = |key: &Node| key.repeats_line().is_some() || key.is_merge();
            let is_kept = |(key, _): &Entry| is_mistake(key) || key.text().is_none_or(|name| !replaced.contains(name));
            let kept: Vec<Entry> = group.into_iter().filter(is_kept).collect();
            resolved.extend(kept);
        }
        resolved
    }
}

/// The entries of each mapping that a merge key names; `None` for another key, or if the value is no mapping or list of mappings.
fn merged_mappings<'a>(key: &Node, value: &'a Node) -> Option<Vec<&'a [Entry]>> {
    if !key.is_merge() {
        return None;
    }
    let entries_of = |source: &'a Node| match &source.content {
        Content::Mapping(entries) => Some(entries.as_slice()),
        _ => None,
    };
    value.merged().map(entries_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Output, Reader, parse};

    crate::record! {
        struct Rule: "Rule" {
            /// Its expression.
            expr: String,
            /// Its labels.
            labels: BTreeMap<String, String>,
        }
    }

    /// The mistakes in a rule. Without a library, it is read as `yaml.v2` does.
    fn mistakes(library: Option<Library>, text: &str) -> Vec<String> {
        let node = parse(text).unwrap().unwrap();
        let node = library.map_or(node.clone(), |library| library.resolve(&node));
        let mut reader = Reader::default();
        reader.read(&node, &mut Rule::default());
        reader.finish(()).err().into_iter().flat_map(|all| all.0).map(|mistake| mistake.to_string()).collect()
    }

    #[track_caller]
    fn check(library: Library, text: &str, expected: &str) {
        let [node, expected] = [text, expected].map(|text| parse(text).unwrap().unwrap());
        assert_eq!(Output::from_node(&library.resolve(&node)), Output::from_node(&expected));
    }

    #[test]
    fn own_keys_replace_merged_ones_as_a_whole() {
        for library in [Library::V3, Library::Kubernetes] {
            check(library, "{<<: {a: {x: 1}, b: 2}, a: {y: 3}}", "{a: {y: 3}, b: 2}");
            check(library, "{<<: [{a: 1}, {<<: {c: 5, b: 4}, a: 2, b: 3}]}", "{a: 1, b: 3, c: 5}");
            check(library, "[{'<<': {a: 1}}, {<<: text}]", "[{'<<': {a: 1}}, {<<: text}]");
        }
    }

    #[test]
    fn v3_refuses_a_repeated_key_in_each_mapping_that_it_reads() {
        let places =
            ["{@}", "{<<: {@}}", "{expr: own, <<: {@}}", "{<<: [{expr: first}, {@}]}", "{<<: {<<: {@}}, expr: own}"];
        for (key, entries) in [
            ("expr", "expr: a,\n expr: b"),
            ("expr", "expr: a,\n 'expr': b"),
            ("<<", "<<: {},\n <<: {}"),
            ("<<", "<<: {},\n '<<': b"),
        ] {
            for mapping in places.map(|place| place.replace('@', entries)) {
                for text in [format!("labels: {mapping}"), mapping] {
                    let expected = format!("line 2: mapping key \"{key}\" already defined at line 1");
                    assert_eq!(mistakes(Some(Library::V3), &text), [expected], "{text}");
                }
            }
        }
        assert!(mistakes(Some(Library::V3), "{expr: own, <<: {expr: {unread: a, unread: b}}}").is_empty());
    }

    #[test]
    fn other_libraries_allow_several_merge_keys() {
        for library in [None, Some(Library::Kubernetes)] {
            assert!(mistakes(library, "{<<: {expr: a}, <<: {labels: {<<: {a: b}, <<: {c: d}}}}").is_empty());
        }
    }

    #[test]
    fn a_tag_does_not_hide_a_mistake() {
        for library in [None, Some(Library::V3)] {
            for text in ["expr: !!null a", "expr: !!null {a: b}", "labels: !!null a", "labels: {!!str <<: {a: b}}"] {
                assert_eq!(mistakes(library, text).len(), 1, "{text}");
            }
            assert!(mistakes(library, "{expr: !!null '', labels: {!!merge '<<': {a: b}}}").is_empty());
        }
    }

    #[test]
    fn the_libraries_differ_in_order_and_in_empty_items() {
        check(Library::V3, "{a: [1, null], <<: {a: 2}}", "{a: [1]}");
        check(Library::Kubernetes, "{a: 1, b: [null], <<: {a: 2}}", "{a: 2, b: [null]}");
    }
}
