//! From translated objects to scrape configurations.

use std::collections::HashMap;
use std::path::Path;

use config::scrape::ScrapeConfig;
use config::{Mode, RealFiles};
use model::Labels;
use monitors::Translation;
use yaml::Output;

use crate::source::Rejected;

/// The outcome of reading one job.
type Read = Result<Vec<ScrapeConfig>, config::Errors>;

/// Reads translated jobs. Those that are unchanged are not read again.
#[derive(Default)]
pub(crate) struct Jobs {
    known: HashMap<String, Read>,
    next: HashMap<String, Read>,
    /// The object that describes each job, by the job's name.
    pub(crate) objects: HashMap<String, String>,
    pub(crate) configs: Vec<ScrapeConfig>,
    pub(crate) rejected: Vec<Rejected>,
}

impl Jobs {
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
            let object = job.object.map_or_else(|| "additionalScrapeConfigs".to_owned(), |object| object.to_string());
            let entries = [("global", translation.global.clone()), ("scrape_configs", Output::List(vec![job.config]))];
            let text = Output::Map(entries.map(|(key, value)| (key.into(), value)).into()).to_text();
            let read = self.known.remove(&text).unwrap_or_else(|| read(&text, &object));
            match &read {
                Ok(configs) => {
                    for config in configs {
                        if !self.objects.contains_key(&config.job_name) {
                            self.objects.insert(config.job_name.clone(), object.clone());
                            self.configs.push(config.clone());
                        }
                    }
                }
                Err(errors) => self.rejected.push(Rejected::new(object, errors.to_string())),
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

fn read(text: &str, object: &str) -> Read {
    let loaded = config::parse(text, Path::new(object), Mode::Server, &RealFiles)?;
    // The global settings are those of the Prometheus resource, and the same for all jobs.
    let about_job = loaded.notices.iter().filter(|notice| !notice.path.starts_with("global."));
    about_job.for_each(|notice| tracing::warn!("{notice}"));
    Ok(loaded.scrape_configs)
}
