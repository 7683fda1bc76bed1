//! The document that lists a backup: see `docs/formats/backup.md`.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cluster_state::Lifecycle;
use cluster_state::wire::{WireError, id_from_proto, id_to_proto, lifecycle_from_proto, lifecycle_to_proto};
use model::TenantId;
use prost::Message;
use proto::backup::{Document, Period, Value};
use runs::{Manifest, RunFile};
use shared_state::Key;
use simd::xxhash::xxh3_64;
use zstd::zstd_safe;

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

/// Why a document can't be written or read.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum DocumentError {
    /// The backup lists too many files.
    #[error("it would have more than {LIMIT_BYTES} bytes")]
    TooLarge,
    /// The document has no checksum.
    #[error("it is too short")]
    TooShort,
    /// The document is damaged.
    #[error("its checksum is wrong")]
    Checksum,
    /// A later version has written it.
    #[error("its format is not supported by this version")]
    UnknownFormat,
    /// The frame has no content size, or one above the limit.
    #[error("its size is invalid")]
    Size,
    /// The frame can't be decompressed.
    #[error("{}", zstd_safe::get_error_name(*.0))]
    Compression(zstd_safe::ErrorCode),
    /// The frame has no valid protobuf message.
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
    /// A field of the message is invalid.
    #[error(transparent)]
    Field(#[from] WireError),
    /// A period has this invalid tenant.
    #[error("{0:?} is not a valid tenant")]
    Tenant(String),
    /// A manifest has an empty run.
    #[error("it lists a run without files")]
    EmptyRun,
    /// The key of a value is missing or invalid.
    #[error("it has a setting of an unknown kind")]
    UnknownSetting,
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

    /// Whether it has samples, a policy or settings of a tenant.
    pub fn has_tenant(&self, tenant: &TenantId) -> bool {
        self.periods_of(tenant).next().is_some()
            || self.lifecycle.policies.contains_key(&Some(tenant.clone()))
            || self.settings.of_tenants(&[tenant.clone()].into()) != Settings::default()
    }

    /// The manifests of a tenant, oldest first.
    pub(crate) fn periods_of(&self, tenant: &TenantId) -> impl Iterator<Item = (&(TenantId, i64), &Manifest)> {
        self.manifests.range((tenant.clone(), i64::MIN)..=(tenant.clone(), i64::MAX))
    }

    pub(crate) fn encode(&self) -> Result<Bytes, DocumentError> {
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
            return Err(DocumentError::TooLarge);
        }
        let compressed = zstd::bulk::compress(&document.encode_to_vec(), COMPRESSION_LEVEL);
        let mut bytes = [&MAGIC[..], &compressed.expect("the buffer has room for the worst case")].concat();
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        Ok(bytes.into())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DocumentError> {
        let (checked, sum) = bytes.split_last_chunk().ok_or(DocumentError::TooShort)?;
        if xxh3_64(checked) != u64::from_le_bytes(*sum) {
            return Err(DocumentError::Checksum);
        }
        let compressed = checked.strip_prefix(MAGIC).ok_or(DocumentError::UnknownFormat)?;
        let length = zstd_safe::get_frame_content_size(compressed).ok().flatten();
        let length = length.filter(|length| *length <= LIMIT_BYTES).ok_or(DocumentError::Size)?;
        let mut plain = Vec::with_capacity(length as usize);
        zstd_safe::decompress(&mut plain, compressed).map_err(DocumentError::Compression)?;
        let document = Document::decode(Bytes::from(plain))?;
        let period = |Period { tenant, number, manifest }| {
            let tenant = TenantId::new(&tenant).ok_or(DocumentError::Tenant(tenant))?;
            let manifest = Manifest::from_proto(manifest.unwrap_or_default())?;
            if manifest.runs.iter().any(|run| run.files.is_empty()) {
                return Err(DocumentError::EmptyRun);
            }
            Ok(((tenant, number), manifest))
        };
        let value = |Value { key, value }| Some((Key::from_proto(key.as_ref())?, value));
        let values = document.values.into_iter().map(value).collect::<Option<_>>();
        Ok(Self {
            cluster_id: id_from_proto(&document.cluster_id)?,
            began_ms: document.began_ms,
            manifests: document.periods.into_iter().map(period).collect::<Result<_, DocumentError>>()?,
            lifecycle: lifecycle_from_proto(&document.lifecycle.unwrap_or_default())?,
            settings: Settings { values: values.ok_or(DocumentError::UnknownSetting)?, links: document.links },
        })
    }
}
