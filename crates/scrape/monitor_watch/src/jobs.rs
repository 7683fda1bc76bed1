//! From translated objects to scrape configurations.

use std::collections::HashMap;
use std::path::Path;

use config::scrape::ScrapeConfig;
use config::{Defaults, Mode, Problem, RealFiles};
use model::Labels;
use monitors::Translation;
use yaml::Output;

use crate::source::Rejected;

/// The name in [`Rejected::object`] of the jobs in the Secret that the Prometheus resource names.
pub(crate) const ADDITIONAL_JOBS: &str = "additionalScrapeConfigs";

/// The outcome of reading one job.
type Read = Result<Vec<ScrapeConfig>, config::Errors>;

/// Reads translated jobs. Those that are unchanged are not read again.
#[derive(Default)]
pub(crate) struct Jobs {
    defaults: Defaults,
    known: HashMap<String, Read>,
    next: HashMap<String, Read>,
    /// The object that describes each job, by the job's name.
    pub(crate) objects: HashMap<String, String>,
    pub(crate) configs: Vec<ScrapeConfig>,
    pub(crate) rejected: Vec<Rejected>,
}

impl Jobs {
    pub(crate) fn new(defaults: Defaults) -> Self {
        Self { defaults, ..Self::default() }
    }

    /// Begins the next translation.
    pub(crate) fn begin(&mut self) {
        self.known = std::mem::take(&mut self.next);
        self.objects.clear();
        self.configs.clear();
        self.rejected.clear();
    }

    /// Adds the jobs of a translation. Jobs whose name exists already are left out.
    pub(crate) fn add(&mut self, translation: Translation) {
        let invalid = translation.rejected.into_iter();
        self.rejected
            .extend(invalid.map(|rejected| Rejected::new(rejected.object.to_string(), rejected.invalid.to_string())));
        for job in translation.jobs {
            let object = job.object.map_or_else(|| ADDITIONAL_JOBS.to_owned(), |object| object.to_string());
            let name = name_of(&job.config).to_owned();
            let entries = [("global", translation.global.clone()), ("scrape_configs", Output::List(vec![job.config]))];
            let text = Output::Map(entries.map(|(key, value)| (key.into(), value)).into()).to_text();
            let read = self.known.remove(&text).unwrap_or_else(|| read(&text, &object, self.defaults));
            match &read {
                Ok(configs) => {
                    for config in configs {
                        if !self.objects.contains_key(&config.job_name) {
                            self.objects.insert(config.job_name.clone(), object.clone());
                            self.configs.push(config.clone());
                        }
                    }
                }
                Err(errors) => self.rejected.push(rejected(&object, &name, errors)),
            }
            self.next.insert(text, read);
        }
    }
}

/// The external labels of a translation.
pub(crate) fn external_labels(translation: &Translation) -> Labels {
    let text = Output::Map(vec![("global".into(), translation.global.clone())]).to_text();
    let loaded = config::parse(&text, Path::new("Prometheus"), Mode::Server, &RealFiles);
    loaded.map_or_else(|_| Labels::empty(), |loaded| loaded.config.global.external_labels())
}

fn read(text: &str, object: &str, defaults: Defaults) -> Read {
    let loaded = config::parse_with(text, Path::new(object), Mode::Server, defaults, &RealFiles)?;
    // The global settings are those of the Prometheus resource, and the same for all jobs.
    let about_job = loaded.notices.iter().filter(|notice| !notice.path.starts_with("global."));
    about_job.for_each(|notice| tracing::warn!("{notice}"));
    Ok(loaded.scrape_configs)
}

fn name_of(job: &Output) -> &str {
    let Output::Map(settings) = job else { return "" };
    match settings.iter().find(|(key, _)| key == "job_name") {
        Some((_, Output::Text(name) | Output::Plain(name))) => name,
        _ => "",
    }
}

/// Why a job is left out. An unsupported setting is named as the user wrote it, since nobody sees the generated document.
fn rejected(object: &str, job: &str, errors: &config::Errors) -> Rejected {
    if !errors.0.iter().all(|error| matches!(error.problem, Problem::Unsupported(_))) {
        return Rejected::new(object, errors.to_string());
    }
    let reasons = errors.mistakes().map(|(_, mistake)| {
        let path = mistake.path.trim_start_matches("scrape_configs[0].");
        match monitors::ScrapeConfig::discovery_field(path) {
            Some(field) if object != ADDITIONAL_JOBS => format!("spec.{field}: {}", mistake.message),
            _ => format!("job {job}: {path}: {}", mistake.message),
        }
    });
    Rejected::new(object, reasons.collect::<Vec<_>>().join("; "))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use monitors::{KnownReferences, Objects, Options, Prometheus, translate};
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_feature_flag_the_resource_and_an_object_each_add_the_extra_scrape_metrics() {
        let has_metrics = |by_flag: bool, by_resource: Option<bool>, by_object: Option<bool>| {
            let object = |spec: Value| json!({"metadata": {"namespace": "shop", "name": "a"}, "spec": spec});
            let resource = object(json!({"scrapeConfigSelector": {}, "extraScrapeMetrics": by_resource}));
            let config = monitors::ScrapeConfig::from_json(&object(json!({"extraScrapeMetrics": by_object}))).unwrap();
            let objects = Objects { scrape_configs: vec![Arc::new(config)], ..Objects::default() };
            let prometheus = Prometheus::from_json(&resource).unwrap();
            let mut jobs = Jobs::new(Defaults { extra_scrape_metrics: by_flag });
            jobs.add(translate(&prometheus, &objects, &KnownReferences::default(), &Options::default()).unwrap());
            jobs.configs[0].extra_scrape_metrics
        };
        assert!(has_metrics(true, None, None) && has_metrics(false, Some(true), None));
        assert!(has_metrics(false, None, Some(true)));
        assert!(!has_metrics(false, None, None) && !has_metrics(true, Some(true), Some(false)));
    }

    #[test]
    fn an_object_with_an_unsupported_discovery_is_skipped_alone() {
        let object = |name: &str, spec: Value| json!({"metadata": {"namespace": "shop", "name": name}, "spec": spec});
        let prometheus = Prometheus::from_json(&object("main", json!({"scrapeConfigSelector": {}}))).unwrap();
        let fixed = json!([{"targets": ["a:1"]}]);
        let configs = [
            object("eureka", json!({"eurekaSDConfigs": [{"server": "http://a"}], "staticConfigs": fixed})),
            object("fixed", json!({"eurekaSDConfigs": [], "staticConfigs": fixed})),
        ];
        let configs = configs.map(|config| Arc::new(monitors::ScrapeConfig::from_json(&config).unwrap()));
        let objects = Objects { scrape_configs: configs.into(), ..Objects::default() };
        let mut jobs = Jobs::default();
        jobs.add(translate(&prometheus, &objects, &KnownReferences::default(), &Options::default()).unwrap());

        assert_eq!(jobs.configs.iter().map(|job| &job.job_name).collect::<Vec<_>>(), ["scrapeConfig/shop/fixed"]);
        let [Rejected { object, reason }] = &jobs.rejected[..] else { panic!("{:?}", jobs.rejected) };
        assert_eq!(object, "ScrapeConfig shop/eureka");
        assert!(reason.starts_with("spec.eurekaSDConfigs: Ringwood does not support"), "{reason}");
    }
}
