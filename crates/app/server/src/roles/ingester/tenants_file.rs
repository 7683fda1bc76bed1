//! Keeps the settings of `--tenants.file` in meta, while this ingester leads it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use cluster_state::Policies;
use ingester::Ingester;
use stdx::{error_chain, event};
use telemetry::Gauge;
use tenant_settings::{Document, Source};
use tokio::sync::watch;

use crate::process::Process;

/// How often the file is read.
const INTERVAL: Duration = Duration::from_secs(2);

/// The last valid content of the file.
pub(super) struct TenantsFile {
    path: PathBuf,
    site_label: String,
    bytes: Vec<u8>,
    /// `None` if it has not been valid since the start.
    document: Option<Document>,
}

impl TenantsFile {
    /// # Errors
    /// If it can't be read, or has mistakes, at the first start of a node. One that has run goes on with the settings in meta.
    pub(super) fn read(path: &Path, site_label: String, has_run: bool) -> Result<Self> {
        let mut file = Self { path: path.to_owned(), site_label, bytes: Vec::new(), document: None };
        match file.read_again() {
            Err(error) if !has_run => Err(error),
            // `follow` reads it again, and reports the error.
            Ok(_) | Err(_) => Ok(file),
        }
    }

    /// Returns whether it has changed.
    fn read_again(&mut self) -> Result<bool> {
        let file = || format!("--tenants.file: {}", self.path.display());
        let bytes = std::fs::read(&self.path).with_context(file)?;
        if bytes == self.bytes && self.document.is_some() {
            return Ok(false);
        }
        let document = Document::parse_for(&bytes, &self.site_label).with_context(file)?;
        if let Some(why) = document.warning() {
            tracing::warn!(file = %self.path.display(), why, "some settings of tenants are ignored");
        }
        self.document = Some(document);
        self.bytes = bytes;
        Ok(true)
    }

    /// Passes the policies on to retention, which decides when they take effect.
    pub(super) fn offer_policies(&self, policies: &watch::Sender<Option<Policies>>) {
        policies.send_replace(self.document.as_ref().map(Document::policies));
    }

    pub(super) fn follow(mut self, process: &Process, ingester: Arc<Ingester>) {
        let help = "Whether --tenants.file was valid when it was last read.";
        let is_valid: Gauge = process.registry.register("tenants_file_valid", help, Gauge::default());
        let state = process.shared_state(ingester.client());
        let clock = process.clock.clone();
        let policies = process.retention_policies.clone();
        process.tasks.spawn_until_stopped("tenants-file", async move {
            let mut is_stored = false;
            let mut logged = None;
            loop {
                let read = self.read_again();
                is_valid.set(read.is_ok().into());
                if matches!(read, Ok(true)) {
                    self.offer_policies(&policies);
                }
                is_stored &= !matches!(read, Ok(true)) && ingester.leads_meta();
                let mut failure = read.err().map(|error| error_chain(error.as_ref()));
                if let Some(document) = self.document.as_ref().filter(|_| !is_stored && ingester.leads_meta()) {
                    match tenant_settings::change(&state, Source::File, |it| it.clone_from(document)).await {
                        Ok(is_changed) => {
                            is_stored = true;
                            if is_changed {
                                tracing::info!(name: event::RELOAD, file = %self.path.display(), "the settings of tenants have changed");
                            }
                        }
                        Err(error) => failure = failure.or(Some(error.to_string())),
                    }
                }
                if let Some(why) = failure.as_ref().filter(|why| logged.as_ref() != Some(*why)) {
                    tracing::error!(name: event::RELOAD, why, "can't apply the settings of tenants; the previous ones stay active");
                }
                logged = failure;
                clock.sleep_about(INTERVAL).await;
            }
        });
    }
}
