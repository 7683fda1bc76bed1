//! Scrape classes, which fill what an object leaves open.

use yaml::Output;

use crate::context::{Context, Scope};
use crate::credentials::{Authorization, FileAuthorization};
use crate::enforcement::enforce;
use crate::invalid::{At, Invalid, ensure};
use crate::metadata::ObjectId;
use crate::output::Section;
use crate::prometheus::{AttachMetadata, ScrapeClass};
use crate::relabelings::{self, Relabeling};
use crate::setting::Setting;
use crate::tls::{FileTls, Tls};

impl Context<'_> {
    /// Checks all classes: a wrong one invalidates the whole resource.
    pub(crate) fn check_classes(&self) -> Result<(), Invalid> {
        let classes = &self.prometheus.spec.scrape_classes;
        let scope = self.scope(&self.prometheus.metadata.namespace);
        for (index, class) in classes.iter().enumerate() {
            class.check(scope).at_item(index)?;
        }
        let defaults = classes.iter().filter(|class| class.default).count();
        ensure(defaults <= 1, "only one class may be the default")
    }

    /// Checks that the class with this name exists, if an object names one.
    pub(crate) fn check_class_name(&self, name: Option<&String>) -> Result<(), Invalid> {
        let is_known = |name: &String| self.prometheus.spec.scrape_classes.iter().any(|class| class.name == *name);
        match name.filter(|name| !name.is_empty() && !is_known(name)) {
            Some(name) => Err(Invalid::new(format!("the Prometheus resource has no scrape class {name:?}"))),
            None => Ok(()),
        }
    }

    /// The class of an object: the one that it names, or the default one, or an empty one.
    pub(crate) fn class(&self, name: Option<&String>) -> ScrapeClass {
        let classes = &self.prometheus.spec.scrape_classes;
        // Of several with one name, the last one counts.
        let named = classes.iter().rev().find(|class| Some(&class.name) == name);
        named.or_else(|| classes.iter().find(|class| class.default)).cloned().unwrap_or_default()
    }
}

impl ScrapeClass {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        relabelings::check(&self.relabelings, scope.context).at("relabelings")?;
        relabelings::check(&self.metric_relabelings, scope.context).at("metricRelabelings")?;
        self.tls.check(scope).at("tlsConfig")?;
        self.authorization.as_ref().map_or(Ok(()), FileAuthorization::check_form).at("authorization")
    }

    /// Adds the TLS settings of an object. The class has only files for one that has settings of its own.
    pub(crate) fn write_tls(&self, own: Option<&FileTls>, section: &mut Section, scope: Scope<'_>) {
        match (own, &self.tls) {
            (Some(own), Some(class)) => {
                let mut merged = own.clone();
                merged.inherit_files(class);
                merged.write(section, "tls_config", scope);
            }
            (Some(own), None) => own.write(section, "tls_config", scope),
            (None, class) => class.write(section, "tls_config", scope.of_prometheus()),
        }
    }

    /// As [`ScrapeClass::write_tls`], for settings without files. Empty ones are none.
    pub(crate) fn write_safe_tls(&self, own: Option<&Tls>, section: &mut Section, scope: Scope<'_>) {
        let own = own.filter(|tls| **tls != Tls::default()).cloned().map(FileTls::from);
        self.write_tls(own.as_ref(), section, scope);
    }

    /// Adds the header `Authorization` of an object. `has_other` says whether it authenticates in another way.
    pub(crate) fn write_authorization(
        &self,
        own: Option<&Authorization>,
        has_other: bool,
        section: &mut Section,
        scope: Scope<'_>,
    ) {
        let own = own.filter(|own| **own != Authorization::default());
        let class_scope = scope.of_prometheus();
        match (own, &self.authorization) {
            // The operator writes both, with which Prometheus does not start.
            (None, _) if has_other && !scope.context.is_for_operator() => {}
            (None, class) => class.write(section, "authorization", class_scope),
            (Some(own), Some(class)) if own.credentials.is_none() => {
                let mut merged = class.clone();
                merged.authorization = own.clone();
                merged.authorization.credentials.clone_from(&class.authorization.credentials);
                merged.write(section, "authorization", class_scope);
            }
            (Some(own), _) => own.write(section, "authorization", scope),
        }
    }

    /// Rules of this class, followed by those of an object and by the one that enforces its namespace.
    pub(crate) fn rules(
        &self,
        class: &[Relabeling],
        own: &[Relabeling],
        object: &ObjectId,
        context: &Context<'_>,
    ) -> Vec<Output> {
        let mut rules = relabelings::written(class, context);
        rules.extend(enforce(own, object, context));
        rules
    }

    /// The metadata to attach to targets.
    pub(crate) fn attach_metadata<'a>(&'a self, own: Option<&'a AttachMetadata>) -> Option<&'a AttachMetadata> {
        own.or(self.attach_metadata.as_ref())
    }
}
