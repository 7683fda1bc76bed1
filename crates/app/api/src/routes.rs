//! The modules that have routes. Each declares its own in a function `routes`, beside their handlers.

use crate::endpoint::Subject;
use crate::route::Route;
use crate::{
    admin, alertmanager, blocks, cardinality, exemplars, expression, features, federate, gateway, influx, labels,
    lifecycle, links, login, metadata, openapi, otlp, page, pushgateway, query, ready, remote_read, remote_write,
    rule_config, rules, search, self_metrics, snapshot, status, stored, targets,
};

/// The function of a module that declares its routes.
type Declare = fn() -> Vec<Route>;

/// The subjects, in the order of the reference.
const SUBJECTS: [(&str, &[Declare]); 9] = [
    ("Queries", &[query::routes, exemplars::routes, expression::routes]),
    ("Series, labels and metadata", &[labels::routes, search::routes, metadata::routes]),
    ("Reads by other servers", &[remote_read::routes, federate::routes]),
    ("Writes", &[remote_write::routes, otlp::routes, pushgateway::routes, influx::routes]),
    ("Targets", &[targets::routes, gateway::routes]),
    ("Rules and alerts", &[rules::routes, rule_config::routes, alertmanager::routes]),
    (
        "Status and administration",
        &[
            status::routes,
            admin::routes,
            cardinality::routes,
            blocks::routes,
            stored::routes,
            snapshot::routes,
            features::routes,
            openapi::routes,
        ],
    ),
    ("The process", &[ready::routes, lifecycle::routes, self_metrics::routes]),
    ("Web pages", &[page::routes, links::routes, login::routes]),
];

/// All routes that a configuration may enable.
pub(crate) fn all() -> impl Iterator<Item = Route> {
    SUBJECTS.into_iter().flat_map(|(_, modules)| routes_of(modules))
}

/// The descriptions of all routes that a configuration may enable.
pub fn subjects() -> Vec<Subject> {
    let endpoints = |modules| routes_of(modules).map(|route| route.endpoint).collect();
    SUBJECTS.into_iter().map(|(title, modules)| Subject { title, endpoints: endpoints(modules) }).collect()
}

fn routes_of(modules: &'static [Declare]) -> impl Iterator<Item = Route> {
    modules.iter().flat_map(|declare| declare())
}
