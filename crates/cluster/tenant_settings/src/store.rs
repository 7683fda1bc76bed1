//! The documents in meta: docs/formats/tenant-settings.md.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::TenantId;
use shared_state::{Key, SharedState, Space, StateError, Table, Version, compress, decompress};

use crate::document::{Document, Layer};
use crate::drops::FILTER_KEYS;

/// How often a change is repeated while others change the same document.
const ATTEMPTS: usize = 50;

/// Where settings come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// `--tenants.file`.
    File,
    /// `ringwood ctl tenant`.
    Command,
}

impl Source {
    /// Its name, in meta and for users.
    pub fn name(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Command => "ctl",
        }
    }

    fn key(self) -> Key {
        Key { space: Space::TenantSettings, tenant: TenantId::default(), name: self.name().to_owned() }
    }
}

/// The documents of both sources.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// That of [`Source::File`].
    pub file: Document,
    /// That of [`Source::Command`].
    pub command: Document,
}

impl Stored {
    /// Reads them from meta.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn read(state: &SharedState) -> Result<Self, StateError> {
        let names = [Source::File, Source::Command].map(|source| source.name().to_owned());
        let found = state.get_many(Space::TenantSettings, &TenantId::default(), names.into()).await?.entries;
        let of = |source: Source| found.get(source.name()).map(|entry| Document::parse_stored(&entry.value));
        Ok(Self { file: of(Source::File).unwrap_or_default(), command: of(Source::Command).unwrap_or_default() })
    }

    /// Reads what [`for_scraper`] has returned; `None` if a document is damaged.
    pub fn from_scraper_documents(documents: &BTreeMap<String, Bytes>) -> Option<Self> {
        let read = |source: Source| match documents.get(source.name()) {
            Some(compressed) => Some(Document::parse_stored(&decompress(compressed)?)),
            None => Some(Document::default()),
        };
        Some(Self { file: read(Source::File)?, command: read(Source::Command)? })
    }

    /// The layers of a tenant, the one with the highest precedence last: each with its source, and whether it has defaults.
    /// `None`: a tenant without overrides.
    pub fn layers<'a>(&'a self, tenant: Option<&'a TenantId>) -> impl Iterator<Item = (Source, bool, &'a Layer)> {
        let scopes = [Some(None), tenant.map(Some)].into_iter().flatten();
        scopes.flat_map(move |scope| {
            let sources = [(Source::File, &self.file), (Source::Command, &self.command)].into_iter();
            sources.filter_map(move |(source, document)| Some((source, scope.is_none(), document.layer(scope)?)))
        })
    }
}

/// What a receiver gets of a stored document: the limits and filters of writes, for the tenants that it may write.
pub fn for_receiver(stored: &[u8], may_write: &dyn Fn(&str) -> bool) -> Vec<u8> {
    let prefixes = ["ingestion_", "max_global_series_", "max_label_", "active_series_idle_"];
    let mut document = Document::parse_stored(stored);
    let is_needed = |key: &str| FILTER_KEYS.contains(&key) || prefixes.iter().any(|prefix| key.starts_with(prefix));
    document.retain(is_needed, may_write);
    yaml::to_text(&document).into_bytes()
}

/// What a scraper gets with its lease: the settings that drop, relabel and sum the series of the tenants that it may write. The
/// result has a compressed document for each source with such settings, by the name of the source.
pub fn for_scraper(table: &Table, feature_level: u32, may_write: &dyn Fn(&str) -> bool) -> BTreeMap<String, Bytes> {
    let reduce = |source: Source| {
        let (_, stored) = table.value(&source.key())?;
        let mut document = Document::parse_stored(&decompress(stored)?);
        document.retain(|key| FILTER_KEYS.contains(&key), may_write);
        if feature_level < cluster_state::SUM_OPERATIONS {
            document.remove_entries_with_operations();
        }
        let has_settings = document != Document::default();
        has_settings.then(|| (source.name().to_owned(), compress(yaml::to_text(&document).as_bytes())))
    };
    [Source::File, Source::Command].into_iter().filter_map(reduce).collect()
}

/// Changes the document of a source. `edit` may be called several times. Returns whether the document has changed.
///
/// # Errors
/// If meta does not answer.
pub async fn change(state: &SharedState, source: Source, edit: impl Fn(&mut Document)) -> Result<bool, StateError> {
    for _ in 0..ATTEMPTS {
        let (version, before) = match state.get(&source.key()).await? {
            Some(entry) => (entry.version, Document::parse_stored(&entry.value)),
            None => (Version::Absent, Document::default()),
        };
        let mut document = before.clone();
        edit(&mut document);
        let text = yaml::to_text(&document);
        if text == yaml::to_text(&before) {
            return Ok(false);
        }
        let value = (!yaml::Value::is_empty(&document)).then(|| text.into());
        match state.swap(&source.key(), version, value).await {
            Err(StateError::Conflict) => {}
            swapped => return swapped.map(|_| true),
        }
    }
    Err(StateError::Conflict)
}
