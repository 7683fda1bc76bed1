//! TLS.

mod certificates;

use crate::context::{Context, Scope};
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::output::Section;
use crate::references::{KeyRef, ValueRef};
use crate::setting::Setting;

object! {
    /// How an HTTP client uses TLS.
    pub(crate) struct Tls {
        ca: ValueRef = "ca",
        cert: ValueRef = "cert",
        key: Option<KeyRef> = "keySecret",
        server_name: Option<String> = "serverName",
        insecure_skip_verify: Option<bool> = "insecureSkipVerify",
        min_version: Option<String> = "minVersion",
        max_version: Option<String> = "maxVersion",
    }
}

object! {
    /// How an HTTP client uses TLS, for settings that may name files.
    pub(crate) struct FileTls {
        tls: Tls = inline,
        ca_file: String = "caFile",
        cert_file: String = "certFile",
        key_file: String = "keyFile",
    }
}

/// The folder in which Prometheus' pods have the certificates of objects.
const ASSETS: &str = "/etc/prometheus/certs";

impl From<Tls> for FileTls {
    fn from(tls: Tls) -> Self {
        Self { tls, ..Self::default() }
    }
}

impl FileTls {
    /// Whether any file is named.
    pub(crate) fn has_files(&self) -> bool {
        [&self.ca_file, &self.cert_file, &self.key_file].into_iter().any(|file| !file.is_empty())
    }

    /// Checks that an object may name these files.
    pub(crate) fn check_files(&self, context: &Context<'_>) -> Result<(), Invalid> {
        context.check_file(&self.ca_file).at("caFile")?;
        context.check_file(&self.cert_file).at("certFile")?;
        context.check_file(&self.key_file).at("keyFile")
    }

    /// Takes the files of `class` for certificates and keys that these settings lack.
    pub(crate) fn inherit_files(&mut self, class: &Self) {
        if !self.tls.ca.is_some() && self.ca_file.is_empty() {
            self.ca_file.clone_from(&class.ca_file);
        }
        if !self.tls.cert.is_some() && self.cert_file.is_empty() {
            self.cert_file.clone_from(&class.cert_file);
        }
        if self.tls.key.is_none() && self.key_file.is_empty() {
            self.key_file.clone_from(&class.key_file);
        }
    }

    /// Checks what can be checked without references.
    pub(crate) fn check_form(&self) -> Result<(), Invalid> {
        let tls = &self.tls;
        tls.ca.check().at("ca")?;
        tls.cert.check().at("cert")?;
        let versions = tls.max_version.as_ref().zip(tls.min_version.as_ref());
        ensure(versions.is_none_or(|(max, min)| max >= min), "must not be below minVersion").at("maxVersion")?;
        ensure(!tls.ca.is_some() || self.ca_file.is_empty(), "excludes ca").at("caFile")?;
        ensure(!tls.cert.is_some() || self.cert_file.is_empty(), "excludes cert").at("certFile")?;
        ensure(tls.key.is_none() || self.key_file.is_empty(), "excludes keySecret").at("keyFile")?;
        let has_cert = tls.cert.is_some() || !self.cert_file.is_empty();
        let has_key = tls.key.is_some() || !self.key_file.is_empty();
        ensure(has_key || !has_cert, "needs a key").at("cert")?;
        ensure(has_cert || !has_key, "needs a certificate").at("keySecret")
    }
}

impl Setting for FileTls {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_form()?;
        let ca = scope.value(&self.tls.ca).at("ca")?;
        let cert = scope.value(&self.tls.cert).at("cert")?;
        let key = self.tls.key.as_ref().map_or(Ok(String::new()), |key| scope.secret(key)).at("keySecret")?;
        if !ca.is_empty() {
            certificates::check_authority(&ca).at("ca")?;
        }
        if !cert.is_empty() && !key.is_empty() {
            certificates::check_pair(&cert, &key).at("cert")?;
        }
        Ok(())
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let mut tls = self.tls.section(scope);
        for (key, file) in [("ca_file", &self.ca_file), ("cert_file", &self.cert_file), ("key_file", &self.key_file)] {
            tls.put_some(key, Some(file).filter(|file| !file.is_empty()));
        }
        section.put(key, tls);
    }
}

impl Tls {
    fn section(&self, scope: Scope<'_>) -> Section {
        let context = scope.context;
        let mut tls = Section::default();
        tls.put_some("insecure_skip_verify", self.insecure_skip_verify);
        let key = self.key.clone().map(|key| ValueRef { secret: Some(key), config_map: None }).unwrap_or_default();
        let values = [("ca", "ca_file", &self.ca), ("cert", "cert_file", &self.cert), ("key", "key_file", &key)];
        for (inline, file, value) in values.into_iter().filter(|(_, _, value)| value.is_some()) {
            if context.is_for_operator() {
                tls.put(file, asset_path(value, scope.namespace));
            } else {
                tls.put_some(inline, scope.value(value).ok());
            }
        }
        tls.put_some("server_name", self.server_name.as_ref().filter(|name| !name.is_empty()));
        tls.put_if(context.since([2, 35, 0]), "min_version", self.min_version.as_ref());
        tls.put_if(context.since([2, 41, 0]), "max_version", self.max_version.as_ref());
        tls
    }
}

/// The file in which Prometheus' pods have a value.
fn asset_path(value: &ValueRef, namespace: &str) -> String {
    match (&value.secret, &value.config_map) {
        (Some(KeyRef { name, key }), _) => format!("{ASSETS}/0_{namespace}_{name}_{key}"),
        (None, Some(KeyRef { name, key })) => format!("{ASSETS}/1_{namespace}_{name}_{key}"),
        (None, None) => String::new(),
    }
}

impl Setting for Tls {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        FileTls::from(self.clone()).check(scope)
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        section.put(key, self.section(scope));
    }
}
