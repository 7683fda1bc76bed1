//! Targets in Kubernetes.

mod backing;
mod dependents;
mod endpoints;
mod endpointslice;
mod finder;
mod ingress;
mod labels;
mod node;
mod objects;
mod place;
mod pod;
mod related;
mod service;

use ::kubernetes::{ApiServer, Kind, ObjectKey, Selectors};
use model::Labels;

use crate::discoverer::{Context, Mechanism};
use crate::error::BuildError;
use finder::Finder;
use related::Related;

/// Settings of Kubernetes discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubernetesConfig {
    /// The API server.
    pub api_server: ApiServer,
    /// The kind of objects that become targets.
    pub role: KubernetesRole,
    /// Whether to search the namespace of this process.
    pub own_namespace: bool,
    /// Other namespaces to search. All if this is empty and `own_namespace` is not set.
    pub namespaces: Vec<String>,
    /// Selectors for the objects of some roles.
    pub selectors: Vec<(KubernetesRole, Selectors)>,
    /// The metadata of related objects that targets get.
    pub attach_metadata: AttachMetadata,
}

/// A kind of objects that become targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubernetesRole {
    /// Nodes.
    Node,
    /// Pods.
    Pod,
    /// Services.
    Service,
    /// Endpoints, the deprecated API.
    Endpoints,
    /// Endpoint slices.
    EndpointSlice,
    /// Ingresses.
    Ingress,
}

/// The metadata of related objects that targets get.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AttachMetadata {
    /// Labels and annotations of the node.
    pub node: bool,
    /// Labels and annotations of the namespace.
    pub namespace: bool,
    /// The name of the deployment.
    pub deployment: bool,
    /// The name of the job.
    pub job: bool,
    /// The name of the cron job.
    pub cronjob: bool,
}

impl KubernetesConfig {
    /// The selectors for the objects of a role.
    fn selectors(&self, role: KubernetesRole) -> Selectors {
        self.selectors
            .iter()
            .find(|(other, _)| *other == role)
            .map(|(_, selectors)| selectors.clone())
            .unwrap_or_default()
    }
}

/// The mechanism.
///
/// # Errors
/// If the settings can never work.
pub(crate) fn build(config: &KubernetesConfig, context: &Context) -> Result<Box<dyn Mechanism>, BuildError> {
    Ok(match config.role {
        KubernetesRole::Node => Box::new(Finder::<node::Nodes>::new(config, context)?),
        KubernetesRole::Pod => Box::new(Finder::<pod::Pods>::new(config, context)?),
        KubernetesRole::Service => Box::new(Finder::<service::Services>::new(config, context)?),
        KubernetesRole::Endpoints => Box::new(Finder::<endpoints::AllEndpoints>::new(config, context)?),
        KubernetesRole::EndpointSlice => Box::new(Finder::<endpointslice::EndpointSlices>::new(config, context)?),
        KubernetesRole::Ingress => Box::new(Finder::<ingress::Ingresses>::new(config, context)?),
    })
}

/// How the objects of a role become targets.
trait Role: Send + Sync + 'static {
    /// The kind of the objects.
    type Object: Kind;

    /// The role.
    const ROLE: KubernetesRole;
    /// The role's name in metrics.
    const NAME: &'static str;
    /// Whether targets have the labels of pods, and thus of what pods belong to.
    const HAS_POD_LABELS: bool = false;
    /// Whether the objects name pods and a service.
    const REFERS_TO_PODS: bool = false;

    /// The name of an object's target group.
    fn source(key: &ObjectKey) -> String;

    /// The targets of an object; `None` if the last ones stay.
    fn targets(object: &Self::Object, related: &mut Related<'_>) -> Option<Targets>;
}

/// The targets of one object.
#[derive(Default)]
struct Targets {
    /// The labels of all targets.
    labels: Labels,
    /// The labels of each target.
    targets: Vec<Labels>,
}
