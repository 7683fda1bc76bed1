//! Gives Alertmanager as much of a configuration as it accepts. A reload that it refuses leaves its running configuration as it is.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use http_client::{HttpClient, HttpClientConfig, HttpError, Method, Request, StatusCode, Uri};
use kubernetes::ObjectKey;
use stdx::Clock;

use crate::base::{Base, BaseError};
use crate::part::Part;

/// A reload waits for the notifications that are being sent.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The largest message of Alertmanager: it may quote a whole object.
const ANSWER_BYTES: u64 = 16 << 20;

/// The parts by object, which is also the order of their routes.
pub type Parts = BTreeMap<ObjectKey, Part>;

/// Keeps the configuration files of one Alertmanager.
pub struct Loader {
    client: HttpClient,
    reload_url: Uri,
    folder: PathBuf,
    /// What Alertmanager has last accepted.
    base: Base,
    parts: Parts,
}

/// The messages of Alertmanager about what it has refused. They may contain credentials.
#[derive(Debug, Default)]
pub struct Refusals {
    /// About the base. The previous one stays.
    pub base: Option<String>,
    /// About the objects that are left out.
    pub parts: BTreeMap<ObjectKey, String>,
}

/// Why it is unknown whether Alertmanager accepts a configuration.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The files can't be written.
    #[error(transparent)]
    Files(#[from] BaseError),
    /// It does not answer.
    #[error("reload Alertmanager")]
    Request(#[from] HttpError),
    /// It answers with this unexpected status.
    #[error("reload Alertmanager: status {0}")]
    Status(StatusCode),
    /// A file that the configuration names has changed.
    #[error("the configuration that Alertmanager had accepted no longer loads: see its log")]
    NoLongerValid,
}

#[derive(PartialEq)]
enum Verdict {
    Accepted,
    Refused(String),
}

impl Loader {
    /// A loader for an Alertmanager that reads `alertmanager.yaml` in this folder, and was started with this base.
    ///
    /// # Errors
    /// If there can be no HTTP client.
    pub fn new(reload_url: Uri, folder: PathBuf, base: Base, clock: Clock) -> Result<Self, HttpError> {
        let client = HttpClient::new(HttpClientConfig::default(), clock)?;
        Ok(Self { client, reload_url, folder, base, parts: Parts::new() })
    }

    pub(crate) fn base(&self) -> &Base {
        &self.base
    }

    /// Loads what Alertmanager accepts of a configuration. Afterwards the folder has files with which it can start.
    ///
    /// # Errors
    /// If the files can't be written, or Alertmanager does not answer.
    pub async fn load(&mut self, base: &Base, parts: &Parts) -> Result<Refusals, LoadError> {
        let outcome = self.search(base, parts).await;
        if outcome.is_err() {
            self.base.write(&Vec::from_iter(self.parts.values()), &self.folder)?;
        }
        outcome
    }

    /// Tries everything, and then one change at a time, so that unchanged objects keep their routes.
    async fn search(&mut self, base: &Base, parts: &Parts) -> Result<Refusals, LoadError> {
        let mut refusals = Refusals::default();
        let Verdict::Refused(message) = self.offer(base.clone(), parts.clone()).await? else {
            return Ok(refusals);
        };
        self.offer_without_named(base, parts.clone(), message).await?;
        self.parts.retain(|key, _| parts.contains_key(key));
        if *base != self.base && self.offer(base.clone(), self.parts.clone()).await? != Verdict::Accepted {
            // An object may need a global setting that the new base lacks.
            if let Verdict::Refused(message) = self.offer(base.clone(), Parts::new()).await? {
                refusals.base = Some(message);
            }
        }
        for (key, part) in parts {
            if self.parts.get(key) == Some(part) {
                continue;
            }
            let mut candidate = self.parts.clone();
            candidate.insert(key.clone(), part.clone());
            if let Verdict::Refused(message) = self.offer(self.base.clone(), candidate).await? {
                self.parts.remove(key);
                refusals.parts.insert(key.clone(), message);
            }
        }
        match self.offer(self.base.clone(), self.parts.clone()).await? {
            Verdict::Accepted => Ok(refusals),
            Verdict::Refused(_) => Err(LoadError::NoLongerValid),
        }
    }

    /// Tries all but the new objects whose receivers or time intervals a refusal names. After a start, all objects are new, and
    /// adding them one at a time would meanwhile send their alerts to the receivers of the base.
    async fn offer_without_named(
        &mut self,
        base: &Base,
        mut parts: Parts,
        mut message: String,
    ) -> Result<(), LoadError> {
        loop {
            let count = parts.len();
            parts.retain(|key, _| self.parts.contains_key(key) || !message.contains(&format!("\"{key}/")));
            if parts.len() == count {
                return Ok(());
            }
            match self.offer(base.clone(), parts.clone()).await? {
                Verdict::Accepted => return Ok(()),
                Verdict::Refused(next) => message = next,
            }
        }
    }

    async fn offer(&mut self, base: Base, parts: Parts) -> Result<Verdict, LoadError> {
        base.write(&Vec::from_iter(parts.values()), &self.folder)?;
        let request =
            Request { method: Method::POST, max_bytes: ANSWER_BYTES, ..Request::get(self.reload_url.clone(), TIMEOUT) };
        let response = self.client.send(request).await?;
        match response.status {
            StatusCode::OK => {
                self.base = base;
                self.parts = parts;
                Ok(Verdict::Accepted)
            }
            StatusCode::INTERNAL_SERVER_ERROR => {
                let body = response.decoded(ANSWER_BYTES)?;
                Ok(Verdict::Refused(String::from_utf8_lossy(&body).trim().to_owned()))
            }
            status => Err(LoadError::Status(status)),
        }
    }
}
