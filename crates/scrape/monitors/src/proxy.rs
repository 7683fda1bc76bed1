//! Proxies.

use std::collections::BTreeMap;

use yaml::{Text, Url};

use crate::context::Scope;
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::output::Section;
use crate::references::KeyRef;
use crate::setting::Setting;

object! {
    /// The proxy of an HTTP client. Its settings are part of those of the client.
    pub(crate) struct Proxy {
        url: Option<String> = "proxyUrl",
        no_proxy: Option<String> = "noProxy",
        from_environment: Option<bool> = "proxyFromEnvironment",
        connect_header: Option<BTreeMap<String, Vec<KeyRef>>> = "proxyConnectHeader",
    }
}

impl Proxy {
    fn check_form(&self) -> Result<(), Invalid> {
        let is_given = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
        let has_url = is_given(&self.url);
        let has_exceptions = is_given(&self.no_proxy);
        let from_environment = self.from_environment == Some(true);
        let has_headers = self.connect_header.as_ref().is_some_and(|headers| !headers.is_empty());
        ensure(!has_headers || has_url || from_environment, "needs proxyUrl or proxyFromEnvironment")
            .at("proxyConnectHeader")?;
        ensure(!(from_environment && has_url), "excludes proxyFromEnvironment").at("proxyUrl")?;
        ensure(!(from_environment && has_exceptions), "excludes proxyFromEnvironment").at("noProxy")?;
        ensure(has_url || !has_exceptions, "needs proxyUrl").at("noProxy")?;
        check_url(self.url.as_deref().unwrap_or_default()).at("proxyUrl")
    }

    /// Checks that the values of headers exist.
    pub(crate) fn check_references(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        for (name, values) in self.connect_header.iter().flatten() {
            let check = || {
                ensure(!values.is_empty(), "must have a value")?;
                values.iter().enumerate().try_for_each(|(index, value)| value.check(scope).at_item(index))
            };
            check().at(name).at("proxyConnectHeader")?;
        }
        Ok(())
    }
}

/// Checks that Go can parse a URL, which may be empty, and returns it.
pub(crate) fn parse_url(text: &str) -> Result<Url, Invalid> {
    Url::parse(text).map_err(|error| Invalid::new(error.to_string()))
}

fn check_url(text: &str) -> Result<(), Invalid> {
    parse_url(text).map(|_| ())
}

impl Setting for Proxy {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_form()?;
        self.check_references(scope)
    }

    fn write(&self, section: &mut Section, _key: &'static str, scope: Scope<'_>) {
        let is_known = scope.context.since([2, 43, 0]);
        section.put_some("proxy_url", self.url.as_ref());
        section.put_if(is_known, "no_proxy", self.no_proxy.as_ref());
        section.put_if(is_known, "proxy_from_environment", self.from_environment.as_ref());
        let headers = self.connect_header.as_ref().map(|headers| {
            let value = |key: &KeyRef| scope.secret(key).unwrap_or_default();
            let values = |keys: &Vec<KeyRef>| keys.iter().map(value).collect::<Vec<_>>();
            headers.iter().map(|(name, keys)| (name.clone(), values(keys))).collect::<BTreeMap<_, _>>()
        });
        section.put_if(is_known, "proxy_connect_header", headers);
    }
}
