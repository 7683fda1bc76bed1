//! The identity of a node, on its disk.

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use model::NodeId;
use serde::{Deserialize, Serialize};
use simd::xxhash::xxh3_64;
use stdx::{Classified, Disk, ErrorClass};

/// The identity of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster it belongs to.
    pub cluster_id: u128,
    /// The id of the node.
    pub node: NodeId,
}

/// Why the identity could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The disk failed.
    #[error("read or write {path}: {source}")]
    Io {
        /// The file.
        path: String,
        /// The cause.
        source: io::Error,
    },
    /// The file is damaged.
    #[error("{path} is not a valid node identity: {source}")]
    Malformed {
        /// The file.
        path: String,
        /// Why.
        source: Box<dyn Error + Send + Sync>,
    },
}

impl Classified for IdentityError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Io { .. } => ErrorClass::Setup,
            Self::Malformed { .. } => ErrorClass::Corrupt,
        }
    }
}

/// The file that holds a node's identity. It is readable text, but must not be edited.
#[derive(Clone)]
pub struct IdentityFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

/// The content of the file, version 2. Version 1 had no hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Stored {
    version: u32,
    /// 32 hexadecimal digits.
    cluster_id: String,
    node_id: u64,
    /// The founders of the cluster, if this node is one of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) founding: Option<Founding>,
    /// The hash of all other fields, in hexadecimal digits. A damaged node id would let this node take another one's place.
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
}

/// The parameters and founders of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Founding {
    pub(crate) members: Vec<FoundingMember>,
    pub(crate) shards: u32,
    pub(crate) replication: u32,
    pub(crate) block_window_ms: i64,
    /// Whether this node must still send the other founders their identities.
    pub(crate) tell: bool,
    /// The feature level that the cluster begins with; 0: the first one.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) feature_level: u32,
    /// The label that names sites; empty: the default.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) site_label: String,
}

fn is_zero(level: &u32) -> bool {
    *level == 0
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FoundingMember {
    pub(crate) node_id: u64,
    pub(crate) address: String,
    pub(crate) zone: String,
}

impl Stored {
    pub(crate) fn new(identity: Identity, founding: Option<Founding>) -> Self {
        let cluster_id = format!("{:032x}", identity.cluster_id);
        let mut stored = Self { version: 2, cluster_id, node_id: identity.node.0, founding, hash: None };
        stored.hash = Some(stored.hash_of_rest());
        stored
    }

    /// The hash of all other fields, encoded as JSON without whitespace.
    fn hash_of_rest(&self) -> String {
        let rest = Self { hash: None, ..self.clone() };
        let text = serde_json::to_vec(&rest).expect("strings and numbers can be written");
        format!("{:016x}", xxh3_64(&text))
    }

    pub(crate) fn identity(&self) -> Option<Identity> {
        let cluster_id = u128::from_str_radix(&self.cluster_id, 16).ok()?;
        Some(Identity { cluster_id, node: NodeId(self.node_id) })
    }
}

impl IdentityFile {
    /// The file at `path`, which need not exist.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Self {
        Self { disk, path }
    }

    /// The identity of this node; `None` for a new one.
    ///
    /// # Errors
    /// If the disk fails or the file is damaged: a node must not get a new identity because its old one is unreadable. Blocks.
    pub fn load(&self) -> Result<Option<Identity>, IdentityError> {
        let stored = self.load_stored()?;
        stored.map(|stored| stored.identity().ok_or_else(|| self.malformed("its cluster id is invalid"))).transpose()
    }

    pub(crate) fn load_stored(&self) -> Result<Option<Stored>, IdentityError> {
        let bytes = match self.disk.map(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(self.io(source)),
        };
        let stored: Stored = serde_json::from_slice(&bytes).map_err(|error| self.malformed(error))?;
        match (stored.version, &stored.hash) {
            (1, None) => Ok(Some(stored)),
            (2, Some(hash)) if *hash == stored.hash_of_rest() => Ok(Some(stored)),
            (2, _) => Err(self.malformed("its hash does not match its content")),
            _ => Err(self.malformed("its version is not supported")),
        }
    }

    pub(crate) fn save(&self, stored: &Stored) -> Result<(), IdentityError> {
        let text = serde_json::to_vec_pretty(stored).map_err(|error| self.malformed(error))?;
        self.disk.write_atomic(&self.path, &[&text, b"\n"]).map_err(|source| self.io(source))
    }

    /// Removes the identity. Only while no other node has received it.
    pub(crate) fn remove(&self) -> Result<(), IdentityError> {
        self.disk.remove(&self.path).map_err(|source| self.io(source))
    }

    fn malformed(&self, source: impl Into<Box<dyn Error + Send + Sync>>) -> IdentityError {
        IdentityError::Malformed { path: self.path.display().to_string(), source: source.into() }
    }

    fn io(&self, source: io::Error) -> IdentityError {
        IdentityError::Io { path: self.path.display().to_string(), source }
    }
}

#[cfg(test)]
mod tests {
    use stdx::RealDisk;

    use super::*;

    #[test]
    fn an_identity_is_stored_and_damage_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("identity.json");
        let file = IdentityFile::new(Arc::new(RealDisk), path.clone());
        assert_eq!(file.load().unwrap(), None);
        let identity = Identity { cluster_id: 7, node: NodeId(3) };
        file.save(&Stored::new(identity, None)).unwrap();
        assert_eq!(file.load().unwrap(), Some(identity));
        std::fs::write(&path, "{").unwrap();
        assert!(matches!(file.load(), Err(IdentityError::Malformed { .. })));
    }

    #[test]
    fn a_flipped_bit_never_yields_another_identity() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("identity.json");
        let file = IdentityFile::new(Arc::new(RealDisk), path.clone());
        let member =
            |node_id| FoundingMember { node_id, address: format!("node-{node_id}:9095"), zone: "a".to_owned() };
        let members = (1..=3).map(member).collect();
        let founding = Founding {
            members,
            shards: 64,
            replication: 3,
            block_window_ms: 7_200_000,
            tell: false,
            feature_level: 3,
            site_label: String::new(),
        };
        file.save(&Stored::new(Identity { cluster_id: 0xabcd, node: NodeId(3) }, Some(founding))).unwrap();
        let written = std::fs::read(&path).unwrap();
        let stored = file.load_stored().unwrap();
        for bit in 0..written.len() * 8 {
            let mut bytes = written.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&path, bytes).unwrap();
            match file.load_stored() {
                Ok(read) => assert_eq!(read, stored, "bit {bit}"),
                Err(error) => assert!(matches!(error, IdentityError::Malformed { .. }), "bit {bit}: {error}"),
            }
        }
    }

    #[test]
    fn version_1_has_no_hash() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("identity.json");
        let file = IdentityFile::new(Arc::new(RealDisk), path.clone());
        let text =
            |version: u32| format!("{{\"version\": {version}, \"cluster_id\": \"0{:031x}\", \"node_id\": 3}}", 7);
        std::fs::write(&path, text(1)).unwrap();
        assert_eq!(file.load().unwrap(), Some(Identity { cluster_id: 7, node: NodeId(3) }));
        std::fs::write(&path, text(2)).unwrap();
        assert!(matches!(file.load(), Err(IdentityError::Malformed { .. })));
    }
}
