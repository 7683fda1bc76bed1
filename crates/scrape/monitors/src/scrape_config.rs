//! ScrapeConfigs.

use std::collections::BTreeMap;

use yaml::Output;

use crate::context::{Context, Scope};
use crate::credentials::{Authorization, BasicAuth};
use crate::discovery::Discovery;
use crate::global::write_names;
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::limits::{Histograms, Limits, Protocols, write_body_size};
use crate::metadata::{Kind, Metadata, ObjectId};
use crate::monitored::{check_timeout, write_honor_timestamps};
use crate::oauth2::OAuth2;
use crate::output::{Section, Shown};
use crate::proxy::Proxy;
use crate::relabelings::{self, Relabeling};
use crate::rules::{job_name, rule};
use crate::setting::{Setting, Settings, settings};
use crate::sharding;
use crate::tls::Tls;
use crate::values::{ByteSize, Duration};

object! {
    /// A job in the words of Prometheus' configuration.
    pub struct ScrapeConfig {
        /// The identity.
        pub metadata: Metadata = "metadata",
        pub(crate) spec: ScrapeConfigSpec = "spec",
    }
}

object! {
    pub(crate) struct ScrapeConfigSpec {
        job_name: Option<String> = "jobName",
        discovery: Discovery = inline,
        relabelings: Vec<Relabeling> = "relabelings",
        metrics_path: Option<String> = "metricsPath",
        scrape_interval: Duration = "scrapeInterval",
        scrape_timeout: Duration = "scrapeTimeout",
        protocols: Protocols = inline,
        honor_timestamps: Option<bool> = "honorTimestamps",
        track_timestamps_staleness: Option<bool> = "trackTimestampsStaleness",
        honor_labels: Option<bool> = "honorLabels",
        params: BTreeMap<String, Vec<String>> = "params",
        scheme: Option<String> = "scheme",
        enable_compression: Option<bool> = "enableCompression",
        enable_http2: Option<bool> = "enableHTTP2",
        authorization: Option<Authorization> = "authorization",
        client: JobClient = inline,
        tls: Option<Tls> = "tlsConfig",
        limits: Limits = inline,
        body_size_limit: Option<ByteSize> = "bodySizeLimit",
        histograms: Histograms = inline,
        metric_relabelings: Vec<Relabeling> = "metricRelabelings",
        name_validation_scheme: Option<String> = "nameValidationScheme",
        name_escaping_scheme: Option<String> = "nameEscapingScheme",
        scrape_class: Option<String> = "scrapeClass",
    }
}

settings! {
    /// How targets are accessed, apart from what a scrape class may add.
    pub(crate) struct JobClient {
        basic_auth: Option<BasicAuth> = "basicAuth",
        oauth2: Option<OAuth2> = "oauth2",
        proxy: Proxy = inline,
    }
}

impl ScrapeConfig {
    /// The field of `spec` that becomes this list of service discovery: `eurekaSDConfigs` for `eureka_sd_configs`.
    pub fn discovery_field(key: &str) -> Option<&'static str> {
        let discovery = Discovery::default();
        discovery.settings().into_iter().find(|(_, written, _)| *written == key).map(|(field, ..)| field)
    }

    /// Checks everything that can make the object invalid.
    pub(crate) fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        self.spec.check(context.scope(&self.metadata.namespace)).at("spec")
    }

    /// The job.
    pub(crate) fn job(&self, context: &Context<'_>) -> Output {
        let spec = &self.spec;
        let Metadata { namespace, name, .. } = &self.metadata;
        let scope = context.scope(namespace);
        let object = ObjectId::new(Kind::ScrapeConfig, &self.metadata);
        let class = context.class(spec.scrape_class.as_ref());
        let mut job = Section::default();
        job.put("job_name", format!("scrapeConfig/{namespace}/{name}"));
        spec.write_request(&mut job, context);
        spec.protocols.write(class.fallback_scrape_protocol.as_ref(), &mut job, context);
        job.put_some("scheme", spec.scheme.as_ref().map(|scheme| scheme.to_lowercase()));
        spec.client.write_settings(&mut job, scope);
        let has_other = spec.client.basic_auth.is_some() || spec.client.oauth2.is_some();
        class.write_authorization(spec.authorization.as_ref(), has_other, &mut job, scope);
        class.write_safe_tls(spec.tls.as_ref(), &mut job, scope);
        spec.limits.write(&mut job, context);
        spec.histograms.write(&mut job, context);
        write_body_size(spec.body_size_limit.as_ref(), &mut job, context);
        spec.discovery.write(&mut job, scope);

        let mut rules = vec![job_name()];
        rules.extend(relabelings::written(&class.relabelings, context));
        if let Some(name) = &spec.job_name {
            rules.push(rule(&[("target_label", &"job"), ("action", &"replace"), ("replacement", name)]));
        }
        // Without rules of its own, targets do not even get the enforced label.
        if !spec.relabelings.is_empty() {
            rules.extend(class.rules(&[], &spec.relabelings, &object, context));
        }
        sharding::append_to_own(&mut rules, context);
        job.put("relabel_configs", rules);
        let rules = class.rules(&class.metric_relabelings, &spec.metric_relabelings, &object, context);
        rules.write(&mut job, "metric_relabel_configs", scope);
        write_names(spec.name_validation_scheme.as_ref(), spec.name_escaping_scheme.as_ref(), &mut job, context);
        job.output()
    }
}

impl ScrapeConfigSpec {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let context = scope.context;
        // The operator requires for each object what the newest kind of service discovery requires.
        ensure(context.since([2, 40, 0]), "needs Prometheus 2.40.0")?;
        context.check_class_name(self.scrape_class.as_ref()).at("scrapeClass")?;
        relabelings::check(&self.relabelings, context).at("relabelings")?;
        relabelings::check(&self.metric_relabelings, context).at("metricRelabelings")?;
        check_timeout(&self.scrape_timeout, &self.scrape_interval, context)?;
        self.authorization.check(scope).at("authorization")?;
        self.client.check_settings(scope)?;
        self.tls.check(scope).at("tlsConfig")?;
        self.discovery.check(scope)
    }

    /// Adds what is requested, how often, and what happens to labels and timestamps.
    fn write_request(&self, job: &mut Section, context: &Context<'_>) {
        let given = |duration: &'_ Duration| Some(duration.clone()).filter(|duration| !duration.is_empty());
        if self.honor_timestamps.is_some() {
            write_honor_timestamps(self.honor_timestamps, job, context);
        }
        job.put_if(context.since([2, 48, 0]), "track_timestamps_staleness", self.track_timestamps_staleness);
        let is_overridden = context.prometheus.spec.override_honor_labels;
        job.put_some("honor_labels", self.honor_labels.map(|honor| honor && !is_overridden));
        job.put_some("metrics_path", self.metrics_path.as_ref());
        job.put_some("params", Some(&self.params).filter(|params| !params.is_empty()));
        job.put_if(context.since([2, 49, 0]), "enable_compression", self.enable_compression);
        job.put_if(context.since([2, 35, 0]), "enable_http2", self.enable_http2);
        job.put_some("scrape_interval", given(&self.scrape_interval));
        job.put_some("scrape_timeout", given(&self.scrape_timeout));
    }
}
