//! HTTP clients of service discovery.

use crate::context::Scope;
use crate::credentials::{Authorization, BasicAuth};
use crate::invalid::{At, Invalid, ensure};
use crate::oauth2::OAuth2;
use crate::output::Section;
use crate::proxy::{Proxy, parse_url};
use crate::references::KeyRef;
use crate::setting::{Setting, Settings, settings};
use crate::tls::Tls;

settings! {
    /// A client with all settings.
    pub(super) struct Client {
        basic_auth: Option<BasicAuth> = "basicAuth",
        token_client: TokenClient = inline,
    }
}

settings! {
    /// A client that authenticates with a token.
    pub(super) struct TokenClient {
        authorization: Option<Authorization> = "authorization",
        oauth2: Option<OAuth2> = "oauth2",
        proxy: Proxy = inline,
        connection: Connection = inline,
    }
}

settings! {
    /// How a client connects.
    pub(super) struct Connection {
        tls_config: Option<Tls> = "tlsConfig",
        follow_redirects: Option<bool> = "followRedirects",
        enable_http2: Option<bool> = "enableHTTP2",
    }
}

macro_rules! groups {
    ($($name:ident),*) => {
        $(impl Setting for $name {
            fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
                self.check_settings(scope)
            }

            fn write(&self, section: &mut Section, _key: &'static str, scope: Scope<'_>) {
                self.write_settings(section, scope);
            }
        })*
    };
}

groups!(Client, TokenClient, Connection);

settings! {
    /// Keys for one of Amazon's services. One alone is not used.
    pub(super) struct AccessKeys {
        access_key: Option<KeyRef> = "accessKey",
        secret_key: Option<KeyRef> = "secretKey",
    }
}

impl Setting for AccessKeys {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_settings(scope)
    }

    fn write(&self, section: &mut Section, _key: &'static str, scope: Scope<'_>) {
        if self.access_key.is_some() && self.secret_key.is_some() {
            self.write_settings(section, scope);
        }
    }
}

/// Checks a URL that needs a scheme and a host.
pub(super) fn check_server(url: &str, field: &str) -> Result<(), Invalid> {
    let check = || {
        let url = parse_url(url)?;
        ensure(!url.scheme().is_empty() && !url.host().is_empty(), "needs a scheme and a host")
    };
    check().at(field)
}
