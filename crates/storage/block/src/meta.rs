//! `meta.json`, which is stored beside a block in the bucket and completes it.

use model::{BlockId, ShardId, TenantId, TimeRange, Timestamp};
use serde::{Deserialize, Serialize};
use simd::xxhash::Xxh3_128;

use crate::BlockSummary;

/// The version that is written. Readers support it and all earlier ones.
const VERSION: u32 = 1;

/// The metadata of a block: everything that a catalog needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockMeta {
    /// Its id.
    pub id: BlockId,
    /// Its origin.
    pub origin: BlockOrigin,
    /// The name of its file, in the same folder as `meta.json`. It contains the hash, so that different uploads never
    /// share a file.
    pub file: String,
    /// The summary of the file's contents.
    pub summary: BlockSummary,
}

/// The origin of a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockOrigin {
    /// The cluster that wrote it.
    pub cluster_id: u128,
    /// The tenant that owns the data.
    pub tenant: TenantId,
    /// The shard that cut it.
    pub shard: ShardId,
    /// The number of the cut within the shard.
    pub cut: u64,
}

/// Why a document is not a valid `meta.json`.
#[derive(Debug, thiserror::Error)]
pub enum MetaError {
    /// It is not JSON, or lacks fields.
    #[error("read meta.json")]
    Json(#[from] serde_json::Error),
    /// It was written by a later version.
    #[error("meta.json has version {0}, and the latest supported one is {VERSION}")]
    Version(u32),
    /// The value of a field is invalid.
    #[error("meta.json has the invalid {field} {value:?}")]
    Field {
        /// The field.
        field: &'static str,
        /// Its value.
        value: String,
    },
}

impl BlockOrigin {
    /// The id of the block with this origin, which does not depend on the node that builds it; its cut ends at
    /// `end_ms`.
    pub fn block_id(&self, end_ms: i64) -> BlockId {
        let mut hash = Xxh3_128::new();
        hash.update(&self.cluster_id.to_le_bytes());
        hash.update(&self.shard.0.to_le_bytes());
        hash.update(&self.cut.to_le_bytes());
        hash.update(self.tenant.as_str().as_bytes());
        BlockId::new(end_ms, hash.digest128())
    }
}

impl BlockMeta {
    /// The end of the block's cut, in ms, which is part of its id.
    pub fn cut_end_ms(&self) -> i64 {
        self.id.time_ms()
    }

    /// Whether the id matches the origin.
    pub fn id_fits_origin(&self) -> bool {
        self.origin.block_id(self.cut_end_ms()) == self.id
    }

    /// The metadata of a newly written block. Its file is named by its hash.
    pub fn new(id: BlockId, origin: BlockOrigin, summary: BlockSummary) -> Self {
        Self { id, origin, file: format!("{:032x}.rwb", summary.hash), summary }
    }

    /// The document, indented.
    pub fn to_json(&self) -> Vec<u8> {
        indented(&self.to_document())
    }

    /// The `meta.json` of a pack: the documents of its blocks, in the order in which its file has them.
    pub fn pack_to_json(blocks: &[Self]) -> Vec<u8> {
        indented(&PackDocument { version: VERSION, blocks: blocks.iter().map(Self::to_document).collect() })
    }

    fn to_document(&self) -> Document {
        let Self { id, origin, file, summary } = self;
        Document {
            version: VERSION,
            id: id.to_string(),
            cluster_id: format!("{:032x}", origin.cluster_id),
            tenant: origin.tenant.as_str().to_owned(),
            shard: origin.shard.0,
            cut: origin.cut,
            start_ms: summary.range.start().as_ms(),
            end_ms: summary.range.end().as_ms(),
            file: file.clone(),
            size_bytes: summary.size_bytes,
            hash: format!("{:032x}", summary.hash),
            series_count: summary.series_count,
            sample_count: summary.sample_count,
            chunk_count: summary.chunk_count,
        }
    }

    /// Parses the document. Unknown fields are ignored: later versions may add some.
    ///
    /// # Errors
    /// If it is invalid, or its version is not supported.
    pub fn from_json(json: &[u8]) -> Result<Self, MetaError> {
        Self::from_document(parse(json)?)
    }

    /// Parses the `meta.json` of a pack.
    ///
    /// # Errors
    /// If it is invalid, or its version is not supported.
    pub fn pack_from_json(json: &[u8]) -> Result<Vec<Self>, MetaError> {
        parse::<PackDocument>(json)?.blocks.into_iter().map(Self::from_document).collect()
    }

    fn from_document(document: Document) -> Result<Self, MetaError> {
        let field = |field, value: &str| MetaError::Field { field, value: value.to_owned() };
        // Buckets refuse keys with control characters, which would look like a failure of the bucket.
        let is_forbidden = |character: char| character == '/' || character.is_control();
        if document.file.is_empty() || document.file.contains(is_forbidden) || document.file.starts_with('.') {
            return Err(field("file", &document.file));
        }
        let hex = |name, text: &str| match u128::from_str_radix(text, 16) {
            Ok(number) if text.len() == 32 && !text.starts_with('+') => Ok(number),
            _ => Err(field(name, text)),
        };
        Ok(Self {
            id: BlockId::parse(&document.id).ok_or_else(|| field("id", &document.id))?,
            origin: BlockOrigin {
                cluster_id: hex("cluster_id", &document.cluster_id)?,
                tenant: TenantId::new(&document.tenant).ok_or_else(|| field("tenant", &document.tenant))?,
                shard: ShardId(document.shard),
                cut: document.cut,
            },
            summary: BlockSummary {
                range: TimeRange::new(Timestamp(document.start_ms), Timestamp(document.end_ms)),
                series_count: document.series_count,
                sample_count: document.sample_count,
                chunk_count: document.chunk_count,
                size_bytes: document.size_bytes,
                hash: hex("hash", &document.hash)?,
            },
            file: document.file,
        })
    }
}

fn indented(document: &impl Serialize) -> Vec<u8> {
    let mut json = serde_json::to_vec_pretty(document).expect("numbers and strings always serialize");
    json.push(b'\n');
    json
}

fn parse<'a, D: Deserialize<'a>>(json: &'a [u8]) -> Result<D, MetaError> {
    let Versioned { version } = serde_json::from_slice(json)?;
    if version != VERSION {
        return Err(MetaError::Version(version));
    }
    Ok(serde_json::from_slice(json)?)
}

#[derive(Serialize, Deserialize)]
struct PackDocument {
    version: u32,
    blocks: Vec<Document>,
}

#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

/// The JSON document: see `docs/formats/block.md`.
#[derive(Serialize, Deserialize)]
struct Document {
    version: u32,
    id: String,
    cluster_id: String,
    tenant: String,
    shard: u32,
    cut: u64,
    start_ms: i64,
    end_ms: i64,
    file: String,
    size_bytes: u64,
    hash: String,
    series_count: u64,
    sample_count: u64,
    chunk_count: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meta() -> BlockMeta {
        let tenant = TenantId::new("team-a").unwrap();
        let origin = BlockOrigin { cluster_id: 7, tenant, shard: ShardId(3), cut: 12 };
        let summary = BlockSummary {
            range: TimeRange::new(Timestamp(-5), Timestamp(7_200_000)),
            series_count: 2,
            sample_count: 960,
            chunk_count: 8,
            size_bytes: 1234,
            hash: 0xabc,
        };
        BlockMeta::new(BlockId::new(7_200_000, 99), origin, summary)
    }

    const DOCUMENT: &str = r#"{
  "version": 1,
  "id": "000006VQ800000000000000033",
  "cluster_id": "00000000000000000000000000000007",
  "tenant": "team-a",
  "shard": 3,
  "cut": 12,
  "start_ms": -5,
  "end_ms": 7200000,
  "file": "00000000000000000000000000000abc.rwb",
  "size_bytes": 1234,
  "hash": "00000000000000000000000000000abc",
  "series_count": 2,
  "sample_count": 960,
  "chunk_count": 8
}
"#;

    #[test]
    fn version_1_is_written_and_read() {
        assert_eq!(String::from_utf8(meta().to_json()).unwrap(), DOCUMENT);
        assert_eq!(BlockMeta::from_json(DOCUMENT.as_bytes()).unwrap(), meta());
    }

    #[test]
    fn a_pack_lists_the_documents_of_its_blocks() {
        let document = format!(r#"{{"version": 1, "blocks": [{DOCUMENT}, {DOCUMENT}]}}"#);
        assert_eq!(BlockMeta::pack_from_json(document.as_bytes()).unwrap(), [meta(), meta()]);
        let value = |json: &[u8]| serde_json::from_slice::<serde_json::Value>(json).unwrap();
        assert_eq!(value(&BlockMeta::pack_to_json(&[meta(), meta()])), value(document.as_bytes()));
    }

    #[track_caller]
    fn check(from: &str, to: &str, expected: &str) {
        let changed = DOCUMENT.replace(from, to);
        assert_ne!(changed, DOCUMENT);
        assert_eq!(BlockMeta::from_json(changed.as_bytes()).unwrap_err().to_string(), expected);
    }

    #[test]
    fn invalid_documents_are_rejected() {
        check("{", "[", "read meta.json");
        check("\"cut\": 12,", "", "read meta.json");
        check("\"version\": 1", "\"version\": 2", "meta.json has version 2, and the latest supported one is 1");
        check("team-a", "team/a", "meta.json has the invalid tenant \"team/a\"");
        check("000006VQ80", "ü00006VQ80", "meta.json has the invalid id \"ü00006VQ800000000000000033\"");
        check("0abc.rwb", "/../x.rwb", "meta.json has the invalid file \"0000000000000000000000000000/../x.rwb\"");
        check(".rwb", ".r\x7fb", r#"meta.json has the invalid file "00000000000000000000000000000abc.r\u{7f}b""#);
        let short = DOCUMENT.replace("\"00000000000000000000000000000abc\"", "\"abc\"");
        assert!(matches!(BlockMeta::from_json(short.as_bytes()), Err(MetaError::Field { field: "hash", .. })));
    }

    #[test]
    fn ids_match_their_origin() {
        let mut meta = meta();
        meta.id = meta.origin.block_id(7_200_000);
        assert_eq!((meta.id_fits_origin(), meta.cut_end_ms()), (true, 7_200_000));
        // Ids are stored in buckets, so they must not change between versions.
        assert_eq!(meta.id.to_string(), "000006VQ80XM35XQT3X9H78YSH");
        let others: [fn(&mut BlockOrigin); 4] = [
            |origin| origin.cluster_id += 1,
            |origin| origin.shard.0 += 1,
            |origin| origin.cut += 1,
            |origin| origin.tenant = TenantId::new("team-b").unwrap(),
        ];
        for change in others {
            let mut other = meta.clone();
            change(&mut other.origin);
            assert!(!other.id_fits_origin(), "{other:?}");
        }
    }

    #[test]
    fn unknown_fields_are_ignored() {
        let later = DOCUMENT.replace("\"cut\": 12,", "\"cut\": 12, \"more\": [1],");
        assert_eq!(BlockMeta::from_json(later.as_bytes()).unwrap(), meta());
    }
}
