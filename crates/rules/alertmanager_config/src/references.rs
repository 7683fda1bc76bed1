//! The Secrets and ConfigMaps that objects refer to.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kubernetes::{Failure, Requests};
use serde_json::Value;

use crate::invalid::Mistake;

/// Texts shorter than this are parts of ordinary words, so messages keep them.
const MIN_SECRET_BYTES: usize = 4;

/// The kind of a [`Source`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SourceKind {
    /// A Secret.
    Secret,
    /// A ConfigMap.
    ConfigMap,
}

/// A Secret or a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source {
    kind: SourceKind,
    namespace: String,
    name: String,
}

impl Source {
    /// `None` if no object can have this name. It becomes a part of a URL, and must not lead to another namespace.
    pub fn new(kind: SourceKind, namespace: &str, name: &str) -> Option<Self> {
        is_name(name).then(|| Self { kind, namespace: namespace.to_owned(), name: name.to_owned() })
    }

    /// The texts by key; `None` if the object does not exist or may not be read.
    async fn read(&self, requests: &Requests) -> Result<Option<BTreeMap<String, String>>, Failure> {
        let plural = match self.kind {
            SourceKind::Secret => "secrets",
            SourceKind::ConfigMap => "configmaps",
        };
        let object = match requests.get(&format!("/api/v1/namespaces/{}/{plural}/{}", self.namespace, self.name)).await
        {
            Err(failure) if failure.is_forbidden() => None,
            outcome => outcome?,
        };
        Ok(object.map(|object| {
            let entries = object["data"].as_object().into_iter().flatten();
            entries.filter_map(|(key, value)| Some((key.clone(), self.decode(value.as_str()?)?))).collect()
        }))
    }

    /// `None` for binary data.
    fn decode(&self, value: &str) -> Option<String> {
        match self.kind {
            SourceKind::Secret => String::from_utf8(STANDARD.decode(value).ok()?).ok(),
            SourceKind::ConfigMap => Some(value.to_owned()),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}/{}", self.kind, self.namespace, self.name)
    }
}

fn is_name(name: &str) -> bool {
    name.len() <= 253
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '.')
}

/// The texts of Secrets and ConfigMaps by key.
#[derive(Default)]
pub struct References(pub BTreeMap<Source, BTreeMap<String, String>>);

impl References {
    /// Reads what the selectors in a spec name, unless it is known.
    pub(crate) async fn fetch(&mut self, requests: &Requests, namespace: &str, spec: &Value) -> Result<(), Failure> {
        let mut pending = vec![("", spec)];
        while let Some((field, value)) = pending.pop() {
            pending.extend(value.as_array().into_iter().flatten().map(|item| ("", item)));
            pending.extend(value.as_object().into_iter().flatten().map(|(field, value)| (field.as_str(), value)));
            let kind = if field == "configMap" { SourceKind::ConfigMap } else { SourceKind::Secret };
            let Some((source, _)) = selected(kind, namespace, value) else { continue };
            if self.0.contains_key(&source) {
                continue;
            }
            if let Some(texts) = source.read(requests).await? {
                self.0.insert(source, texts);
            }
        }
        Ok(())
    }

    pub(crate) fn text(&self, kind: SourceKind, namespace: &str, selector: &Value) -> Result<&str, Mistake> {
        let (source, key) = selected(kind, namespace, selector).ok_or(Mistake::Expected("a valid name and a key"))?;
        let Some(texts) = self.0.get(&source) else { return Err(Mistake::NoSource(source)) };
        texts.get(key).map(String::as_str).ok_or_else(|| Mistake::NoKey(source, key.to_owned()))
    }

    /// Removes the Secrets of a namespace from a message. Alertmanager quotes invalid values, and more users may read events than Secrets.
    pub fn redact(&self, namespace: &str, message: &str) -> String {
        let secrets = self.0.iter().filter(|(it, _)| it.kind == SourceKind::Secret && it.namespace == namespace);
        let texts = secrets.flat_map(|(_, texts)| texts.values());
        // Quoting changes these characters, and an error about a URL may show it without its fragment.
        let pieces = texts.flat_map(|text| text.trim().split(|c: char| c.is_control() || "\"\\#".contains(c)));
        let mut pieces: Vec<_> = pieces.filter(|piece| piece.len() >= MIN_SECRET_BYTES).collect();
        pieces.sort_by_key(|piece| piece.len());
        pieces.iter().rfold(message.to_owned(), |message, piece| message.replace(piece, "<secret>"))
    }
}

fn selected<'a>(kind: SourceKind, namespace: &str, selector: &'a Value) -> Option<(Source, &'a str)> {
    let key = selector["key"].as_str()?;
    Some((Source::new(kind, namespace, selector["name"].as_str()?)?, key))
}
