//! The settings that are written in a document, each with its place.

use yaml::Node;

/// A key of a mapping, with its value.
pub(crate) struct Written<'a> {
    /// The keys that lead to the mapping, without the places in lists: `scrape_configs.basic_auth`.
    pub(crate) section: &'a str,
    pub(crate) key: &'a str,
    pub(crate) value: &'a Node,
    /// The whole path: `scrape_configs[2].basic_auth.password`.
    pub(crate) path: &'a str,
    /// The key as a node, which has its line. For a key of a merged mapping, this is the value.
    pub(crate) position: &'a Node,
}

/// Visits the settings of a document at any depth, including those that it merges with `<<`.
pub(crate) fn visit_settings(root: &Node, visit: &mut impl FnMut(&Written<'_>)) {
    visit_below(root, "", "", visit);
}

fn visit_below(node: &Node, section: &str, path: &str, visit: &mut impl FnMut(&Written<'_>)) {
    for (index, item) in node.items().enumerate() {
        visit_below(item, section, &format!("{path}[{index}]"), visit);
    }
    let separator = if path.is_empty() { "" } else { "." };
    for key in node.keys() {
        let Some(value) = node.get(key) else { continue };
        let position = node.entries().map(|(name, _)| name).find(|name| name.text() == Some(key)).unwrap_or(value);
        let path = format!("{path}{separator}{key}");
        visit(&Written { section, key, value, path: &path, position });
        visit_below(value, &format!("{section}{separator}{key}"), &path, visit);
    }
}
