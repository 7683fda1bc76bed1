//! What ServiceMonitors and PodMonitors share: where their targets are, and how these are scraped.

use std::collections::BTreeMap;

use yaml::Output;

use crate::context::{Context, Scope};
use crate::credentials::{Authorization, BasicAuth, BearerToken};
use crate::global::or_default;
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::limits::{Histograms, Limits, Protocols, write_body_size};
use crate::metadata::ObjectId;
use crate::oauth2::OAuth2;
use crate::output::{Section, Shown};
use crate::prometheus::{AttachMetadata, ScrapeClass};
use crate::proxy::Proxy;
use crate::relabelings::{self, Relabeling};
use crate::rules::{copy_if_present, sanitize};
use crate::selector::LabelSelector;
use crate::setting::{Setting, Settings, settings};
use crate::sharding;
use crate::values::{ByteSize, Duration};

object! {
    /// Settings of a monitor that hold for all its endpoints.
    pub(crate) struct Monitored {
        pub(crate) job_label: String = "jobLabel",
        pod_target_labels: Vec<String> = "podTargetLabels",
        pub(crate) selector: LabelSelector = "selector",
        /// `RoleSelector` if service discovery selects objects, instead of relabelling rules.
        selector_mechanism: String = "selectorMechanism",
        namespace_selector: NamespaceSelector = "namespaceSelector",
        attach_metadata: Option<AttachMetadata> = "attachMetadata",
        pub(crate) scrape_class: Option<String> = "scrapeClass",
        limits: Limits = inline,
        body_size_limit: Option<ByteSize> = "bodySizeLimit",
        histograms: Histograms = inline,
        protocols: Protocols = inline,
    }
}

object! {
    /// The namespaces with the targets; without any, that of the object.
    pub(crate) struct NamespaceSelector {
        any: bool = "any",
        match_names: Vec<String> = "matchNames",
    }
}

object! {
    /// Settings of an endpoint, apart from its port and TLS.
    pub(crate) struct Endpoint {
        path: String = "path",
        scheme: Option<String> = "scheme",
        params: Option<BTreeMap<String, Vec<String>>> = "params",
        interval: Duration = "interval",
        scrape_timeout: Duration = "scrapeTimeout",
        honor_labels: bool = "honorLabels",
        honor_timestamps: Option<bool> = "honorTimestamps",
        track_timestamps_staleness: Option<bool> = "trackTimestampsStaleness",
        pub(crate) metric_relabelings: Vec<Relabeling> = "metricRelabelings",
        pub(crate) relabelings: Vec<Relabeling> = "relabelings",
        pub(crate) filter_running: Option<bool> = "filterRunning",
        pub(crate) client: Client = inline,
        pub(crate) authorization: Option<Authorization> = "authorization",
        follow_redirects: Option<bool> = "followRedirects",
        enable_http2: Option<bool> = "enableHttp2",
    }
}

settings! {
    /// How an endpoint is accessed, apart from what a scrape class may add.
    pub(crate) struct Client {
        pub(crate) bearer_token: Option<BearerToken> = "bearerTokenSecret",
        pub(crate) basic_auth: Option<BasicAuth> = "basicAuth",
        pub(crate) oauth2: Option<OAuth2> = "oauth2",
        proxy: Proxy = inline,
    }
}

impl Client {
    /// Whether requests are authenticated.
    pub(crate) fn authenticates(&self) -> bool {
        self.bearer_token.as_ref().is_some_and(BearerToken::is_given)
            || self.basic_auth.is_some()
            || self.oauth2.is_some()
    }
}

impl Monitored {
    /// Checks everything but the endpoints.
    pub(crate) fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        self.selector.check().at("selector")?;
        let is_known = context.since([2, 17, 0]) || self.selects_by_rules();
        ensure(is_known, "needs Prometheus 2.17.0").at("selectorMechanism")?;
        context.check_class_name(self.scrape_class.as_ref()).at("scrapeClass")
    }

    /// Whether relabelling rules select objects.
    pub(crate) fn selects_by_rules(&self) -> bool {
        self.selector_mechanism != "RoleSelector"
    }

    /// The service discovery, which finds objects of the first of the roles; selectors are for all of them.
    pub(crate) fn write_discovery(&self, roles: &[&str], class: &ScrapeClass, section: &mut Section, scope: Scope<'_>) {
        let context = scope.context;
        let mut discovery = self.namespace_selector.discovery(roles[0], scope);
        let mut metadata = class.attach_metadata(self.attach_metadata.as_ref()).map(|own| own.node == Some(true));
        if sharding::needs_nodes(context) {
            metadata = Some(true);
        }
        let since = if roles[0] == "pod" { [2, 35, 0] } else { [2, 37, 0] };
        let metadata = metadata.map(|node| {
            let mut metadata = Section::default();
            metadata.put("node", node);
            metadata
        });
        discovery.put_if(context.since(since), "attach_metadata", metadata);
        let mut selectors = Vec::new();
        if context.is_for_each_node() {
            selectors.push(selector("pod", "field", "spec.nodeName=$(NODE_NAME)"));
        }
        if !self.selects_by_rules() {
            let label = self.selector.to_text();
            selectors.extend(roles.iter().map(|role| selector(role, "label", &label)));
        }
        selectors.write(&mut discovery, "selectors", scope);
        section.put("kubernetes_sd_configs", [discovery]);
    }

    /// Rules that copy labels of the pod.
    pub(crate) fn pod_labels(&self, context: &Context<'_>) -> Vec<Output> {
        let labels = self.pod_target_labels.iter().chain(&context.prometheus.spec.pod_target_labels);
        labels.map(|label| copy_label("pod", label, &sanitize(label))).collect()
    }

    /// Adds the settings after the rules: limits and formats.
    pub(crate) fn write_limits(&self, class: &ScrapeClass, section: &mut Section, context: &Context<'_>) {
        self.limits.write(section, context);
        self.histograms.write(section, context);
        self.protocols.write(class.fallback_scrape_protocol.as_ref(), section, context);
        write_body_size(self.body_size_limit.as_ref(), section, context);
    }
}

/// A rule that copies the label of an object of a role, if it has one.
pub(crate) fn copy_label(role: &str, label: &str, to: &str) -> Output {
    copy_if_present(&format!("__meta_kubernetes_{role}_label_{}", sanitize(label)), to)
}

fn selector(role: &str, key: &'static str, text: &str) -> Output {
    let mut selector = Section::default();
    selector.put("role", role);
    selector.put(key, text);
    selector.output()
}

impl NamespaceSelector {
    /// The beginning of the settings of service discovery: role, namespaces, and how to reach the API server.
    pub(crate) fn discovery(&self, role: &str, scope: Scope<'_>) -> Section {
        let spec = &scope.context.prometheus.spec;
        let own = [scope.namespace.to_owned()];
        let names = match self {
            _ if spec.ignore_namespace_selectors => own.as_slice(),
            Self { any: true, .. } => &[],
            Self { match_names, .. } if match_names.is_empty() => &own,
            Self { match_names, .. } => match_names,
        };
        let mut discovery = Section::default();
        discovery.put("role", role);
        if !names.is_empty() {
            let mut namespaces = Section::default();
            namespaces.put("names", names);
            discovery.put("namespaces", namespaces);
        }
        if let Some(server) = &spec.api_server {
            server.write(&mut discovery, scope.of_prometheus());
        }
        discovery
    }
}

impl Endpoint {
    /// Checks intervals, rules and references.
    pub(crate) fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let context = scope.context;
        check_timeout(&self.scrape_timeout, &self.interval, context)?;
        relabelings::check(&self.relabelings, context).at("relabelings")?;
        relabelings::check(&self.metric_relabelings, context).at("metricRelabelings")?;
        let client = &self.client;
        let given = [
            self.authorization.is_some(),
            client.basic_auth.is_some(),
            client.bearer_token.is_some(),
            client.oauth2.is_some(),
        ];
        let is_ambiguous = given.into_iter().filter(|is_given| *is_given).count() > 1;
        ensure(!is_ambiguous, "authorization, basicAuth, bearerTokenSecret and oauth2 exclude each other")?;
        if let Some(authorization) = &self.authorization {
            authorization.check_scheme().at("authorization")?;
            ensure(authorization.credentials.is_some(), "needs credentials").at("authorization")?;
        }
        self.authorization.check(scope).at("authorization")?;
        client.check_settings(scope)
    }

    /// Adds the first settings of the job.
    pub(crate) fn write_labels(&self, section: &mut Section, context: &Context<'_>) {
        let spec = &context.prometheus.spec;
        section.put("honor_labels", self.honor_labels && !spec.override_honor_labels);
        write_honor_timestamps(self.honor_timestamps, section, context);
        section.put_if(context.since([2, 48, 0]), "track_timestamps_staleness", self.track_timestamps_staleness);
    }

    /// Adds what is requested, and how often.
    pub(crate) fn write_request(&self, section: &mut Section, context: &Context<'_>) {
        let given = |duration: &'_ Duration| Some(duration.clone()).filter(|duration| !duration.is_empty());
        section.put_some("scrape_interval", given(&self.interval));
        section.put_some("scrape_timeout", given(&self.scrape_timeout));
        section.put_some("metrics_path", Some(&self.path).filter(|path| !path.is_empty()));
        section.put_some("params", self.params.as_ref());
        section.put_some("scheme", self.scheme.as_ref().map(|scheme| scheme.to_lowercase()));
        section.put_if(context.since([2, 26, 0]), "follow_redirects", self.follow_redirects);
        section.put_if(context.since([2, 35, 0]), "enable_http2", self.enable_http2);
    }

    /// The rules of scrape class and user, with the enforced label.
    pub(crate) fn own_rules(&self, class: &ScrapeClass, object: &ObjectId, context: &Context<'_>) -> Vec<Output> {
        class.rules(&class.relabelings, &self.relabelings, object, context)
    }

    /// Adds the rules for samples.
    pub(crate) fn write_metric_rules(
        &self,
        class: &ScrapeClass,
        object: &ObjectId,
        section: &mut Section,
        scope: Scope<'_>,
    ) {
        let rules = class.rules(&class.metric_relabelings, &self.metric_relabelings, object, scope.context);
        rules.write(section, "metric_relabel_configs", scope);
    }
}

/// Adds whether timestamps of samples are used. They are only if the user and the Prometheus resource want it.
pub(crate) fn write_honor_timestamps(own: Option<bool>, section: &mut Section, context: &Context<'_>) {
    let is_overridden = context.prometheus.spec.override_honor_timestamps;
    let honor = if is_overridden { Some(false) } else { own };
    section.put_if(context.since([2, 9, 0]), "honor_timestamps", honor);
}

/// Checks that a timeout, if there is one, is not longer than the interval.
pub(crate) fn check_timeout(timeout: &Duration, interval: &Duration, context: &Context<'_>) -> Result<(), Invalid> {
    let global = or_default(&context.prometheus.spec.scrape_interval);
    let interval = if interval.is_empty() { &global } else { interval };
    let reason = format!("{} is longer than the interval of {}", timeout.0, interval.0);
    ensure(timeout.ms() <= interval.ms(), &reason).at("scrapeTimeout")
}
