//! The chart, rendered with some values.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use testkit::skip;
use yaml::{Content, Node};

/// `helm template` does not print the notes, so a copy of the chart has them as an object. It is a hook, whose kind Helm does not look up.
const NOTES: &str = r#"{kind: Notes, metadata: {annotations: {helm.sh/hook: test}}, text: {{ include (print .Template.BasePath "/NOTES.txt") . | quote }}}"#;
/// The arguments with which Helm renders an upgrade.
pub(crate) const UPGRADE: &[&str] = &["--is-upgrade"];

pub(crate) fn chart() -> PathBuf {
    testkit::workspace_root().join("deploy/helm/ringwood")
}

/// The release `r`, unless the argument `--name-template` gives it another name.
pub(crate) struct Release {
    /// All objects as Helm prints them.
    pub(crate) manifest: String,
    pub(crate) objects: Vec<Value>,
    pub(crate) notes: String,
}

impl Release {
    /// Installs these values, which are YAML. `None` if there is no Helm.
    pub(crate) fn new(values: &str) -> Option<Self> {
        Self::with(values, &[])
    }

    /// The same with further arguments for Helm.
    pub(crate) fn with(values: &str, arguments: &[&str]) -> Option<Self> {
        Some(
            Self::render(values, arguments, "0.1.0")?.unwrap_or_else(|error| panic!("{arguments:?} {values}: {error}")),
        )
    }

    /// Renders a copy of the chart that has this version. The error is Helm's message.
    pub(crate) fn render(values: &str, arguments: &[&str], version: &str) -> Option<Result<Self, String>> {
        let Some(helm) = testkit::tool("helm") else {
            skip("the Helm chart", "target/tools/helm is missing: make tools");
            return None;
        };
        let folder = tempfile::tempdir().unwrap();
        let copy = folder.path().join("chart");
        let file = folder.path().join("values.yaml");
        copy_as_flux(&chart(), &copy);
        let description = fs::read_to_string(copy.join("Chart.yaml")).unwrap();
        let description =
            description.lines().filter(|line| !line.starts_with("version:")).collect::<Vec<_>>().join("\n");
        fs::write(copy.join("Chart.yaml"), format!("{description}\nversion: {version}\n")).unwrap();
        fs::write(copy.join("templates/notes.yaml"), NOTES).unwrap();
        fs::write(&file, values).unwrap();
        let mut command = Command::new(helm);
        command.env("KUBECACHEDIR", folder.path().join("cache"));
        command.args(["template", "--name-template=r"]).arg(copy).arg("--values").arg(file);
        let output = command.args(arguments).output().unwrap();
        if !output.status.success() {
            return Some(Err(String::from_utf8(output.stderr).unwrap()));
        }
        let text = String::from_utf8(output.stdout).unwrap();
        let (notes, others): (Vec<_>, Vec<_>) = text.split("\n---\n").partition(|text| text.contains("{kind: Notes"));
        Some(Ok(Self {
            manifest: others.join("\n---\n"),
            objects: others.into_iter().map(parse).filter(|object| !object.is_null()).collect(),
            notes: parse(notes[0])["text"].as_str().unwrap().to_owned(),
        }))
    }

    /// The object whose name is that of the release with this ending.
    pub(crate) fn find(&self, kind: &str, ending: &str) -> Option<&Value> {
        let name = format!("r-ringwood{ending}");
        self.objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name)
    }

    #[track_caller]
    pub(crate) fn object(&self, kind: &str, ending: &str) -> &Value {
        self.find(kind, ending).unwrap_or_else(|| panic!("there is no {kind} r-ringwood{ending}"))
    }

    /// The spec of the pods of a workload.
    #[track_caller]
    pub(crate) fn pod(&self, ending: &str) -> &Value {
        let workload =
            ["StatefulSet", "Deployment", "DaemonSet", "Job"].iter().find_map(|kind| self.find(kind, ending));
        &workload.unwrap_or_else(|| panic!("there is no workload r-ringwood{ending}"))["spec"]["template"]["spec"]
    }

    /// The first container of these pods.
    #[track_caller]
    pub(crate) fn container(&self, ending: &str) -> &Value {
        &self.pod(ending)["containers"][0]
    }

    /// A variable of that container, or null.
    pub(crate) fn variable(&self, ending: &str, name: &str) -> &Value {
        items(&self.container(ending)["env"])
            .find(|variable| variable["name"] == name)
            .map_or(&Value::Null, |found| &found["value"])
    }

    /// The volume that this container has at a path.
    #[track_caller]
    pub(crate) fn volume_at(&self, ending: &str, path: &str) -> &Value {
        let mount = with(&self.container(ending)["volumeMounts"], "mountPath", path);
        with(&self.pod(ending)["volumes"], "name", mount["name"].as_str().unwrap())
    }

    /// A file of the configuration of scrapers and queriers.
    pub(crate) fn file(&self, name: &str) -> String {
        match self.find("ConfigMap", "-config") {
            Some(map) => map["data"][name].as_str().unwrap().to_owned(),
            None => {
                let encoded = self.object("Secret", "-config")["data"][name].as_str().unwrap();
                String::from_utf8(BASE64_STANDARD.decode(encoded).unwrap()).unwrap()
            }
        }
    }

    /// A file of the Secret of a component.
    pub(crate) fn secret_file(&self, ending: &str, name: &str) -> &str {
        self.object("Secret", ending)["stringData"][name].as_str().unwrap()
    }
}

/// Flux leaves out symbolic links.
fn copy_as_flux(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let kind = entry.file_type().unwrap();
        let target = to.join(entry.file_name());
        if kind.is_dir() {
            copy_as_flux(&entry.path(), &target);
        } else if kind.is_file() {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// The items of a list; none of anything else.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The item of a list that has this value in a field.
#[track_caller]
pub(crate) fn with<'a>(list: &'a Value, field: &str, value: &str) -> &'a Value {
    items(list).find(|item| item[field] == value).unwrap_or_else(|| panic!("no {field} is {value} in {list}"))
}

/// Reads YAML.
pub(crate) fn parse(text: &str) -> Value {
    yaml::parse(text).unwrap_or_else(|error| panic!("{error}:\n{text}")).map_or(Value::Null, |node| to_json(&node))
}

pub(crate) fn to_json(node: &Node) -> Value {
    match &node.content {
        Content::Scalar { .. } if node.is_null() => Value::Null,
        Content::Scalar { text, is_plain: true } => serde_json::from_str(text).unwrap_or_else(|_| Value::from(&**text)),
        Content::Scalar { text, .. } => Value::from(&**text),
        Content::Sequence(_) => node.items().map(to_json).collect(),
        Content::Mapping(_) => node.entries().map(|(key, value)| (key.text().unwrap(), to_json(value))).collect(),
    }
}
