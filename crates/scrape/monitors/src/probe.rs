//! Probes.

use std::collections::BTreeMap;

use yaml::Output;

use crate::context::{Context, Scope};
use crate::credentials::{Authorization, BasicAuth};
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::limits::{Histograms, Limits, Protocols, write_body_size};
use crate::metadata::{Kind, Metadata, ObjectId};
use crate::monitored::{NamespaceSelector, check_timeout, write_honor_timestamps};
use crate::oauth2::OAuth2;
use crate::output::{Section, Shown};
use crate::prober_url::check_prober_url;
use crate::prometheus::ScrapeClass;
use crate::proxy::Proxy;
use crate::references::KeyRef;
use crate::relabelings::{self, Relabeling};
use crate::rules::{copy, job_name, rule, selected, set};
use crate::selector::LabelSelector;
use crate::setting::{Setting, Settings, settings};
use crate::sharding;
use crate::static_targets::check_labels;
use crate::tls::Tls;
use crate::values::Duration;

object! {
    /// Targets that a prober such as the blackbox exporter checks.
    pub struct Probe {
        /// The identity.
        pub metadata: Metadata = "metadata",
        pub(crate) spec: ProbeSpec = "spec",
    }
}

object! {
    pub(crate) struct ProbeSpec {
        job_name: String = "jobName",
        prober: Prober = "prober",
        module: String = "module",
        params: Vec<Param> = "params",
        targets: Targets = "targets",
        interval: Duration = "interval",
        scrape_timeout: Duration = "scrapeTimeout",
        metric_relabelings: Vec<Relabeling> = "metricRelabelings",
        scrape_class: Option<String> = "scrapeClass",
        limits: Limits = inline,
        histograms: Histograms = inline,
        protocols: Protocols = inline,
        authorization: Option<Authorization> = "authorization",
        client: ProbeClient = inline,
        tls: Option<Tls> = "tlsConfig",
        follow_redirects: Option<bool> = "followRedirects",
        enable_http2: Option<bool> = "enableHttp2",
    }
}

settings! {
    /// How the prober is accessed, apart from what a scrape class may add.
    pub(crate) struct ProbeClient {
        bearer_token: Option<KeyRef> = "bearerTokenSecret",
        basic_auth: Option<BasicAuth> = "basicAuth",
        oauth2: Option<OAuth2> = "oauth2",
    }
}

object! {
    pub(crate) struct Prober {
        url: String = "url",
        scheme: Option<String> = "scheme",
        path: String = "path",
        proxy: Proxy = inline,
    }
}

object! {
    /// A parameter of requests to the prober.
    pub(crate) struct Param {
        name: String = "name",
        values: Vec<String> = "values",
    }
}

object! {
    /// What is checked. Static targets have precedence.
    pub(crate) struct Targets {
        fixed: Option<StaticTargets> = "staticConfig",
        ingresses: Option<Ingresses> = "ingress",
    }
}

object! {
    pub(crate) struct StaticTargets {
        targets: Vec<String> = "static",
        labels: BTreeMap<String, String> = "labels",
        relabelings: Vec<Relabeling> = "relabelingConfigs",
    }
}

object! {
    pub(crate) struct Ingresses {
        selector: LabelSelector = "selector",
        namespace_selector: NamespaceSelector = "namespaceSelector",
        relabelings: Vec<Relabeling> = "relabelingConfigs",
    }
}

/// The path that the API server sets if none is given.
const DEFAULT_PATH: &str = "/probe";

impl Probe {
    /// Checks everything that can make the probe invalid.
    pub(crate) fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        self.spec.check(context.scope(&self.metadata.namespace)).at("spec")
    }

    /// The job.
    pub(crate) fn job(&self, context: &Context<'_>) -> Output {
        let spec = &self.spec;
        let Metadata { namespace, name, .. } = &self.metadata;
        let scope = context.scope(namespace);
        let object = ObjectId::new(Kind::Probe, &self.metadata);
        let class = context.class(spec.scrape_class.as_ref());
        let mut job = Section::default();
        job.put("job_name", format!("probe/{namespace}/{name}"));
        write_honor_timestamps(Some(true), &mut job, context);
        spec.write_request(&mut job, context);
        spec.limits.write(&mut job, context);
        spec.histograms.write(&mut job, context);
        spec.protocols.write(class.fallback_scrape_protocol.as_ref(), &mut job, context);
        write_body_size(None, &mut job, context);
        spec.prober.proxy.write(&mut job, "", scope);
        job.put_if(context.since([2, 26, 0]), "follow_redirects", spec.follow_redirects);
        job.put_if(context.since([2, 35, 0]), "enable_http2", spec.enable_http2);
        class.write_safe_tls(spec.tls.as_ref(), &mut job, scope);
        let mut rules = vec![job_name()];
        if !spec.job_name.is_empty() {
            rules.push(set("job", &spec.job_name));
        }
        if let Some(targets) = &spec.targets.fixed {
            targets.write(namespace, &mut job);
            rules.push(copy("__address__", "__param_target"));
            self.add_rules(&targets.relabelings, &class, &object, &mut rules, context);
        } else if let Some(ingresses) = &spec.targets.ingresses {
            job.put("kubernetes_sd_configs", [ingresses.namespace_selector.discovery("ingress", scope)]);
            rules.extend(ingresses.rules());
            self.add_rules(&ingresses.relabelings, &class, &object, &mut rules, context);
        }
        sharding::append(&mut rules, "__param_target", context);
        job.put("relabel_configs", rules);
        spec.client.write_settings(&mut job, scope);
        let has_other = spec.client != ProbeClient::default();
        class.write_authorization(spec.authorization.as_ref(), has_other, &mut job, scope);
        let rules = class.rules(&class.metric_relabelings, &spec.metric_relabelings, &object, context);
        rules.write(&mut job, "metric_relabel_configs", scope);
        job.output()
    }

    /// Adds the rules that send requests to the prober, and users' own ones.
    fn add_rules(
        &self,
        own: &[Relabeling],
        class: &ScrapeClass,
        object: &ObjectId,
        rules: &mut Vec<Output>,
        context: &Context<'_>,
    ) {
        rules.push(copy("__param_target", "instance"));
        rules.push(set("__address__", &self.spec.prober.url));
        rules.extend(class.rules(&class.relabelings, own, object, context));
    }
}

impl ProbeSpec {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let context = scope.context;
        context.check_class_name(self.scrape_class.as_ref()).at("scrapeClass")?;
        let has_targets = self.targets.fixed.is_some() || self.targets.ingresses.is_some();
        ensure(has_targets, "needs staticConfig or ingress").at("targets")?;
        self.client.check_settings(scope)?;
        self.tls.check(scope).at("tlsConfig")?;
        self.authorization.check(scope).at("authorization")?;
        check_timeout(&self.scrape_timeout, &self.interval, context)?;
        relabelings::check(&self.metric_relabelings, context).at("metricRelabelings")?;
        self.targets.check(context).at("targets")?;
        self.prober.proxy.check(scope).at("prober")?;
        check_prober_url(&self.prober.url).at("url").at("prober")
    }

    /// Adds what is requested, and how often.
    fn write_request(&self, job: &mut Section, context: &Context<'_>) {
        let given = |duration: &'_ Duration| Some(duration.clone()).filter(|duration| !duration.is_empty());
        let needs_path = self.prober.path.is_empty() && !context.is_for_operator();
        job.put("metrics_path", if needs_path { DEFAULT_PATH } else { &self.prober.path });
        job.put_some("scrape_interval", given(&self.interval));
        job.put_some("scrape_timeout", given(&self.scrape_timeout));
        job.put_some("scheme", self.prober.scheme.as_ref().map(|scheme| scheme.to_lowercase()));
        let mut params = BTreeMap::new();
        for Param { name, values } in &self.params {
            params.insert(name.clone(), values.clone());
        }
        if !self.module.is_empty() {
            params.insert("module".to_owned(), vec![self.module.clone()]);
        }
        job.put_some("params", Some(params).filter(|params| !params.is_empty()));
    }
}

impl Targets {
    fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        if let Some(targets) = &self.fixed {
            check_labels(&targets.labels, context).at("labels").at("staticConfig")?;
            relabelings::check(&targets.relabelings, context).at("relabelingConfigs").at("staticConfig")?;
        }
        if let Some(ingresses) = &self.ingresses {
            relabelings::check(&ingresses.relabelings, context).at("relabelingConfigs").at("ingress")?;
        }
        Ok(())
    }
}

impl StaticTargets {
    fn write(&self, namespace: &str, job: &mut Section) {
        let mut labels = self.labels.clone();
        labels.entry("namespace".to_owned()).or_insert_with(|| namespace.to_owned());
        let mut group = Section::default();
        group.put("targets", &self.targets);
        group.put("labels", labels);
        job.put("static_configs", [group]);
    }
}

impl Ingresses {
    /// The rules that select ingresses and make URLs of them.
    fn rules(&self) -> Vec<Output> {
        let url = ["__meta_kubernetes_ingress_scheme", "__address__", "__meta_kubernetes_ingress_path"];
        let mut rules = selected("ingress", &self.selector);
        rules.push(rule(&[
            ("source_labels", &url),
            ("separator", &";"),
            ("regex", &"(.+);(.+);(.+)"),
            ("target_label", &"__param_target"),
            ("replacement", &"${1}://${2}${3}"),
            ("action", &"replace"),
        ]));
        rules.push(copy("__meta_kubernetes_namespace", "namespace"));
        rules.push(copy("__meta_kubernetes_ingress_name", "ingress"));
        rules.push(rule(&[
            ("source_labels", &["__address__"]),
            ("separator", &";"),
            ("regex", &"(.*)"),
            ("target_label", &"__tmp_ingress_address"),
            ("replacement", &"$1"),
            ("action", &"replace"),
        ]));
        rules
    }
}
