//! ServiceMonitors.

use yaml::Output;

use crate::context::{Context, Scope};
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::metadata::{Kind, Metadata, ObjectId};
use crate::monitored::{Endpoint, Monitored, copy_label};
use crate::output::{Section, Shown};
use crate::prometheus::ScrapeClass;
use crate::rules::{copy, job_name, keep, rule, running, sanitize, selected, set};
use crate::setting::{Setting, Settings};
use crate::sharding;
use crate::tls::FileTls;
use crate::values::Port;

object! {
    /// Targets behind Services.
    pub struct ServiceMonitor {
        /// The identity.
        pub metadata: Metadata = "metadata",
        pub(crate) spec: ServiceMonitorSpec = "spec",
    }
}

object! {
    pub(crate) struct ServiceMonitorSpec {
        monitored: Monitored = inline,
        target_labels: Vec<String> = "targetLabels",
        endpoints: Vec<ServiceEndpoint> = "endpoints",
        service_discovery_role: Option<String> = "serviceDiscoveryRole",
    }
}

object! {
    /// A port of the Service.
    pub(crate) struct ServiceEndpoint {
        endpoint: Endpoint = inline,
        port: String = "port",
        target_port: Option<Port> = "targetPort",
        tls: Option<FileTls> = "tlsConfig",
        bearer_token_file: String = "bearerTokenFile",
    }
}

/// How the labels of service discovery begin, which depends on its role.
fn prefix(role: &str) -> &'static str {
    if role == "endpointslice" { "__meta_kubernetes_endpointslice" } else { "__meta_kubernetes_endpoint" }
}

impl ServiceMonitor {
    /// Checks everything that can make the monitor invalid.
    pub(crate) fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        let scope = context.scope(&self.metadata.namespace);
        let check = || {
            self.spec.monitored.check(context)?;
            let mut endpoints = self.spec.endpoints.iter().enumerate();
            endpoints.try_for_each(|(index, endpoint)| endpoint.check(scope).at_item(index)).at("endpoints")
        };
        check().at("spec")
    }

    /// A job for each endpoint.
    pub(crate) fn jobs(&self, context: &Context<'_>) -> Vec<Output> {
        let class = context.class(self.spec.monitored.scrape_class.as_ref());
        let endpoints = self.spec.endpoints.iter().enumerate();
        endpoints.map(|(index, endpoint)| self.job(index, endpoint, &class, context)).collect()
    }

    fn job(&self, index: usize, port: &ServiceEndpoint, class: &ScrapeClass, context: &Context<'_>) -> Output {
        let monitored = &self.spec.monitored;
        let endpoint = &port.endpoint;
        let Metadata { namespace, name, .. } = &self.metadata;
        let scope = context.scope(namespace);
        let object = ObjectId::new(Kind::ServiceMonitor, &self.metadata);
        let role = self.role(context);
        let mut job = Section::default();
        job.put("job_name", format!("serviceMonitor/{namespace}/{name}/{index}"));
        endpoint.write_labels(&mut job, context);
        monitored.write_discovery(&[role, "service"], class, &mut job, scope);
        endpoint.write_request(&mut job, context);
        class.write_tls(port.tls.as_ref(), &mut job, scope);
        job.put_some("bearer_token_file", Some(&port.bearer_token_file).filter(|file| !file.is_empty()));
        endpoint.client.write_settings(&mut job, scope);
        let has_other = endpoint.client.authenticates() || !port.bearer_token_file.is_empty();
        class.write_authorization(endpoint.authorization.as_ref(), has_other, &mut job, scope);
        let mut rules = self.rules(port, role, context);
        rules.extend(endpoint.own_rules(class, &object, context));
        sharding::append(&mut rules, "__address__", context);
        job.put("relabel_configs", rules);
        monitored.write_limits(class, &mut job, context);
        endpoint.write_metric_rules(class, &object, &mut job, scope);
        job.output()
    }

    /// The role of service discovery.
    fn role(&self, context: &Context<'_>) -> &'static str {
        let wanted = self.spec.service_discovery_role.as_ref();
        let wanted = wanted.or(context.prometheus.spec.service_discovery_role.as_ref());
        let has_slices = context.options.endpoint_slices && context.since([2, 21, 0]);
        if has_slices && wanted.is_some_and(|role| role == "EndpointSlice") { "endpointslice" } else { "endpoints" }
    }

    /// The rules that select targets and set their usual labels.
    fn rules(&self, port: &ServiceEndpoint, role: &str, context: &Context<'_>) -> Vec<Output> {
        let spec = &self.spec;
        let prefix = prefix(role);
        let mut rules = vec![job_name()];
        if spec.monitored.selects_by_rules() {
            rules.extend(selected("service", &spec.monitored.selector));
        }
        rules.extend(port.keep_port(prefix));
        let address = [format!("{prefix}_address_target_kind"), format!("{prefix}_address_target_name")];
        let owner = |kind: &str, label: &str| {
            rule(&[
                ("source_labels", &address),
                ("separator", &";"),
                ("regex", &format!("{kind};(.*)")),
                ("replacement", &"${1}"),
                ("target_label", &label),
            ])
        };
        rules.push(owner("Node", "node"));
        rules.push(owner("Pod", "pod"));
        rules.push(copy("__meta_kubernetes_namespace", "namespace"));
        rules.push(copy("__meta_kubernetes_service_name", "service"));
        rules.push(copy("__meta_kubernetes_pod_name", "pod"));
        rules.push(copy("__meta_kubernetes_pod_container_name", "container"));
        rules.extend((port.endpoint.filter_running != Some(false)).then(running));
        rules.extend(spec.target_labels.iter().map(|label| copy_label("service", label, &sanitize(label))));
        rules.extend(spec.monitored.pod_labels(context));
        let service = ["__meta_kubernetes_service_name"];
        rules.push(rule(&[("source_labels", &service), ("target_label", &"job"), ("replacement", &"${1}")]));
        if !spec.monitored.job_label.is_empty() {
            rules.push(copy_label("service", &spec.monitored.job_label, "job"));
        }
        rules.extend(port.name().map(|name| set("endpoint", &name)));
        rules
    }
}

impl ServiceEndpoint {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        if scope.context.prometheus.spec.arbitrary_fs_access.deny {
            let reason = "the Prometheus resource denies access to its files";
            ensure(self.bearer_token_file.is_empty(), reason).at("bearerTokenFile")?;
            ensure(!self.tls.as_ref().is_some_and(FileTls::has_files), reason).at("tlsConfig")?;
        }
        scope.context.check_file(&self.bearer_token_file).at("bearerTokenFile")?;
        self.tls.as_ref().map_or(Ok(()), |tls| tls.check_files(scope.context)).at("tlsConfig")?;
        self.endpoint.check(scope)?;
        self.tls.check(scope).at("tlsConfig")
    }

    /// The rule that keeps the targets of the port. `prefix` is that of the labels of service discovery.
    fn keep_port(&self, prefix: &str) -> Option<Output> {
        if !self.port.is_empty() {
            return Some(keep(&[&format!("{prefix}_port_name")], &self.port));
        }
        self.target_port.as_ref().and_then(Port::keep_container_port)
    }

    /// The name of the port, or else the number of the target port.
    fn name(&self) -> Option<String> {
        if self.port.is_empty() { self.target_port.as_ref().and_then(Port::name) } else { Some(self.port.clone()) }
    }
}

impl Port {
    /// The rule that keeps the targets of this port of a container.
    pub(crate) fn keep_container_port(&self) -> Option<Output> {
        match self {
            Self::Name(name) if name.is_empty() => None,
            Self::Number(0) => None,
            Self::Name(_) => Some(keep(&["__meta_kubernetes_pod_container_port_name"], self)),
            Self::Number(_) => Some(keep(&["__meta_kubernetes_pod_container_port_number"], self)),
        }
    }

    /// The port as text.
    pub(crate) fn name(&self) -> Option<String> {
        match self {
            Self::Name(name) => Some(name.clone()).filter(|name| !name.is_empty()),
            Self::Number(number) => Some(number.to_string()),
        }
    }
}
