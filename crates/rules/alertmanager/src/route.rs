//! Finds the routes of an alert in the configuration that Alertmanager shows at `/api/v2/status`.

use model::{Labels, MatchOp, Matcher};
use promql::{ParseOptions, parse_selector};
use serde::Serialize;
use yaml::Node;

use crate::ApiError;

/// The settings that decide when a receiver is notified.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Route {
    receiver: String,
    group_wait: String,
    group_interval: String,
    repeat_interval: String,
    mute_time_intervals: Vec<String>,
    active_time_intervals: Vec<String>,
}

/// Why the configuration of an Alertmanager can't be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RouteError {
    #[error(transparent)]
    Status(ApiError),
    #[error(transparent)]
    Syntax(#[from] yaml::SyntaxError),
    #[error("it has no route")]
    NoRoute,
    #[error("{key}: {source}")]
    Regex { key: &'static str, source: re2::Error },
    #[error("{text}: {source}")]
    Matcher { text: String, source: promql::ParseError },
}

pub(crate) fn routes_of(config: &str, alert: &Labels) -> Result<Vec<Route>, RouteError> {
    let config = yaml::parse(config)?;
    let root = config.as_ref().and_then(|config| config.get("route")).ok_or(RouteError::NoRoute)?;
    let [group_wait, group_interval, repeat_interval] = ["30s", "5m", "4h"].map(str::to_owned);
    descend(root, &Route { group_wait, group_interval, repeat_interval, ..Route::default() }, alert)
}

/// The routes at or below one that matches.
fn descend(node: &Node, parent: &Route, alert: &Labels) -> Result<Vec<Route>, RouteError> {
    let inherited = |key: &str, of_parent: &str| node.get(key).and_then(Node::text).unwrap_or(of_parent).to_owned();
    let own = |key: &str| items(node, key).filter_map(Node::text).map(str::to_owned).collect();
    let route = Route {
        receiver: inherited("receiver", &parent.receiver),
        group_wait: inherited("group_wait", &parent.group_wait),
        group_interval: inherited("group_interval", &parent.group_interval),
        repeat_interval: inherited("repeat_interval", &parent.repeat_interval),
        mute_time_intervals: own("mute_time_intervals"),
        active_time_intervals: own("active_time_intervals"),
    };
    let mut found = Vec::new();
    for child in items(node, "routes") {
        if matchers_of(child)?.iter().all(|matcher| matcher.matches_labels(alert)) {
            found.extend(descend(child, &route, alert)?);
            if child.get("continue").and_then(Node::text) != Some("true") {
                break;
            }
        }
    }
    Ok(if found.is_empty() { vec![route] } else { found })
}

fn matchers_of(route: &Node) -> Result<Vec<Matcher>, RouteError> {
    let mut matchers = Vec::new();
    for (key, op) in [("match", MatchOp::Equal), ("match_re", MatchOp::Regex)] {
        for (name, value) in route.get(key).into_iter().flat_map(Node::entries) {
            let [name, value] = [name, value].map(|node| node.text().unwrap_or_default());
            matchers.push(Matcher::new(op, name, value).map_err(|source| RouteError::Regex { key, source })?);
        }
    }
    for text in items(route, "matchers").filter_map(Node::text) {
        matchers.extend(
            parse_selector(&format!("{{{text}}}"), &ParseOptions::ALL)
                .map_err(|source| RouteError::Matcher { text: text.to_owned(), source })?,
        );
    }
    Ok(matchers)
}

fn items<'a>(node: &'a Node, key: &str) -> impl Iterator<Item = &'a Node> + use<'a> {
    node.get(key).into_iter().flat_map(Node::items)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_inherit_and_continue() {
        let config = r#"
route:
  receiver: mail
  group_wait: 10s
  routes:
  - {receiver: log, match_re: {team: a|b}, continue: true}
  - receiver: pager
    matchers: ['severity!="info"']
    routes: [{match: {team: a}, group_wait: 1s}]
  - {receiver: chat, match: {team: a}}
"#;
        let found = |name, value| -> Vec<String> {
            let routes = routes_of(config, &Labels::from_pairs([(name, value)])).unwrap();
            routes.iter().map(|it| format!("{} {} {}", it.receiver, it.group_wait, it.group_interval)).collect()
        };
        assert_eq!(found("team", "a"), ["log 10s 5m", "pager 1s 5m"]);
        assert_eq!(found("severity", "info"), ["mail 10s 5m"]);
    }
}
