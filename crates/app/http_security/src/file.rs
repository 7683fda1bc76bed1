//! The web configuration file, read again when it changes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::RealFiles;
use config::web::WebConfig;
use parking_lot::Mutex;
use stdx::Clock;

use crate::error::InvalidWebConfig;
use crate::rate_limit::RateLimit;
use crate::tls::{self, Material, Settings};

/// The security settings of an HTTP server. Cheap to clone; clones share the loaded file.
#[derive(Clone)]
pub struct WebSecurity(Arc<Inner>);

struct Inner {
    path: PathBuf,
    clock: Clock,
    loaded: Mutex<Loaded>,
    /// As in Prometheus, it can't be changed while the server runs.
    rate_limit: Option<RateLimit>,
}

struct Loaded {
    text: Vec<u8>,
    config: Arc<WebConfig>,
    /// The certificates and keys, and the settings made of them; `None` without TLS.
    tls: Option<(Material, Settings)>,
}

impl WebSecurity {
    /// Loads the file.
    ///
    /// # Errors
    /// All mistakes in it, or why its certificates can't be used.
    pub fn load(path: &Path, clock: Clock) -> Result<Self, InvalidWebConfig> {
        let loaded = Loaded::read(path)?;
        let rate_limit = RateLimit::new(&loaded.config.rate_limit, clock.clone());
        Ok(Self(Arc::new(Inner { path: path.to_owned(), clock, loaded: Mutex::new(loaded), rate_limit })))
    }

    /// The current settings. The file is read on each call, and parsed if it has changed.
    ///
    /// # Errors
    /// If the file can't be read or has mistakes: no request is served until it is repaired.
    pub(crate) fn current(&self) -> Result<Arc<WebConfig>, InvalidWebConfig> {
        let text = read(&self.0.path)?;
        let mut loaded = self.0.loaded.lock();
        if loaded.text != text {
            *loaded = Loaded::read(&self.0.path)?;
        }
        Ok(loaded.config.clone())
    }

    /// The TLS settings for a new connection; `None` if it is plain text. Certificates are read again.
    ///
    /// # Errors
    /// As [`Self::current`].
    pub(crate) fn tls(&self) -> Result<Option<Settings>, InvalidWebConfig> {
        let config = self.current()?;
        if !config.tls.is_on() {
            return Ok(None);
        }
        let material = Material::read(&config.tls)?;
        let mut loaded = self.0.loaded.lock();
        if let Some((known, settings)) = &loaded.tls
            && *known == material
        {
            return Ok(Some(settings.clone()));
        }
        let settings = tls::server_config(&config, &material)?;
        loaded.tls = Some((material, settings.clone()));
        Ok(Some(settings))
    }

    /// When the certificate of the server expires, in seconds since 1970; `None` without TLS. Certificates are read again.
    ///
    /// # Errors
    /// If the files can't be read or have mistakes.
    pub fn expiry_s(&self) -> Result<Option<i64>, InvalidWebConfig> {
        Ok(self.tls()?.and_then(|settings| settings.expiry_s))
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.0.clock
    }

    /// Whether the server speaks TLS.
    pub fn has_tls(&self) -> bool {
        self.0.loaded.lock().config.tls.is_on()
    }

    /// Whether clients need a name and a password.
    pub fn has_users(&self) -> bool {
        !self.0.loaded.lock().config.users.is_empty()
    }

    pub(crate) fn rate_limit(&self) -> Option<&RateLimit> {
        self.0.rate_limit.as_ref()
    }
}

impl Loaded {
    fn read(path: &Path) -> Result<Self, InvalidWebConfig> {
        let text = read(path)?;
        let config = config::load_web(path, &RealFiles)?;
        let tls = if config.tls.is_on() {
            let material = Material::read(&config.tls)?;
            let settings = tls::server_config(&config, &material)?;
            Some((material, settings))
        } else {
            None
        };
        Ok(Self { text, config: Arc::new(config), tls })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, InvalidWebConfig> {
    std::fs::read(path).map_err(|error| InvalidWebConfig::Read(path.to_owned(), error))
}
