//! OAuth 2.

use std::collections::BTreeMap;

use crate::context::Scope;
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::output::Section;
use crate::proxy::Proxy;
use crate::references::{KeyRef, ValueRef};
use crate::setting::Setting;
use crate::tls::Tls;

object! {
    /// How to get tokens.
    pub(crate) struct OAuth2 {
        client_id: ValueRef = "clientId",
        client_secret: KeyRef = "clientSecret",
        token_url: String = "tokenUrl",
        scopes: Vec<String> = "scopes",
        endpoint_params: BTreeMap<String, String> = "endpointParams",
        tls: Option<Tls> = "tlsConfig",
        proxy: Proxy = inline,
    }
}

impl Setting for OAuth2 {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        ensure(!self.token_url.is_empty(), "must not be empty").at("tokenUrl")?;
        ensure(self.client_id.is_some(), "must refer to a Secret or to a ConfigMap").at("clientId")?;
        self.client_id.check().at("clientId")?;
        scope.value(&self.client_id).at("clientId")?;
        scope.secret(&self.client_secret).at("clientSecret")?;
        self.proxy.check(scope)?;
        self.tls.check(scope).at("tlsConfig")
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let (Ok(id), Ok(secret)) = (scope.value(&self.client_id), scope.secret(&self.client_secret)) else { return };
        let mut oauth2 = Section::default();
        oauth2.put("client_id", id);
        oauth2.put("client_secret", secret);
        oauth2.put("token_url", &self.token_url);
        self.scopes.write(&mut oauth2, "scopes", scope);
        self.endpoint_params.write(&mut oauth2, "endpoint_params", scope);
        if scope.context.since([2, 43, 0]) {
            self.proxy.write(&mut oauth2, "", scope);
            self.tls.write(&mut oauth2, "tls_config", scope);
        }
        section.put_if(scope.context.since([2, 27, 0]), key, Some(oauth2));
    }
}
