//! PodMonitors.

use yaml::Output;

use crate::context::{Context, Scope};
use crate::invalid::{At, Invalid};
use crate::json::object;
use crate::metadata::{Kind, Metadata, ObjectId};
use crate::monitored::{Endpoint, Monitored, copy_label};
use crate::output::{Section, Shown};
use crate::prometheus::ScrapeClass;
use crate::rules::{copy, job_name, keep, running, selected, set};
use crate::setting::{Setting, Settings};
use crate::sharding;
use crate::tls::Tls;
use crate::values::Port;

object! {
    /// Targets that are pods.
    pub struct PodMonitor {
        /// The identity.
        pub metadata: Metadata = "metadata",
        pub(crate) spec: PodMonitorSpec = "spec",
    }
}

object! {
    pub(crate) struct PodMonitorSpec {
        monitored: Monitored = inline,
        endpoints: Vec<PodEndpoint> = "podMetricsEndpoints",
    }
}

object! {
    /// A port of the pods.
    pub(crate) struct PodEndpoint {
        endpoint: Endpoint = inline,
        port: String = "port",
        port_number: i64 = "portNumber",
        target_port: Option<Port> = "targetPort",
        tls: Option<Tls> = "tlsConfig",
    }
}

impl PodMonitor {
    /// Checks everything that can make the monitor invalid.
    pub(crate) fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        let scope = context.scope(&self.metadata.namespace);
        let check = || {
            self.spec.monitored.check(context)?;
            let mut endpoints = self.spec.endpoints.iter().enumerate();
            endpoints.try_for_each(|(index, endpoint)| endpoint.check(scope).at_item(index)).at("podMetricsEndpoints")
        };
        check().at("spec")
    }

    /// A job for each endpoint.
    pub(crate) fn jobs(&self, context: &Context<'_>) -> Vec<Output> {
        let class = context.class(self.spec.monitored.scrape_class.as_ref());
        let endpoints = self.spec.endpoints.iter().enumerate();
        endpoints.map(|(index, endpoint)| self.job(index, endpoint, &class, context)).collect()
    }

    fn job(&self, index: usize, port: &PodEndpoint, class: &ScrapeClass, context: &Context<'_>) -> Output {
        let monitored = &self.spec.monitored;
        let endpoint = &port.endpoint;
        let Metadata { namespace, name, .. } = &self.metadata;
        let scope = context.scope(namespace);
        let object = ObjectId::new(Kind::PodMonitor, &self.metadata);
        let mut job = Section::default();
        job.put("job_name", format!("podMonitor/{namespace}/{name}/{index}"));
        endpoint.write_labels(&mut job, context);
        monitored.write_discovery(&["pod"], class, &mut job, scope);
        endpoint.write_request(&mut job, context);
        class.write_safe_tls(port.tls.as_ref(), &mut job, scope);
        endpoint.client.write_settings(&mut job, scope);
        let has_other = endpoint.client.authenticates();
        class.write_authorization(endpoint.authorization.as_ref(), has_other, &mut job, scope);
        let mut rules = self.rules(port, context);
        rules.extend(endpoint.own_rules(class, &object, context));
        if !context.is_for_each_node() {
            sharding::append(&mut rules, "__address__", context);
        }
        job.put("relabel_configs", rules);
        monitored.write_limits(class, &mut job, context);
        endpoint.write_metric_rules(class, &object, &mut job, scope);
        job.output()
    }

    /// The rules that select targets and set their usual labels.
    fn rules(&self, port: &PodEndpoint, context: &Context<'_>) -> Vec<Output> {
        let monitored = &self.spec.monitored;
        let mut rules = vec![job_name()];
        rules.extend((port.endpoint.filter_running != Some(false)).then(running));
        if monitored.selects_by_rules() {
            rules.extend(selected("pod", &monitored.selector));
        }
        rules.extend(port.keep_port());
        rules.push(copy("__meta_kubernetes_namespace", "namespace"));
        rules.push(copy("__meta_kubernetes_pod_container_name", "container"));
        rules.push(copy("__meta_kubernetes_pod_name", "pod"));
        rules.extend(monitored.pod_labels(context));
        rules.push(set("job", &format!("{}/{}", self.metadata.namespace, self.metadata.name)));
        if !monitored.job_label.is_empty() {
            rules.push(copy_label("pod", &monitored.job_label, "job"));
        }
        rules.extend(port.name().map(|name| set("endpoint", &name)));
        rules
    }
}

impl PodEndpoint {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.endpoint.check(scope)?;
        self.tls.check(scope).at("tlsConfig")
    }

    /// The rule that keeps the targets of the port.
    fn keep_port(&self) -> Option<Output> {
        if !self.port.is_empty() {
            Some(keep(&["__meta_kubernetes_pod_container_port_name"], &self.port))
        } else if self.port_number != 0 {
            Port::Number(self.port_number).keep_container_port()
        } else {
            self.target_port.as_ref().and_then(Port::keep_container_port)
        }
    }

    /// The name of the port, or else the target port. A port that is given by its number has none.
    fn name(&self) -> Option<String> {
        if self.port.is_empty() { self.target_port.as_ref().and_then(Port::name) } else { Some(self.port.clone()) }
    }
}
