//! The routes, by subject. Each module declares its own in a function `routes`, beside their handlers.
//!
//! A subject imports no other one: what several need is outside of this module.

mod admin;
pub(crate) mod pages;
mod process;
pub(crate) mod query;
mod read;
mod rules;
mod series;
mod status;
pub(crate) mod targets;
pub(crate) mod write;

use crate::description::Subject;
use crate::route::Route;

/// The function of a module that declares its routes.
type Declare = fn() -> Vec<Route>;

/// The subjects, in the order of the reference.
const SUBJECTS: [(&str, &[Declare]); 9] = [
    ("Queries", &[query::routes, query::list::routes, query::exemplars::routes, query::expression::routes]),
    ("Series, labels and metadata", &[series::labels::routes, series::search::routes, series::metadata::routes]),
    ("Reads by other servers", &[read::remote_read::routes, read::federate::routes]),
    ("Writes", &[write::remote_write::routes, write::otlp::routes, write::pushgateway::routes, write::influx::routes]),
    ("Targets", &[targets::routes, targets::gateway::routes]),
    ("Rules and alerts", &[rules::routes, rules::stored::routes, rules::alertmanager::routes, rules::muting::routes]),
    (
        "Status and administration",
        &[
            status::routes,
            admin::routes,
            status::cardinality::routes,
            status::blocks::routes,
            status::stored::routes,
            status::sites::routes,
            status::drops::routes,
            status::sums::routes,
            admin::snapshot::routes,
            status::features::routes,
            status::openapi::routes,
        ],
    ),
    ("The process", &[process::routes, process::self_metrics::routes, process::debug::routes]),
    ("Web pages", &[pages::routes, pages::links::routes, pages::login::routes, pages::refusals::routes]),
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
