//! Loading a configuration from files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use go_compat::quote;
use yaml::{At, Mistakes, Node, Reader, SyntaxError, Value};

use crate::config::{Config, ScrapeConfigFile, complete_scrape_configs};
use crate::environment;
use crate::errors::{Error, Errors, Problem};
use crate::http::HttpSettings;
use crate::notice::{Notice, ignored_settings};
use crate::scrape::ScrapeConfig;
use crate::unsupported::refuse_unsupported;
use crate::web::WebConfig;

/// The file system and environment that configurations use, replaceable in tests and tools.
pub trait Files {
    /// The bytes of a file.
    ///
    /// # Errors
    /// If it cannot be read.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;

    /// The files that a pattern with a star in its last part names, in order.
    ///
    /// # Errors
    /// If an existing folder cannot be listed.
    fn matching(&self, pattern: &Path) -> io::Result<Vec<PathBuf>>;

    /// The value of an environment variable.
    fn variable(&self, name: &str) -> Option<String>;
}

/// The mode that the configuration is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// All settings are allowed.
    #[default]
    Server,
    /// Only settings of an agent, which neither evaluates rules nor answers queries.
    Agent,
}

/// The defaults that feature flags change.
#[derive(Clone, Copy, Debug, Default)]
pub struct Defaults {
    /// That of `global.extra_scrape_metrics`.
    pub extra_scrape_metrics: bool,
}

/// A complete and valid configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Loaded {
    /// The configuration.
    pub config: Config,
    /// All scrape configurations, including those of `scrape_config_files`.
    pub scrape_configs: Vec<ScrapeConfig>,
    /// Notices for users.
    pub notices: Vec<Notice>,
}

/// Reads the configuration in the file `path`.
///
/// # Errors
/// All mistakes in it and in the files it includes.
pub fn load(path: &Path, mode: Mode, files: &dyn Files) -> Result<Loaded, Errors> {
    load_with(path, mode, Defaults::default(), files)
}

/// Like [`load`], with other defaults.
///
/// # Errors
/// All mistakes in it and in the files it includes.
pub fn load_with(path: &Path, mode: Mode, defaults: Defaults, files: &dyn Files) -> Result<Loaded, Errors> {
    let text = read_text(path, files).map_err(|error| Errors(vec![error]))?;
    parse_with(&text, path, mode, defaults, files)
}

/// Reads a configuration from a string, as if it were the content of the file `path`: relative paths in it are relative to that
/// file's folder.
///
/// # Errors
/// All mistakes in it and in the files it includes.
pub fn parse(text: &str, path: &Path, mode: Mode, files: &dyn Files) -> Result<Loaded, Errors> {
    parse_with(text, path, mode, Defaults::default(), files)
}

/// Like [`parse`], with other defaults.
///
/// # Errors
/// All mistakes in it and in the files it includes.
pub fn parse_with(
    text: &str,
    path: &Path,
    mode: Mode,
    defaults: Defaults,
    files: &dyn Files,
) -> Result<Loaded, Errors> {
    let fail = |problem| Errors(vec![Error { file: path.to_owned(), problem }]);
    let root = document(text).map_err(|error| fail(Mistakes::from(error).into()))?;
    let variable = |name: &str| files.variable(name);
    let mut environment = environment::Reader::new(&variable);
    let config = read_config(&root, path, defaults, &mut environment).map_err(|mistakes| fail(mistakes.into()))?;
    let forbidden = forbidden_keys(&config, mode);
    if !forbidden.is_empty() {
        let problem = |key| Problem::Conflict(format!("field {key} is not allowed in agent mode"));
        let error = |key| Error { file: path.to_owned(), problem: problem(key) };
        return Err(Errors(forbidden.into_iter().map(error).collect()));
    }
    let mut notices = ignored_settings(path, &root);
    notices.extend(environment.missing().map(|name| Notice {
        file: path.to_owned(),
        line: root.get("global").and_then(|global| global.get("external_labels")).map_or(0, |node| node.line),
        path: "global.external_labels".to_owned(),
        message: format!("the environment has no variable {name}"),
    }));
    let included = include_scrape_configs(&config, files, &mut notices);
    if let Err(own) = check_supported(path, &root) {
        let of_included = included.err().into_iter().flat_map(|errors| errors.0);
        return Err(Errors([own].into_iter().chain(of_included).collect()));
    }
    Ok(Loaded { config, scrape_configs: included?, notices })
}

/// Reads the settings of an HTTP client that are a file of their own, as `promtool --http.config.file` takes.
///
/// # Errors
/// All mistakes in it.
pub fn load_http(path: &Path, files: &dyn Files) -> Result<HttpSettings, Errors> {
    load_alone(path, files, HttpSettings::validate)
}

/// Reads the web configuration: the settings of Ringwood's own HTTP server.
///
/// # Errors
/// All mistakes in it.
pub fn load_web(path: &Path, files: &dyn Files) -> Result<WebConfig, Errors> {
    load_alone(path, files, |_, _| {})
}

/// Reads a standalone file and runs `check` in addition to its own checks.
fn load_alone<T: Value + Default>(
    path: &Path,
    files: &dyn Files,
    check: impl FnOnce(&mut T, &mut At<'_>),
) -> Result<T, Errors> {
    let text = read_text(path, files).map_err(|error| Errors(vec![error]))?;
    let fail = |mistakes: Mistakes| Errors(vec![Error { file: path.to_owned(), problem: mistakes.into() }]);
    let root = document(&text).map_err(|error| fail(error.into()))?;
    let mut reader = Reader::new(folder(path));
    let mut value = T::default();
    reader.read(&root, &mut value);
    check(&mut value, &mut At::new(&mut reader, &root));
    let value = reader.finish(value).map_err(fail)?;
    check_supported(path, &root).map_err(|error| Errors(vec![error]))?;
    Ok(value)
}

/// Checks that the valid document of the file `path` has no setting that Ringwood refuses.
fn check_supported(path: &Path, root: &Node) -> Result<(), Error> {
    refuse_unsupported(root)
        .map_err(|settings| Error { file: path.to_owned(), problem: Problem::Unsupported(settings) })
}

/// The root of a document. One without anything in it is an empty mapping.
fn document(text: &str) -> Result<Arc<Node>, SyntaxError> {
    let root = yaml::parse(text)?.filter(|root| !root.is_null());
    Ok(root.unwrap_or_else(|| {
        let content = yaml::Content::Mapping(Vec::new());
        Arc::new(Node { line: 1, column: 1, tag: None, content })
    }))
}

fn read_config(
    root: &Node,
    path: &Path,
    defaults: Defaults,
    environment: &mut environment::Reader<'_>,
) -> Result<Config, Mistakes> {
    let mut reader = Reader::new(folder(path));
    let mut config = Config::default();
    reader.read(root, &mut config);
    config.complete(defaults.extra_scrape_metrics, environment, &mut At::new(&mut reader, root));
    reader.finish(config)
}

/// The keys that are present but not allowed.
fn forbidden_keys(config: &Config, mode: Mode) -> Vec<&'static str> {
    if mode == Mode::Server {
        return Vec::new();
    }
    let alerting = &config.alerting;
    let keys = [
        ("alerting", !alerting.alertmanagers.is_empty() || !alerting.alert_relabel_configs.is_empty()),
        ("rule_files", !config.rule_files.is_empty()),
        ("remote_read", !config.remote_read.is_empty()),
    ];
    keys.into_iter().filter(|(_, is_there)| *is_there).map(|(key, _)| key).collect()
}

/// All scrape configurations: those of `config` and those of the files it names.
fn include_scrape_configs(
    config: &Config,
    files: &dyn Files,
    notices: &mut Vec<Notice>,
) -> Result<Vec<ScrapeConfig>, Errors> {
    let mut all = config.scrape_configs.clone();
    let main_file = || "main config file".to_owned();
    let mut jobs: BTreeMap<String, String> = all.iter().map(|config| (config.job_name.clone(), main_file())).collect();
    let mut errors = Vec::new();
    for pattern in &config.scrape_config_files {
        let pattern = Path::new(pattern.as_str());
        let paths = match files.matching(pattern) {
            Ok(paths) => paths,
            Err(error) => {
                let problem = format!("error retrieving scrape config files for {}: {error}", quoted(pattern));
                errors.push(Error { file: pattern.to_owned(), problem: Problem::Unreadable(problem) });
                continue;
            }
        };
        for path in paths {
            let included = match include(&path, config, files, notices) {
                Ok(included) => included,
                Err(error) => {
                    errors.push(error);
                    continue;
                }
            };
            for scrape_config in included {
                match jobs.insert(scrape_config.job_name.clone(), quoted(&path)) {
                    Some(first) => errors.push(repeated(&path, &scrape_config.job_name, &first)),
                    None => all.push(scrape_config),
                }
            }
        }
    }
    if errors.is_empty() { Ok(all) } else { Err(Errors(errors)) }
}

fn repeated(path: &Path, job: &str, first: &str) -> Error {
    let file = quoted(path);
    let message = format!("{file}: found multiple scrape configs with job name {}, first found in {first}", quote(job));
    Error { file: path.to_owned(), problem: Problem::Conflict(message) }
}

/// The scrape configurations of one file.
fn include(
    path: &Path,
    config: &Config,
    files: &dyn Files,
    notices: &mut Vec<Notice>,
) -> Result<Vec<ScrapeConfig>, Error> {
    let text = read_text(path, files)?;
    let fail = |problem: Mistakes| Error { file: path.to_owned(), problem: problem.into() };
    let root = document(&text).map_err(|error| fail(error.into()))?;
    let mut reader = Reader::new(folder(path));
    let mut file = ScrapeConfigFile::default();
    reader.read(&root, &mut file);
    complete_scrape_configs(&mut file.scrape_configs, &config.global, &mut At::new(&mut reader, &root));
    let scrape_configs = reader.finish(file.scrape_configs).map_err(fail)?;
    check_supported(path, &root)?;
    notices.extend(ignored_settings(path, &root));
    Ok(scrape_configs)
}

fn read_text(path: &Path, files: &dyn Files) -> Result<String, Error> {
    let fail = |problem| Error { file: path.to_owned(), problem };
    let bytes =
        files.read(path).map_err(|error| fail(Problem::Unreadable(format!("open {}: {error}", path.display()))))?;
    let text = yaml::decode(&bytes).map_err(|error| fail(Mistakes::from(error).into()))?;
    Ok(text.into_owned())
}

fn folder(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new(""))
}

fn quoted(path: &Path) -> String {
    quote(&path.to_string_lossy())
}
