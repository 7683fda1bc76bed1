//! The rules by which each shard of the operator's Prometheus keeps its own targets.

use yaml::Output;

use crate::context::Context;
use crate::prometheus::{Prometheus, Topology};
use crate::rules::rule;

/// The label whose hash decides the shard. Users may set it.
const HASH: &str = "__tmp_hash";
/// The label with which users give a target to all shards.
const DISABLED: &str = "__tmp_disable_sharding";
const ZONE: &str = "__tmp_topology";
const CURRENT_SHARD: &str = "__tmp_current_shard";

/// The number of shards.
pub(crate) fn shards(prometheus: &Prometheus) -> i64 {
    prometheus.spec.shards.unwrap_or(1).max(1)
}

/// The zones, if shards belong to them.
pub(crate) fn zones<'a>(context: &Context<'a>) -> Option<&'a Topology> {
    let strategy = &context.prometheus.spec.sharding_strategy;
    let is_active = context.is_for_operator() && context.options.topology_sharding && strategy.mode == "Topology";
    strategy.topology.as_ref().filter(|_| is_active)
}

/// The zones, if there is a shard for each of them.
fn used_zones<'a>(context: &Context<'a>) -> Option<&'a Topology> {
    zones(context).filter(|topology| !topology.zones.is_empty())
}

/// Whether nodes must be attached to targets, as only they tell the zone.
pub(crate) fn needs_nodes(context: &Context<'_>) -> bool {
    used_zones(context).is_some() && !context.options.zones_of_pods
}

/// Adds the rules, by which the value of `label` decides the shard unless users set another one.
pub(crate) fn append(rules: &mut Vec<Output>, label: &str, context: &Context<'_>) {
    if !context.is_for_operator() {
        return;
    }
    let shards = shards(context.prometheus);
    if context.options.shard_retention {
        let range = (0..shards).map(|shard| shard.to_string()).collect::<Vec<_>>().join("|");
        rules.push(rule(&[("target_label", &CURRENT_SHARD), ("replacement", &"$(SHARD)"), ("action", &"replace")]));
        rules.push(rule(&[("source_labels", &[CURRENT_SHARD]), ("regex", &range), ("action", &"keep")]));
    }
    let (modulus, placeholder) = match used_zones(context) {
        Some(topology) => {
            append_zone(rules, context);
            let zones = i64::try_from(topology.zones.len()).unwrap_or(i64::MAX);
            ((shards / zones).max(1), "$(INZONE_SHARD);|.+;.+")
        }
        None => (shards, "$(SHARD);|.+;.+"),
    };
    rules.push(first_of(&[label, HASH], "(.+);", HASH));
    rules.push(rule(&[
        ("source_labels", &[HASH]),
        ("target_label", &HASH),
        ("modulus", &modulus),
        ("action", &"hashmod"),
    ]));
    rules.push(rule(&[("source_labels", &[HASH, DISABLED]), ("regex", &placeholder), ("action", &"keep")]));
}

/// Finds the zone of a target, and keeps it if that is the one of the shard.
fn append_zone(rules: &mut Vec<Output>, context: &Context<'_>) {
    let owner = if context.options.zones_of_pods { "pod" } else { "node" };
    let label = format!("__meta_kubernetes_{owner}_label_topology_kubernetes_io_zone");
    let is_present = format!("__meta_kubernetes_{owner}_labelpresent_topology_kubernetes_io_zone");
    rules.push(first_of(&["__meta_kubernetes_endpointslice_endpoint_zone", ZONE], "(.+);", ZONE));
    rules.push(first_of(&[&label, &is_present, ZONE], "(.+);true;", ZONE));
    rules.push(rule(&[
        ("source_labels", &[ZONE, DISABLED]),
        ("regex", &"$(TOPOLOGY_ZONE);|.+;.+"),
        ("action", &"keep"),
    ]));
}

/// Copies the first of some labels if the expression matches all of them.
fn first_of(labels: &[&str], regex: &str, to: &str) -> Output {
    rule(&[
        ("source_labels", &labels),
        ("target_label", &to),
        ("regex", &regex),
        ("replacement", &"$1"),
        ("action", &"replace"),
    ])
}

/// Adds the rules to those of users, unless there is one shard or users shard by themselves.
pub(crate) fn append_to_own(rules: &mut Vec<Output>, context: &Context<'_>) {
    let hashes = |rule: &Output| text_of(rule, "action") == Some("hashmod");
    if shards(context.prometheus) > 1 && !rules.iter().any(hashes) {
        append(rules, "__address__", context);
    }
}

/// Removes the rules by which users keep the targets of one shard: there are no shards in Ringwood, and nothing would match.
pub(crate) fn remove_own(rules: &mut Vec<Output>, context: &Context<'_>) {
    if !context.is_for_operator() {
        let names_shard = |rule: &Output| text_of(rule, "regex").is_some_and(|regex| regex.contains("$(SHARD)"));
        rules.retain(|rule| !names_shard(rule));
    }
}

/// The text of a setting of a rule.
fn text_of<'a>(rule: &'a Output, key: &str) -> Option<&'a str> {
    let Output::Map(settings) = rule else { return None };
    settings.iter().find_map(|(name, value)| match value {
        Output::Text(text) if name == key => Some(text.as_str()),
        _ => None,
    })
}
