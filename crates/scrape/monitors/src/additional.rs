//! Jobs that users write in a Secret, in the words of Prometheus' configuration.

use yaml::{Content, Node, Output};

use crate::context::Context;
use crate::invalid::{At, Invalid};
use crate::references::Missing;
use crate::sharding;

/// The jobs in the Secret that the Prometheus resource names.
pub(crate) fn jobs(context: &Context<'_>) -> Result<Vec<Output>, Invalid> {
    let Some(reference) = &context.prometheus.spec.additional_scrape_configs else { return Ok(Vec::new()) };
    let namespace = &context.prometheus.metadata.namespace;
    let found = context.references.secret(namespace, &reference.key.name, &reference.key.key);
    if reference.is_optional && matches!(found, Err(Missing::Object | Missing::Key)) {
        return Ok(Vec::new());
    }
    let read = || {
        let text = context.scope(namespace).secret(&reference.key)?;
        let root = yaml::parse(&text).map_err(|error| Invalid::new(error.to_string()))?;
        match root {
            Some(root) if !root.is_null() => read_jobs(&root, context),
            _ => Ok(Vec::new()),
        }
    };
    read().at("additionalScrapeConfigs").at("spec")
}

fn read_jobs(root: &Node, context: &Context<'_>) -> Result<Vec<Output>, Invalid> {
    if !matches!(root.content, Content::Sequence(_)) {
        return Err(Invalid::new("is no list of scrape configurations"));
    }
    let read = |(index, node): (usize, &Node)| match convert(node) {
        Output::Map(settings) => Ok(shard(settings, context)),
        _ => Err(Invalid::new("is no scrape configuration")).at_item(index),
    };
    root.items().enumerate().map(read).collect()
}

/// Adds the rules for shards.
fn shard(mut settings: Vec<(std::borrow::Cow<'static, str>, Output)>, context: &Context<'_>) -> Output {
    let at = settings.iter().position(|(key, _)| key == "relabel_configs");
    let mut rules = match at.map(|at| settings.remove(at)) {
        Some((_, Output::List(rules))) => rules,
        _ => Vec::new(),
    };
    let had_rules = at.is_some();
    sharding::remove_own(&mut rules, context);
    if !context.is_for_each_node() {
        sharding::append_to_own(&mut rules, context);
    }
    if had_rules || !rules.is_empty() {
        settings.push(("relabel_configs".into(), Output::List(rules)));
    }
    Output::Map(settings)
}

/// Converts a node, and resolves merged mappings.
fn convert(node: &Node) -> Output {
    match &node.content {
        Content::Scalar { .. } => Output::from_node(node),
        Content::Sequence(_) => Output::List(node.items().map(convert).collect()),
        Content::Mapping(_) => {
            let value = |name: &str| node.get(name).map(|value| (name.to_owned().into(), convert(value)));
            Output::Map(node.keys().into_iter().filter_map(value).collect())
        }
    }
}
