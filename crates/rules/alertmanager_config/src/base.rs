//! The configuration to which objects are added.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::{fs, io};

use kubernetes::ObjectKey;
use serde_json::Value;
use yaml::{Content, Node};

use crate::convert::Converter;
use crate::invalid::{Invalid, Mistake};
use crate::part::Part;
use crate::references::References;
use crate::schema::{GLOBAL, SPEC};
use crate::settings::{Root, Settings};

const FILE: &str = "alertmanager.yaml";

/// A configuration of Alertmanager, with the files to which its relative paths refer.
#[derive(Clone, PartialEq)]
pub struct Base {
    top: Mapping,
    route: Mapping,
    files: BTreeMap<OsString, Vec<u8>>,
}

/// Why a configuration can't be read or written.
#[derive(Debug, thiserror::Error)]
pub enum BaseError {
    /// This file or folder can't be used.
    #[error("access {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
    /// The file is not YAML.
    #[error("parse alertmanager.yaml")]
    Syntax(#[from] yaml::SyntaxError),
    /// Objects have no place for their routes.
    #[error("alertmanager.yaml is missing, or has no route")]
    NoRoute,
}

impl Base {
    /// Reads `alertmanager.yaml` and the files beside it.
    ///
    /// # Errors
    /// If that fails, or if the file has no route.
    pub fn read(folder: &Path) -> Result<Self, BaseError> {
        let mut files = read_files(folder).map_err(|error| BaseError::Io(folder.to_owned(), error))?;
        let text = files.remove(OsStr::new(FILE)).ok_or(BaseError::NoRoute)?;
        let top = yaml::parse(&String::from_utf8_lossy(&text))?.ok_or(BaseError::NoRoute)?;
        let route = top.get("route").ok_or(BaseError::NoRoute)?;
        Ok(Self { top: Mapping::of_yaml(&top), route: Mapping::of_yaml(route), files })
    }

    /// Translates the object of `alertmanagerConfiguration`, which gets all alerts.
    ///
    /// # Errors
    /// As for [`Part::new`], and if it has no route.
    pub fn of_object(root: &Root, spec: &Value, settings: &Settings, references: &References) -> Result<Self, Invalid> {
        let converter = Converter { key: &ObjectKey::new(&settings.namespace, &root.name), settings, references };
        let mut top = Value::from(converter.object(&SPEC, spec, "spec")?);
        top["global"] =
            converter.object(&GLOBAL, &root.global.clone().into(), "alertmanagerConfiguration.global")?.into();
        let mut files = BTreeMap::<OsString, _>::new();
        for (index, template) in root.templates.iter().enumerate() {
            let text =
                converter.secret_or_config_map(template, &format!("alertmanagerConfiguration.templates[{index}]"))?;
            files.insert(format!("template-{index:04}").into(), text.into());
        }
        top["templates"] = files.keys().map(|name| name.to_string_lossy()).collect();
        let route = top.get("route").ok_or_else(|| Mistake::Expected("an object").at("spec.route"))?;
        Ok(Self { top: Mapping::of_json(&top), route: Mapping::of_json(route), files })
    }

    /// The text of the configuration with these parts.
    pub fn text(&self, parts: &[&Part]) -> String {
        let mut route = self.route.clone();
        let routes = parts.iter().filter_map(|part| part.0.get("route"));
        route.lists.entry("routes".to_owned()).or_default().splice(..0, routes.map(Value::to_string));
        let mut top = self.top.clone();
        top.others.insert("route".to_owned(), route.text());
        for name in ["receivers", "inhibit_rules", "mute_time_intervals"] {
            let items = parts.iter().filter_map(|part| part.0[name].as_array()).flatten();
            top.lists.entry(name.to_owned()).or_default().extend(items.map(Value::to_string));
        }
        top.text()
    }

    /// Replaces the files of a folder with the configuration. Each file appears at once.
    ///
    /// # Errors
    /// If the folder can't be written.
    pub fn write(&self, parts: &[&Part], folder: &Path) -> Result<(), BaseError> {
        let mut files = self.files.clone();
        files.insert(FILE.into(), self.text(parts).into_bytes());
        write_files(&files, folder).map_err(|error| BaseError::Io(folder.to_owned(), error))
    }
}

fn read_files(folder: &Path) -> io::Result<BTreeMap<OsString, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        // The files of a mounted Secret are links into a subfolder.
        if fs::metadata(entry.path())?.is_file() {
            files.insert(entry.file_name(), fs::read(entry.path())?);
        }
    }
    Ok(files)
}

fn write_files(files: &BTreeMap<OsString, Vec<u8>>, folder: &Path) -> io::Result<()> {
    // No key of a Secret begins with two dots.
    let aside = folder.join("..new");
    for (name, content) in files {
        fs::write(&aside, content)?;
        fs::rename(&aside, folder.join(name))?;
    }
    for name in read_files(folder)?.keys().filter(|name| !files.contains_key(*name)) {
        fs::remove_file(folder.join(name))?;
    }
    Ok(())
}

/// A mapping whose values are YAML in flow style. JSON can't hold them: whether `no` or `007` is a text depends on its field.
#[derive(Clone, Default, PartialEq)]
struct Mapping {
    lists: BTreeMap<String, Vec<String>>,
    others: BTreeMap<String, String>,
}

impl Mapping {
    fn of_yaml(node: &Node) -> Self {
        let mut mapping = Self::default();
        for (key, value) in resolved(node).filter(|(_, value)| !value.is_null()) {
            if let Content::Sequence(_) = value.content {
                mapping.lists.insert(key.to_owned(), value.items().map(flow).collect());
            } else {
                mapping.others.insert(key.to_owned(), flow(value));
            }
        }
        mapping
    }

    fn of_json(object: &Value) -> Self {
        let mut mapping = Self::default();
        for (key, value) in object.as_object().into_iter().flatten() {
            if let Value::Array(items) = value {
                mapping.lists.insert(key.clone(), items.iter().map(Value::to_string).collect());
            } else {
                mapping.others.insert(key.clone(), value.to_string());
            }
        }
        mapping
    }

    fn text(&self) -> String {
        let others = self.others.iter().map(|(key, text)| (key.as_str(), text.clone()));
        let lists = self.lists.iter().map(|(key, items)| (key.as_str(), format!("[{}]", items.join(", "))));
        flow_mapping(others.chain(lists))
    }
}

/// The entries of a mapping, with those that it merges.
fn resolved(node: &Node) -> impl Iterator<Item = (&str, &Node)> {
    node.keys().into_iter().filter_map(|key| Some((key, node.get(key)?)))
}

fn flow(node: &Node) -> String {
    let is_word = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "+-._".contains(c));
    match &node.content {
        Content::Scalar { .. } if node.is_null() => "null".to_owned(),
        Content::Scalar { text, is_plain: true } if is_word(text) => text.to_string(),
        Content::Scalar { text, .. } => Value::from(&**text).to_string(),
        Content::Sequence(_) => format!("[{}]", node.items().map(flow).collect::<Vec<_>>().join(", ")),
        Content::Mapping(_) => flow_mapping(resolved(node).map(|(key, value)| (key, flow(value)))),
    }
}

fn flow_mapping<'a>(entries: impl Iterator<Item = (&'a str, String)>) -> String {
    let entries: Vec<_> = entries.map(|(key, text)| format!("{}: {text}", Value::from(key))).collect();
    format!("{{{}}}", entries.join(", "))
}
