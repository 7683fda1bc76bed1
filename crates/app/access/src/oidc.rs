//! Tokens of an OpenID Connect provider.

mod discovery;
mod login;

use std::path::Path;
use std::sync::Arc;

use http_client::{HttpClient, HttpClientConfig, Proxy, Source, TlsConfig};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, Validation};
use serde_json::Value;
use stdx::Clock;

use self::discovery::Discovery;
pub(crate) use self::login::session_token;
pub use self::login::{Login, Redirect};
use crate::Denial;
use crate::error::InvalidFile;
use crate::file::{Oidc, read_secret};

/// How far the clocks of the provider and of this process may differ.
const LEEWAY_MS: i64 = 30_000;
/// What precedes the subject in the name of a token without the claim for names, such as that of a machine.
const BY_SUBJECT: &str = "sub:";
const TOO_MANY_GROUPS: &str = "the provider has left the groups out of the token, because the user has too many (Entra: over 200). Let it \
                               send only the groups that are assigned to the application, or use roles";

/// A provider, with the settings for it.
pub(crate) struct Provider {
    settings: Oidc,
    client_secret: Option<String>,
    client: HttpClient,
    discovery: Arc<Discovery>,
    clock: Clock,
}

/// What a valid token says.
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) groups: Vec<String>,
    /// Why the token may match no entry although it is meant to.
    pub(crate) lack: Option<String>,
    pub(crate) expires_ms: i64,
    nonce: Option<String>,
}

impl Provider {
    /// Takes over the keys of `former` if it has the same issuer, so that a reload needs no provider.
    pub(crate) fn new(
        settings: Oidc,
        folder: &Path,
        clock: &Clock,
        former: Option<&Self>,
    ) -> Result<Self, InvalidFile> {
        let read = |setting, path: &str| {
            (!path.is_empty()).then(|| read_secret(folder, setting, path)).transpose().map_err(InvalidFile::OidcFile)
        };
        let config = HttpClientConfig {
            tls: TlsConfig { ca: read("ca_file", &settings.ca_file)?.map(Source::Text), ..TlsConfig::default() },
            proxy: Proxy::FromEnvironment { connect_headers: Vec::new() },
            // A redirect could lead to a URL without TLS.
            follow_redirects: false,
            ..HttpClientConfig::default()
        };
        let client = HttpClient::new(config, clock.clone()).map_err(InvalidFile::OidcClient)?;
        let discovery = match former.filter(|former| former.issuer() == settings.issuer) {
            Some(former) => former.discovery.clone(),
            None => Arc::new(Discovery::new(&settings.issuer, clock.clone())),
        };
        Ok(Self {
            client_secret: read("client_secret_file", &settings.client_secret_file)?,
            settings,
            client,
            discovery,
            clock: clock.clone(),
        })
    }

    fn issuer(&self) -> &str {
        &self.settings.issuer
    }

    /// The names under which the provider signs tokens with its keys. Entra has another one for access tokens.
    pub(crate) fn issuers(&self) -> impl Iterator<Item = &String> {
        self.settings.other_issuers.iter().chain([&self.settings.issuer])
    }

    /// # Errors
    /// If the token is invalid, or the keys of the provider are not known.
    pub(crate) async fn verify(&self, token: &str) -> Result<Identity, Denial> {
        let header = jsonwebtoken::decode_header(token).map_err(|error| refusal(error.kind()))?;
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(Denial::unauthenticated(
                "the token is signed with a shared secret, not with a key of the provider",
            ));
        }
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&self.issuers().collect::<Vec<_>>());
        let audiences =
            self.settings.audiences.iter().chain([&self.settings.client_id]).filter(|name| !name.is_empty());
        validation.set_audience(&audiences.collect::<Vec<_>>());
        validation.set_required_spec_claims(&["iss", "aud"]);
        // The library would read the system's clock.
        validation.validate_exp = false;
        let document = self.discovery.document(&self.client, header.kid.as_deref()).await?;
        let mut fault = Denial::unauthenticated("the token is signed with a key that the provider does not list");
        for key in document.keys_named(header.kid.as_deref()) {
            match jsonwebtoken::decode::<Value>(token, key, &validation) {
                Ok(decoded) => return self.identity_in(&decoded.claims),
                Err(error) => fault = refusal(error.kind()),
            }
        }
        Err(fault)
    }

    fn identity_in(&self, claims: &Value) -> Result<Identity, Denial> {
        let now_ms = self.clock.wall_ms();
        let expires = claims["exp"].as_f64().ok_or_else(|| Denial::unauthenticated("the token lacks the claim exp"))?;
        let expires_ms = ms_of(expires).saturating_add(LEEWAY_MS);
        if now_ms >= expires_ms {
            return Err(Denial::unauthenticated("the token has expired"));
        }
        if claims["nbf"].as_f64().is_some_and(|start| ms_of(start) > now_ms.saturating_add(LEEWAY_MS)) {
            return Err(Denial::unauthenticated("the token is not valid yet"));
        }
        let Oidc { username_claim, groups_claim, .. } = &self.settings;
        let text = |name| claim(claims, name).as_str().filter(|text| !text.is_empty());
        let lacks_name = || format!("the token lacks the claim {username_claim}");
        let (name, mut lack) = match (text(username_claim), text("sub")) {
            (Some(name), _) if username_claim != "sub" && name.starts_with(BY_SUBJECT) => {
                return Err(Denial::Unauthenticated(format!(
                    "the claim {username_claim} must not begin with {BY_SUBJECT}"
                )));
            }
            (Some(name), _) => (name.to_owned(), None),
            (None, Some(subject)) => (format!("{BY_SUBJECT}{subject}"), Some(lacks_name())),
            (None, None) => return Err(Denial::Unauthenticated(lacks_name())),
        };
        if claims["_claim_names"].get(groups_claim).is_some() || claims["hasgroups"] == true {
            lack = Some(TOO_MANY_GROUPS.to_owned());
        }
        // Some providers let users enter any address, and some write the claim as a string.
        if username_claim == "email"
            && text("email").is_some()
            && (claims["email_verified"] == false || claims["email_verified"] == "false")
        {
            return Err(Denial::unauthenticated("the provider has not verified the e-mail address in the token"));
        }
        let groups = match claim(claims, groups_claim) {
            Value::Array(all) => all.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            one => one.as_str().map(str::to_owned).into_iter().collect(),
        };
        Ok(Identity { name, groups, lack, expires_ms, nonce: claims["nonce"].as_str().map(str::to_owned) })
    }
}

/// The claim with a name, or else at a path such as `realm_access.roles`.
fn claim<'a>(claims: &'a Value, name: &str) -> &'a Value {
    claims.get(name).unwrap_or_else(|| name.split('.').fold(claims, |object, key| &object[key]))
}

/// The messages of the library may quote the token.
fn refusal(fault: &ErrorKind) -> Denial {
    Denial::Unauthenticated(match fault {
        ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => "the signature of the token is wrong".to_owned(),
        ErrorKind::InvalidAudience => "the token is for another audience".to_owned(),
        ErrorKind::InvalidIssuer => "the token is of another issuer".to_owned(),
        ErrorKind::MissingRequiredClaim(name) => format!("the token lacks the claim {name}"),
        _ => "the token is no JWT with a supported signature".to_owned(),
    })
}

/// The time of a claim in milliseconds.
pub(crate) fn ms_of(seconds: f64) -> i64 {
    (seconds * 1000.0) as i64
}
