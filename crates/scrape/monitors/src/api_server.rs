//! How service discovery reaches the API server.

use crate::context::Scope;
use crate::invalid::{At, Invalid};
use crate::output::Section;
use crate::prometheus::ApiServer;
use crate::setting::Setting;

impl ApiServer {
    /// Checks the settings. The operator does not check how those of the proxy fit together.
    pub(crate) fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.basic_auth.check(scope).at("basicAuth")?;
        self.authorization.check(scope).at("authorization")?;
        self.tls.check(scope).at("tlsConfig")?;
        if scope.context.is_for_operator() { self.proxy.check_references(scope) } else { self.proxy.check(scope) }
    }

    /// Adds the settings to those of service discovery.
    pub(crate) fn write(&self, section: &mut Section, scope: Scope<'_>) {
        let given = |text| Some(text).filter(|text: &&String| !text.is_empty());
        section.put("api_server", &self.host);
        self.basic_auth.write(section, "basic_auth", scope);
        section.put_some("bearer_token", given(&self.bearer_token.0));
        section.put_some("bearer_token_file", given(&self.bearer_token_file));
        self.authorization.write(section, "authorization", scope);
        self.tls.write(section, "tls_config", scope);
        self.proxy.write(section, "", scope);
    }
}
