//! From objects to scrape configurations.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use yaml::Output;

use crate::additional;
use crate::context::Context;
use crate::global::{global, or_default};
use crate::invalid::{At, Invalid, ensure};
use crate::metadata::ObjectId;
use crate::object::Object;
use crate::options::{Options, Selection};
use crate::output::{Section, Shown};
use crate::prometheus::Prometheus;
use crate::references::References;
use crate::selection::{Objects, select};

/// The configuration for the objects that a Prometheus resource selects.
#[derive(Clone, Debug, PartialEq)]
pub struct Translation {
    /// The section `global`.
    pub global: Output,
    /// The scrape configurations, in the order in which the operator writes them.
    pub jobs: Vec<Job>,
    /// The selected objects that are invalid. They have no jobs.
    pub rejected: Vec<Rejected>,
}

/// A scrape configuration.
#[derive(Clone, PartialEq)]
pub struct Job {
    /// The object that describes it; nothing for those in a Secret.
    pub object: Option<ObjectId>,
    /// The configuration, with its secrets.
    pub config: Output,
}

/// An object that is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejected {
    /// The object.
    pub object: ObjectId,
    /// What is wrong with it.
    pub invalid: Invalid,
}

/// Shows no secrets.
impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Job").field("object", &self.object).finish_non_exhaustive()
    }
}

impl Translation {
    /// The configuration as a YAML document, with its secrets.
    pub fn to_yaml(&self) -> String {
        self.document(&self.jobs)
    }

    fn document(&self, jobs: &[Job]) -> String {
        let jobs: Vec<_> = jobs.iter().map(|job| &job.config).collect();
        let mut document = Section::default();
        document.put("global", &self.global);
        document.put("scrape_configs", jobs);
        document.output().to_text()
    }

    /// Rejects objects for which `check` fails, each as a whole. It gets a YAML document for each job, with the global section.
    ///
    /// The operator accepts some objects with which Prometheus refuses its configuration, for instance those with two kinds of
    /// credentials. A caller that can check a configuration finds them here, so that they affect no other object.
    ///
    /// # Errors
    /// If the check fails for the global section, or for a job of no object: then the Prometheus resource is invalid.
    pub fn reject<E: ToString>(&mut self, check: impl Fn(&str) -> Result<(), E>) -> Result<(), Invalid> {
        let check = |jobs| check(&self.document(jobs)).map_err(|error| Invalid::new(error.to_string()));
        check(&[]).at("spec")?;
        let mut rejected: Vec<Rejected> = Vec::new();
        for job in &self.jobs {
            match &job.object {
                None => check(std::slice::from_ref(job)).at("additionalScrapeConfigs").at("spec")?,
                // The jobs of an object follow each other.
                Some(object) if rejected.last().is_some_and(|last| last.object == *object) => {}
                Some(object) => {
                    let failed = check(std::slice::from_ref(job)).err();
                    rejected.extend(failed.map(|invalid| Rejected { object: object.clone(), invalid }));
                }
            }
        }
        let objects: BTreeSet<_> = rejected.iter().map(|rejected| &rejected.object).collect();
        self.jobs.retain(|job| job.object.as_ref().is_none_or(|object| !objects.contains(object)));
        self.rejected.extend(rejected);
        Ok(())
    }
}

/// Translates the objects that a Prometheus resource selects. If it selects no kind of objects at all, there are no jobs.
///
/// # Errors
/// If the Prometheus resource itself is invalid, or what it refers to is missing. Invalid objects are skipped alone.
pub fn translate(
    prometheus: &Prometheus,
    objects: &Objects,
    references: &dyn References,
    options: &Options,
) -> Result<Translation, Invalid> {
    let context = Context::new(prometheus, references, options)?;
    let takes_all = options.selection == Selection::All;
    if !takes_all {
        check_resource(&context).at("spec")?;
    }
    let mut translation = Translation { global: global(&context), jobs: Vec::new(), rejected: Vec::new() };
    if !takes_all && !prometheus.is_managed() {
        return Ok(translation);
    }
    let additional = additional::jobs(&context)?.into_iter().map(|config| Job { object: None, config });
    if prometheus.is_agent() {
        translation.add(&objects.pod_monitors, objects, &context);
        translation.jobs.extend(additional);
        if !context.is_for_each_node() {
            translation.add(&objects.service_monitors, objects, &context);
            translation.add(&objects.probes, objects, &context);
            translation.add(&objects.scrape_configs, objects, &context);
        }
    } else {
        translation.add(&objects.service_monitors, objects, &context);
        translation.add(&objects.pod_monitors, objects, &context);
        translation.add(&objects.probes, objects, &context);
        translation.add(&objects.scrape_configs, objects, &context);
        translation.jobs.extend(additional);
    }
    Ok(translation)
}

impl Translation {
    /// Adds the jobs of the selected objects of a kind.
    fn add<T: Object>(&mut self, all: &[Arc<T>], objects: &Objects, context: &Context<'_>) {
        for object in select(all, &objects.namespaces, context) {
            let id = ObjectId::new(T::KIND, object.metadata());
            let checked = match context.options.selection {
                Selection::Selected => object.check(context),
                Selection::All => Ok(()),
            };
            match checked {
                Ok(()) => {
                    let jobs = object.jobs(context).into_iter();
                    self.jobs.extend(jobs.map(|config| Job { object: Some(id.clone()), config }));
                }
                Err(invalid) => self.rejected.push(Rejected { object: id, invalid }),
            }
        }
    }
}

/// Checks what holds for all objects.
fn check_resource(context: &Context<'_>) -> Result<(), Invalid> {
    let spec = &context.prometheus.spec;
    let metadata = &context.prometheus.metadata;
    context.prometheus.check_selectors()?;
    let interval = or_default(&spec.scrape_interval);
    let reason = format!("{} is longer than the interval of {}", spec.scrape_timeout.0, interval.0);
    ensure(spec.scrape_timeout.ms() <= interval.ms(), &reason).at("scrapeTimeout")?;
    context.check_classes().at("scrapeClasses")?;
    let server = spec.api_server.as_ref();
    server.map_or(Ok(()), |server| server.check(context.scope(&metadata.namespace))).at("apiserverConfig")
}
