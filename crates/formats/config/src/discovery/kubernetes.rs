//! Targets in Kubernetes.

use yaml::{At, Text, as_text, record};

use crate::InvalidText;
use crate::http::HttpSettings;
use crate::url::Url;
use crate::values::FilePath;

record! {
    /// Targets in Kubernetes: one for each object of a role, or for each of its ports.
    pub struct KubernetesSd: plain "*kubernetes.SDConfig", check = validate {
        /// The API server; empty for that of the own cluster.
        pub api_server: Url,
        /// The role: the kind of objects that become targets.
        pub role: Role => always,
        /// The kubeconfig file.
        pub kubeconfig_file: FilePath => always,
        /// The HTTP client settings for the API server.
        pub http: HttpSettings => inline,
        /// The namespaces to discover; all if none is given.
        pub namespaces: Namespaces,
        /// Selectors for the objects to discover.
        pub selectors: Vec<Selector>,
        /// Metadata of related objects to attach to targets.
        pub attach_metadata: AttachMetadata,
    }
}

record! {
    /// The namespaces to discover.
    pub struct Namespaces: plain "kubernetes.NamespaceDiscovery" {
        /// Whether to include the own namespace.
        pub own_namespace: bool => always,
        /// Other namespaces.
        pub names: Vec<String> => always,
    }
}

record! {
    /// A selector for the objects of a role.
    pub struct Selector: "kubernetes.SelectorConfig" {
        /// The role.
        pub role: Role,
        /// A label selector, in Kubernetes' syntax.
        pub label: String,
        /// A field selector, in Kubernetes' syntax.
        pub field: String,
    }
}

record! {
    /// Metadata of related objects to attach to targets.
    pub struct AttachMetadata: "kubernetes.AttachMetadataConfig" {
        /// Metadata of the node.
        pub node: bool => always,
        /// Metadata of the namespace.
        pub namespace: bool => always,
        /// Metadata of the deployment.
        pub deployment: bool => always,
        /// Metadata of the job.
        pub job: bool => always,
        /// Metadata of the cron job.
        pub cronjob: bool => always,
    }
}

/// A kind of objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// None: never in a valid configuration, but in selectors.
    #[default]
    Unset,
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

const ROLES: [(&str, Role); 6] = [
    ("node", Role::Node),
    ("pod", Role::Pod),
    ("service", Role::Service),
    ("endpoints", Role::Endpoints),
    ("endpointslice", Role::EndpointSlice),
    ("ingress", Role::Ingress),
];

impl Role {
    /// The roles whose objects can be selected when this one's become targets, in the order of messages.
    fn selectable(self) -> &'static [Self] {
        match self {
            Self::Pod => &[Self::Pod, Self::Node],
            Self::Endpoints => &[Self::Pod, Self::Service, Self::Endpoints],
            Self::EndpointSlice => &[Self::Pod, Self::Service, Self::EndpointSlice],
            Self::Service => &[Self::Service],
            Self::Node => &[Self::Node],
            Self::Ingress => &[Self::Ingress],
            Self::Unset => &[],
        }
    }
}

impl Text for Role {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let found = ROLES.iter().find(|(name, _)| *name == text);
        found.map(|(_, role)| *role).ok_or_else(|| InvalidText::Role(text.to_owned()))
    }

    fn print(&self) -> String {
        let found = ROLES.iter().find(|(_, role)| role == self);
        found.map(|(name, _)| (*name).to_owned()).unwrap_or_default()
    }

    fn empty() -> Self {
        Self::Unset
    }
}

as_text!(Role);

impl KubernetesSd {
    fn validate(&mut self, at: &mut At<'_>) {
        if self.role == Role::Unset {
            at.invalid("role missing (one of: pod, service, endpoints, endpointslice, node, ingress)");
            return;
        }
        self.http.validate(at);
        self.check_access(at);
        self.check_selectors(at);
    }

    /// Checks that there is one way to reach the API server.
    fn check_access(&self, at: &mut At<'_>) {
        let has_server = !self.api_server.is_empty();
        let has_kubeconfig = !self.kubeconfig_file.is_empty();
        let has_own_http = self.http != HttpSettings::default();
        let own_namespace = self.namespaces.own_namespace;
        if has_server && has_kubeconfig {
            at.invalid_key("kubeconfig_file", "cannot use 'kubeconfig_file' and 'api_server' simultaneously");
        } else if has_kubeconfig && has_own_http {
            let message = "cannot use a custom HTTP client configuration together with 'kubeconfig_file'";
            at.invalid_key("kubeconfig_file", message);
        } else if !has_server && has_own_http {
            at.invalid("to use custom HTTP client configuration please provide the 'api_server' URL explicitly");
        } else if has_server && own_namespace {
            at.invalid_key("api_server", "cannot use 'api_server' and 'namespaces.own_namespace' simultaneously");
        } else if has_kubeconfig && own_namespace {
            let message = "cannot use 'kubeconfig_file' and 'namespaces.own_namespace' simultaneously";
            at.invalid_key("kubeconfig_file", message);
        }
    }

    fn check_selectors(&self, at: &mut At<'_>) {
        let selectable = self.role.selectable();
        for (index, selector) in self.selectors.iter().enumerate() {
            let problem = if self.selectors[..index].iter().any(|earlier| earlier.role == selector.role) {
                Some(format!("duplicated selector role: {}", selector.role.print()))
            } else if !selectable.contains(&selector.role) {
                let names: Vec<_> = selectable.iter().map(Role::print).collect();
                Some(format!("{} role supports only {} selectors", self.role.print(), names.join(", ")))
            } else {
                let field = &selector.field;
                invalid_term(field).map(|term| format!("invalid selector: '{field}'; can't understand '{term}'"))
            };
            if let Some(problem) = problem {
                at.invalid_item("selectors", index, problem);
            }
        }
    }
}

/// The first term of a field selector that is none of `a=b`, `a==b` and `a!=b`. Label selectors are validated by the API server.
fn invalid_term(selector: &str) -> Option<&str> {
    selector.split(',').find(|term| !term.is_empty() && !term.contains('='))
}
