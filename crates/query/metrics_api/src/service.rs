//! Answers the requests of authenticated users.

use std::sync::Arc;

use go_compat::Decimals;
use http::{Method, StatusCode, Uri};
use kubernetes::{ConnectError, Requests};
use parking_lot::Mutex;
use serde_json::{Value, json};
use stdx::Clock;

use crate::authentication::User;
use crate::authorization::Authorizer;
use crate::catalog::Catalog;
use crate::path::Target;
use crate::rules::Rules;
use crate::source::Source;
use crate::status::Status;
use crate::{Api, Config, Environment, custom, external, usage};

/// What all requests share.
pub(crate) struct Service {
    pub(crate) config: Config,
    pub(crate) rules: Mutex<Arc<Rules>>,
    /// `None` until the metrics have been listed.
    pub(crate) catalog: Mutex<Option<Arc<Catalog>>>,
    pub(crate) source: Source,
    pub(crate) requests: Requests,
    pub(crate) clock: Clock,
    authorizer: Authorizer,
}

impl Service {
    pub(crate) fn new(config: Config, rules: Rules, environment: &Environment) -> Result<Self, ConnectError> {
        let requests = environment.kubernetes.requests(&config.server)?;
        let clock = environment.clock.clone();
        Ok(Self {
            rules: Mutex::new(Arc::new(rules)),
            catalog: Mutex::default(),
            source: Source::new(environment, config.query_memory),
            authorizer: Authorizer::new(requests.clone(), clock.clone()),
            config,
            requests,
            clock,
        })
    }

    pub(crate) async fn answer(&self, user: &User, method: &Method, uri: &Uri) -> Result<Value, Status> {
        let target = Target::parse(uri, &self.config.apis)?;
        let watches = matches!(&target, Target::Values(request) if matches!(request.parameter("watch"), "true" | "1"));
        if method != Method::GET || watches {
            return Err(Status::new(StatusCode::METHOD_NOT_ALLOWED, "metrics can only be read, and not watched"));
        }
        self.authorizer.check(user, &target, uri.path()).await?;
        match target {
            Target::Groups => {
                let groups: Vec<Value> = self.config.apis.iter().copied().map(group).collect();
                Ok(json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}))
            }
            Target::Group(api) => Ok(group(api)),
            Target::Version(api, version) => {
                // A failure here would make discovery fail for all clients of the cluster.
                let catalog = self.catalog().unwrap_or_default();
                let resources = match api {
                    Api::Custom => custom::resources(&catalog),
                    Api::External => external::resources(&catalog),
                    Api::Resource => usage::resources(),
                };
                let version = format!("{}/{version}", api.group());
                Ok(
                    json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version, "resources": resources}),
                )
            }
            Target::Values(request) => match request.api {
                Api::Custom => custom::values(self, &request).await,
                Api::External => external::values(self, &request).await,
                Api::Resource => usage::values(self, &request).await,
            },
        }
    }

    pub(crate) fn catalog(&self) -> Result<Arc<Catalog>, Status> {
        self.catalog.lock().clone().ok_or_else(|| Status::unavailable("the metrics have not been listed yet"))
    }

    /// The present time in whole seconds, as objects have it.
    pub(crate) fn timestamp(&self) -> String {
        go_compat::format_rfc3339(self.clock.wall_ms() / 1000 * 1000, Decimals::Shortest)
    }
}

fn group(api: Api) -> Value {
    let version = |version| json!({"groupVersion": format!("{}/{version}", api.group()), "version": version});
    let versions: Vec<Value> = api.versions().iter().map(version).collect();
    json!({
        "kind": "APIGroup", "apiVersion": "v1", "name": api.group(), "preferredVersion": versions[0], "versions": versions,
    })
}

/// An entry of an `APIResourceList`.
pub(crate) fn listed(name: &str, kind: &str, is_namespaced: bool, verbs: &[&str]) -> Value {
    json!({"name": name, "singularName": "", "namespaced": is_namespaced, "kind": kind, "verbs": verbs})
}
