//! Objects in files, in the form that `kubectl apply` takes.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use yaml::{Library, Output};

use crate::error::ReadError;

/// The objects of a file.
///
/// # Errors
/// If it cannot be read; the message names it.
pub(crate) fn read(path: &Path) -> Result<Vec<Value>, ReadError> {
    let fail = |error| ReadError::Syntax(path.to_owned(), error);
    let bytes = fs::read(path).map_err(|error| ReadError::File(path.to_owned(), error))?;
    let text = yaml::decode(&bytes).map_err(fail)?;
    let mut objects = Vec::new();
    for document in documents(&text) {
        let Some(root) = yaml::parse(&document).map_err(fail)?.filter(|root| !root.is_null()) else {
            continue;
        };
        let object = json(&Output::from_node(&Library::Kubernetes.resolve(&root)));
        match &object["items"] {
            Value::Array(items) => objects.extend(items.iter().cloned()),
            _ => objects.push(object),
        }
    }
    Ok(objects)
}

/// The objects of all YAML and JSON files in a folder, in the order of their names.
///
/// # Errors
/// If the folder or one of the files cannot be read.
pub(crate) fn read_folder(folder: &Path) -> Result<Vec<Value>, ReadError> {
    let fail = |error| ReadError::File(folder.to_owned(), error);
    let entries = fs::read_dir(folder).map_err(fail)?.collect::<Result<Vec<_>, _>>().map_err(fail)?;
    let is_manifest =
        |path: &PathBuf| path.extension().is_some_and(|kind| kind == "yaml" || kind == "yml" || kind == "json");
    let mut paths: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).filter(is_manifest).collect();
    paths.sort();
    let all = paths.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
    Ok(all.into_iter().flatten().collect())
}

/// The documents of a YAML stream. The other lines stay where they are, so that errors name the right one.
fn documents(text: &str) -> Vec<String> {
    let mut documents = vec![String::new()];
    for (number, line) in text.lines().enumerate() {
        if line.trim_end() == "---" {
            documents.push("\n".repeat(number));
        }
        let current = documents.last_mut().expect("there is always one");
        if line.trim_end() != "---" {
            current.push_str(line);
        }
        current.push('\n');
    }
    documents
}

fn json(value: &Output) -> Value {
    match value {
        Output::Plain(text) => serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into()),
        Output::Text(text) => text.as_str().into(),
        Output::List(items) | Output::FlowList(items) => items.iter().map(json).collect(),
        Output::Map(entries) => entries.iter().map(|(key, value)| (key.to_string(), json(value))).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_and_lists_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let stream = "# first\nkind: A\n---\n---\nkind: B\nspec: {n: 5, t: 'yes', f: on}\n";
        fs::write(folder.path().join("a.yaml"), stream).unwrap();
        fs::write(folder.path().join("b.json"), r#"{"kind": "List", "items": [{"kind": "C"}]}"#).unwrap();
        fs::write(folder.path().join("c.txt"), "not a manifest").unwrap();
        let objects = read_folder(folder.path()).unwrap();
        let kinds: Vec<_> = objects.iter().map(|object| object["kind"].as_str().unwrap()).collect();
        assert_eq!(kinds, ["A", "B", "C"]);
        assert_eq!((&objects[1]["spec"]["n"], &objects[1]["spec"]["t"]), (&5.into(), &"yes".into()));
        fs::write(folder.path().join("d.yml"), "kind: A\n---\nkind: [\n").unwrap();
        let error = read_folder(folder.path()).unwrap_err().to_string();
        assert!(error.contains("d.yml") && error.contains("line 3"), "{error}");
    }
}
