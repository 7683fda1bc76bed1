//! The document that lists a backup: see `docs/formats/backup.md`.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cluster_state::Lifecycle;
use cluster_state::wire::{id_from_proto, id_to_proto, lifecycle_from_proto, lifecycle_to_proto};
use model::TenantId;
use prost::Message;
use runs::{Manifest, RunFile};
use shared_state::Key;
use xxhash_rust::xxh3::xxh3_64;

use crate::Settings;

/// The start of a document. Its last byte is the version of the format.
const MAGIC: &[u8; 8] = b"RWBACK\n\x01";
/// The largest message: several million files.
pub(crate) const LIMIT_BYTES: u64 = 2 << 30;
const COMPRESSION_LEVEL: i32 = 3;

/// The contents of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backup {
    /// The cluster that it is of.
    pub cluster_id: u128,
    /// It has every sample that was acknowledged before this time, in ms.
    pub began_ms: i64,
    /// The runs and aggregates of each tenant and period. The keys of their files are those in the repository.
    pub manifests: BTreeMap<(TenantId, i64), Manifest>,
    /// The deletions that were not completed, and the retention policies.
    pub lifecycle: Lifecycle,
    /// What users have set.
    pub settings: Settings,
}

#[derive(Message)]
struct Document {
    #[prost(bytes = "bytes", tag = "1")]
    cluster_id: Bytes,
    #[prost(int64, tag = "2")]
    began_ms: i64,
    #[prost(message, repeated, tag = "3")]
    periods: Vec<Period>,
    #[prost(message, optional, tag = "4")]
    lifecycle: Option<proto::lifecycle::Lifecycle>,
    #[prost(message, repeated, tag = "5")]
    values: Vec<Value>,
    #[prost(btree_map = "string, bytes", tag = "6")]
    links: BTreeMap<String, Bytes>,
}

#[derive(Message)]
struct Period {
    #[prost(string, tag = "1")]
    tenant: String,
    #[prost(sint64, tag = "2")]
    number: i64,
    #[prost(message, optional, tag = "3")]
    manifest: Option<proto::runs::Manifest>,
}

#[derive(Message)]
struct Value {
    #[prost(message, optional, tag = "1")]
    key: Option<proto::state::Key>,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

impl Backup {
    /// Its files, by their keys in the repository.
    pub fn files(&self) -> BTreeMap<&str, &Arc<RunFile>> {
        self.manifests.values().flat_map(Manifest::files).map(|file| (&*file.key, file)).collect()
    }

    /// The size of its files.
    pub fn size_bytes(&self) -> u64 {
        self.files().values().map(|file| file.size_bytes).sum()
    }

    /// The tenants that have samples.
    pub fn tenants(&self) -> Vec<&TenantId> {
        let mut tenants: Vec<_> = self.manifests.keys().map(|(tenant, _)| tenant).collect();
        tenants.dedup();
        tenants
    }

    pub(crate) fn encode(&self) -> Result<Bytes, String> {
        let periods = self.manifests.iter().map(|((tenant, number), manifest)| Period {
            tenant: tenant.to_string(),
            number: *number,
            manifest: Some(manifest.to_proto()),
        });
        let values = self.settings.values.iter();
        let document = Document {
            cluster_id: id_to_proto(self.cluster_id),
            began_ms: self.began_ms,
            periods: periods.collect(),
            lifecycle: Some(lifecycle_to_proto(&self.lifecycle)),
            values: values.map(|(key, value)| Value { key: Some(key.to_proto()), value: value.clone() }).collect(),
            links: self.settings.links.clone(),
        };
        if document.encoded_len() as u64 > LIMIT_BYTES {
            return Err(format!("it would have more than {LIMIT_BYTES} bytes"));
        }
        let compressed = zstd::bulk::compress(&document.encode_to_vec(), COMPRESSION_LEVEL);
        let mut bytes = [&MAGIC[..], &compressed.expect("the buffer has room for the worst case")].concat();
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        Ok(bytes.into())
    }

    /// The error says what is wrong, for a person.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, String> {
        let (checked, sum) = bytes.split_last_chunk().ok_or("it is too short")?;
        if xxh3_64(checked) != u64::from_le_bytes(*sum) {
            return Err("its checksum is wrong".to_owned());
        }
        let compressed = checked.strip_prefix(MAGIC).ok_or("its format is not supported by this version")?;
        let length = zstd::zstd_safe::get_frame_content_size(compressed).ok().flatten();
        let length = length.filter(|length| *length <= LIMIT_BYTES).ok_or("its size is invalid")?;
        let plain = zstd::bulk::decompress(compressed, length as usize).map_err(text)?;
        let document = Document::decode(Bytes::from(plain)).map_err(text)?;
        let period = |Period { tenant, number, manifest }| {
            let tenant = TenantId::new(&tenant).ok_or_else(|| format!("{tenant:?} is not a valid tenant"))?;
            let manifest = Manifest::from_proto(manifest.unwrap_or_default()).map_err(text)?;
            if manifest.runs.iter().any(|run| run.files.is_empty()) {
                return Err("it lists a run without files".to_owned());
            }
            Ok(((tenant, number), manifest))
        };
        let value = |Value { key, value }| Some((Key::from_proto(key.as_ref())?, value));
        let values = document.values.into_iter().map(value).collect::<Option<_>>();
        Ok(Self {
            cluster_id: id_from_proto(&document.cluster_id).map_err(text)?,
            began_ms: document.began_ms,
            manifests: document.periods.into_iter().map(period).collect::<Result<_, String>>()?,
            lifecycle: lifecycle_from_proto(&document.lifecycle.unwrap_or_default()).map_err(text)?,
            settings: Settings { values: values.ok_or("it has a setting of an unknown kind")?, links: document.links },
        })
    }
}

fn text(error: impl std::error::Error) -> String {
    error.to_string()
}
