//! Where an edge cluster keeps its key and its certificate: `docs/formats/join.md`. Several processes may share one place.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use join::RingKey;
use kubernetes::Requests;
use serde_json::json;
use stdx::Clock;
use tempfile::NamedTempFile;

use super::read_if_present;
use crate::kubernetes_certificates::{Secrets, field};

const KEY: &str = "tls.key";
const CERTIFICATE: &str = "tls.crt";
const AUTHORITIES: &str = "ca.crt";
const USED_TOKENS: &str = "used-tokens";

/// What is kept with a certificate. Both texts are empty before the first one.
pub(super) struct Issued {
    /// The authorities of the central cluster, as PEM.
    pub(super) authorities: String,
    /// The hashes of the join tokens that were used, one on each line.
    pub(super) used_tokens: String,
}

pub(super) enum Store {
    Directory(PathBuf),
    /// The key has a Secret of its own, because scrapers start as soon as that of the certificate exists.
    Secrets {
        secrets: Secrets,
        of_key: String,
        of_certificate: String,
    },
}

impl Store {
    pub(super) fn in_secrets(namespace: &str, prefix: &str, clock: &Clock) -> Result<Self> {
        let secrets = Secrets::new(Requests::in_cluster(clock)?, namespace, prefix);
        Ok(Self::Secrets {
            secrets,
            of_key: format!("{prefix}-ring-key"),
            of_certificate: format!("{prefix}-tls-edge"),
        })
    }

    /// The key as PEM. It is made if it is missing, and never replaced.
    pub(super) async fn key(&self) -> Result<String> {
        let known = self.read(KEY).await?;
        match self {
            Self::Directory(folder) => {
                if known.is_none() {
                    create_key(folder, &RingKey::generate_pem()?)
                        .with_context(|| format!("write {KEY} in {}", folder.display()))?;
                }
                self.read(KEY).await?.with_context(|| format!("{KEY} was removed from {}", folder.display()))
            }
            Self::Secrets { secrets, of_key, .. } => {
                let mut secret = secrets.read(of_key).await?;
                if secret.is_none() {
                    let key = known.map_or_else(RingKey::generate_pem, Ok)?;
                    secrets.put(of_key, None, "Opaque", json!({KEY: key})).await?;
                    // If another process was first, its key is used.
                    secret = secrets.read(of_key).await?;
                }
                secret.and_then(|secret| field(&secret, KEY)).with_context(|| format!("Secret {of_key} has no {KEY}"))
            }
        }
    }

    pub(super) async fn issued(&self) -> Result<Issued> {
        Ok(Issued {
            authorities: self.read(AUTHORITIES).await?.unwrap_or_default(),
            used_tokens: self.read(USED_TOKENS).await?.unwrap_or_default(),
        })
    }

    /// The last certificate as PEM; empty before the first one.
    pub(super) async fn certificate(&self) -> Result<String> {
        Ok(self.read(CERTIFICATE).await?.unwrap_or_default())
    }

    pub(super) async fn save(&self, key: &str, certificate: &str, issued: &Issued) -> Result<()> {
        let Issued { authorities, used_tokens } = issued;
        match self {
            Self::Directory(folder) => {
                for (name, text) in
                    [(AUTHORITIES, authorities.as_str()), (CERTIFICATE, certificate), (USED_TOKENS, used_tokens)]
                {
                    let written = synced_file(folder, text).and_then(|file| Ok(file.persist(folder.join(name))?));
                    written.with_context(|| format!("write {name} in {}", folder.display()))?;
                }
            }
            Self::Secrets { secrets, of_certificate, .. } => {
                let known = secrets.read(of_certificate).await?;
                let data =
                    json!({KEY: key, CERTIFICATE: certificate, AUTHORITIES: authorities, USED_TOKENS: used_tokens});
                let is_written = secrets.put(of_certificate, known.as_ref(), "kubernetes.io/tls", data).await?;
                ensure!(is_written, "another process has changed Secret {of_certificate}");
            }
        }
        Ok(())
    }

    async fn read(&self, name: &str) -> Result<Option<String>> {
        match self {
            Self::Directory(folder) => read_if_present(&folder.join(name)),
            Self::Secrets { secrets, of_certificate, .. } => {
                Ok(secrets.read(of_certificate).await?.and_then(|secret| field(&secret, name)))
            }
        }
    }
}

/// Writes the key, unless another process was first.
fn create_key(folder: &Path, key: &str) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    match synced_file(folder, key)?.persist_noclobber(folder.join(KEY)) {
        Err(failure) if failure.error.kind() != ErrorKind::AlreadyExists => Err(failure.error),
        _ => File::open(folder)?.sync_all(),
    }
}

/// A temporary file that only its owner can read.
fn synced_file(folder: &Path, text: &str) -> io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    Ok(file)
}
