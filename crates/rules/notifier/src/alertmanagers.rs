//! From the labels of discovered targets to the URLs of Alertmanagers.

use go_compat::quote;
use model::{Labels, LabelsBuilder};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use relabel::Keep;

use crate::settings::AlertmanagerSet;

const ADDRESS: &str = "__address__";
const SCHEME: &str = "__scheme__";
const PATH: &str = "__alerts_path__";

/// What Go escapes in a path.
const IN_PATH: &AsciiSet = &without(NON_ALPHANUMERIC, b"-_.~$&+,/:;=@");
/// What Go escapes in a host.
const IN_HOST: &AsciiSet = &without(NON_ALPHANUMERIC, b"-_.~!$&'()*+,;=:[]<>\"");

/// The URLs of discovered Alertmanagers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Alertmanagers {
    /// Those to which alerts are posted.
    pub active: Vec<String>,
    /// Those that relabelling dropped.
    pub dropped: Vec<String>,
}

impl Alertmanagers {
    /// The Alertmanagers of a set. Of targets with the same URL, only the first one is active.
    pub(crate) fn of_targets(set: &AlertmanagerSet, targets: &[Labels]) -> Self {
        let mut found = Self::default();
        let path = path(&set.path_prefix);
        for target in targets {
            let mut labels = LabelsBuilder::from(target);
            for (name, value) in [(SCHEME, &set.scheme), (PATH, &path)] {
                if target.get(name).is_none() {
                    labels.set(name, value);
                }
            }
            let before = url(&labels);
            if relabel::apply(&set.relabel, &mut labels) == Keep::No {
                found.dropped.push(before);
                continue;
            }
            let address = labels.get(ADDRESS).unwrap_or_default();
            if address.contains('/') {
                let error = format!("{} is not a valid hostname", quote(address));
                tracing::error!(group = set.name, error, "ignored a discovered Alertmanager");
                continue;
            }
            let url = url(&labels);
            if !found.active.contains(&url) {
                found.active.push(url);
            }
        }
        found
    }
}

/// The path to which alerts are posted.
fn path(prefix: &str) -> String {
    let mut parts = Vec::new();
    for part in prefix.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.extend(["api", "v2", "alerts"]);
    format!("/{}", parts.join("/"))
}

/// The URL that labels describe, formatted like in Go. It may be invalid, in which case each request fails and is counted.
fn url(labels: &LabelsBuilder) -> String {
    let value = |name| labels.get(name).unwrap_or_default();
    let path = value(PATH);
    let slash = if path.is_empty() || path.starts_with('/') { "" } else { "/" };
    let host = utf8_percent_encode(value(ADDRESS), IN_HOST);
    let path = utf8_percent_encode(path, IN_PATH);
    format!("{}://{host}{slash}{path}", value(SCHEME))
}

const fn without(set: &AsciiSet, allowed: &[u8]) -> AsciiSet {
    let mut set = set.remove(allowed[0]);
    let mut at = 1;
    while at < allowed.len() {
        set = set.remove(allowed[at]);
        at += 1;
    }
    set
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http_client::HttpClientConfig;
    use model::NameScheme;
    use relabel::{Action, Rule, RuleConfig};

    use super::*;

    fn set(path_prefix: &str, relabel: Vec<RuleConfig>) -> AlertmanagerSet {
        AlertmanagerSet {
            name: "config-0".to_owned(),
            client: HttpClientConfig::default(),
            timeout: Duration::from_secs(10),
            scheme: "http".to_owned(),
            path_prefix: path_prefix.to_owned(),
            relabel: relabel.into_iter().map(|rule| Rule::new(rule, NameScheme::Utf8).unwrap()).collect(),
            alert_relabel: Vec::new(),
        }
    }

    #[track_caller]
    fn check(set: &AlertmanagerSet, targets: &[&[(&str, &str)]], active: &[&str], dropped: &[&str]) {
        let targets: Vec<_> = targets.iter().map(|target| Labels::from_pairs(target.iter().copied())).collect();
        let Alertmanagers { active: found, dropped: found_dropped } = Alertmanagers::of_targets(set, &targets);
        assert_eq!((found.as_slice(), found_dropped.as_slice()), (&*to_owned(active), &*to_owned(dropped)));
    }

    fn to_owned(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    /// The expected texts are those of Go's packages `path` and `net/url`.
    #[test]
    fn urls_are_those_of_prometheus() {
        let prefixes = [
            ("", "/api/v2/alerts"),
            ("/", "/api/v2/alerts"),
            (".", "/api/v2/alerts"),
            ("/am", "/am/api/v2/alerts"),
            ("am/", "/am/api/v2/alerts"),
            ("//a//b/../c", "/a/c/api/v2/alerts"),
            ("../x", "/x/api/v2/alerts"),
            ("/ä b?", "/%C3%A4%20b%3F/api/v2/alerts"),
        ];
        for (prefix, path) in prefixes {
            check(&set(prefix, Vec::new()), &[&[(ADDRESS, "h:1")]], &[&format!("http://h:1{path}")], &[]);
        }
        let hosts = [("am", "am"), ("[::1]:9093", "[::1]:9093"), ("[fe80::1%eth0]:9093", "[fe80::1%25eth0]:9093")];
        for (address, host) in hosts {
            let url = format!("http://{host}/x%20y");
            check(&set("", Vec::new()), &[&[(ADDRESS, address), (PATH, "x y")]], &[&url], &[]);
            http_client::parse_url(&url).unwrap();
        }
    }

    #[test]
    fn targets_are_relabelled() {
        let rule = |source: &str, action, regex: &str| RuleConfig {
            source_labels: Some(vec![source.to_owned()]),
            action: Some(action),
            regex: Some(regex.to_owned()),
            ..RuleConfig::default()
        };
        let to_label = |target: &str, from: &str| RuleConfig {
            target_label: target.to_owned(),
            ..rule(from, Action::Replace, "(.+)")
        };
        let rules = vec![
            rule("__meta_role", Action::Drop, "old"),
            to_label(PATH, "__meta_path"),
            to_label(SCHEME, "__meta_scheme"),
            to_label(ADDRESS, "__meta_address"),
        ];
        let targets: [&[(&str, &str)]; 7] = [
            &[(ADDRESS, "a:1")],
            &[(ADDRESS, "a:1"), ("__meta_pod", "same URL")],
            &[(ADDRESS, "b:1"), ("__meta_role", "old")],
            &[(ADDRESS, "c:1"), ("__meta_path", "/push"), ("__meta_scheme", "https")],
            &[(ADDRESS, "d:1"), ("__meta_address", "http://d:1")],
            &[(ADDRESS, "e:1"), (SCHEME, "https")],
            &[(ADDRESS, "f:1"), ("__meta_address", "a:1")],
        ];
        let active = ["http://a:1/api/v2/alerts", "https://c:1/push", "https://e:1/api/v2/alerts"];
        check(&set("/", rules), &targets, &active, &["http://b:1/api/v2/alerts"]);
    }
}
