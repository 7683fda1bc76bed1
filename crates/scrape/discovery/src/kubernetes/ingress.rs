//! The role `ingress`.

use ::kubernetes::ObjectKey;

use super::labels::LabelList;
use super::objects::{Ingress, IngressRule};
use super::related::Related;
use super::{KubernetesRole, Role, Targets};

pub(super) struct Ingresses;

impl Role for Ingresses {
    type Object = Ingress;

    const ROLE: KubernetesRole = KubernetesRole::Ingress;
    const NAME: &'static str = "ingress";

    fn source(key: &ObjectKey) -> String {
        format!("ingress/{key}")
    }

    /// One target per host and path.
    fn targets(ingress: &Ingress, related: &mut Related<'_>) -> Option<Targets> {
        let metadata = &ingress.metadata;
        let spec = &ingress.spec;
        let mut labels = LabelList::default();
        labels.set("namespace", &metadata.namespace);
        labels.set_some("ingress_class_name", spec.ingress_class_name.as_ref());
        labels.set_metadata("ingress", metadata);
        related.add_namespace(&metadata.namespace, &mut labels);
        let mut targets = Vec::new();
        for rule in &spec.rules {
            let mut secured = spec.tls.iter().flat_map(|tls| &tls.hosts);
            let scheme = if secured.any(|pattern| is_match(pattern, &rule.host)) { "https" } else { "http" };
            for path in paths(rule) {
                let mut target = LabelList::with_address(rule.host.clone());
                target.set("ingress_scheme", scheme);
                target.set("ingress_host", &rule.host);
                target.set("ingress_path", if path.is_empty() { "/" } else { path });
                targets.push(target.build());
            }
        }
        Some(Targets { labels: labels.build(), targets })
    }
}

/// The paths of a rule; a rule for the whole host has one that is empty.
fn paths(rule: &IngressRule) -> Vec<&str> {
    rule.http.as_ref().map_or_else(|| vec![""], |http| http.paths.iter().map(|path| path.path.as_str()).collect())
}

/// Whether a host is the one of a certificate, whose first part may be a star.
fn is_match(pattern: &str, host: &str) -> bool {
    let rest = |text: &str| text.split_once('.').map(|(_, rest)| rest.to_owned());
    pattern == host || pattern == "*" && !host.contains('.') || pattern.starts_with("*.") && rest(pattern) == rest(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_one_part_of_a_host() {
        for (pattern, host, expected) in [
            ("a.example.org", "a.example.org", true),
            ("*.example.org", "a.example.org", true),
            ("*.example.org", "example.org", false),
            ("*.example.org", "b.a.example.org", false),
            ("*", "a", true),
            ("*", "example.org", false),
            ("a*.example.org", "ab.example.org", false),
        ] {
            assert_eq!(is_match(pattern, host), expected, "{pattern} {host}");
        }
    }
}
