//! The active access file, and the users of requests.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use http::{Extensions, HeaderMap};
use parking_lot::RwLock;
use stdx::Clock;

use crate::credentials::{Authorization, authorization, forwarded_id_token};
use crate::error::{InvalidFile, LoadError};
use crate::file::File;
use crate::oidc::{Provider, ms_of, session_token};
use crate::service_accounts::{ServiceAccounts, account_of};
use crate::users::{Subject, Users};
use crate::verified::{TokenHash, Verified, hash_of};
use crate::{CertificateNames, Denial, Grant, Login, Method, PasswordUser, User};

/// The access control of a process. Cheap to clone; clones share the loaded file.
#[derive(Clone)]
pub struct Access(Arc<Inner>);

struct Inner {
    path: PathBuf,
    clock: Clock,
    loaded: RwLock<Arc<Loaded>>,
}

/// One version of the file.
struct Loaded {
    at_ms: i64,
    users: Users,
    has_passwords: bool,
    provider: Option<Arc<Provider>>,
    service_accounts: Option<ServiceAccounts>,
    bearers: Verified,
    sessions: Verified,
    clock: Clock,
}

/// What a JWT says before it is verified, which only decides who verifies it.
#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct Unverified {
    iss: String,
    sub: String,
    exp: Option<f64>,
}

impl Access {
    /// Loads the file, and those that it names. No server is asked before the first token.
    ///
    /// # Errors
    /// The mistakes in the file, after its path. A token file that can't be used is no error: it locks out only its user.
    pub fn load(path: &Path, clock: Clock) -> Result<Self, LoadError> {
        let loaded = Loaded::read(path, &clock, None)?;
        Ok(Self(Arc::new(Inner { path: path.to_owned(), clock, loaded: RwLock::new(Arc::new(loaded)) })))
    }

    /// Reports the token files that [`Self::load`] could not use, once.
    ///
    /// # Errors
    /// If there are any.
    pub fn check_tokens(&self) -> Result<(), LoadError> {
        let checked = self.current().users.take_token_faults();
        checked.map_err(|error| LoadError::RevokedTokens(self.0.path.clone(), error.into()))
    }

    /// The entries of the file, and when it was loaded, in ms.
    pub fn grants(&self) -> (Vec<Arc<Grant>>, i64) {
        let loaded = self.current();
        (loaded.users.grants().to_vec(), loaded.at_ms)
    }

    /// When the file was loaded, in ms.
    pub fn loaded_ms(&self) -> i64 {
        self.current().at_ms
    }

    /// Loads the files again. All later requests are decided by them.
    ///
    /// # Errors
    /// As [`Self::load`]. The active version stays then, unless only token files are at fault: to delete or empty one revokes
    /// its token.
    pub fn reload(&self) -> Result<(), LoadError> {
        let loaded = Loaded::read(&self.0.path, &self.0.clock, self.current().provider.as_ref())?;
        *self.0.loaded.write() = Arc::new(loaded);
        self.check_tokens()
    }

    /// The user of a request. The first credentials that it has decide: a header, the cookie of a login, a client certificate.
    ///
    /// # Errors
    /// If these are wrong or can't be verified, or no entry applies.
    pub async fn authenticate(&self, headers: &HeaderMap, extensions: &Extensions) -> Result<Arc<User>, Denial> {
        let loaded = self.current();
        let forwarded = forwarded_id_token(headers).filter(|_| loaded.provider.is_some());
        match (authorization(headers)?, forwarded) {
            (_, Some(token)) | (Some(Authorization::Bearer(token)), None) => loaded.of_bearer(token).await,
            (Some(Authorization::Basic), None) => match extensions.get() {
                Some(PasswordUser(name)) => {
                    loaded.users.find(name, Method::Password, [Subject::Password(name.clone())])
                }
                None => Err(Denial::unauthenticated("the name or the password is wrong")),
            },
            (None, None) => match loaded.provider.as_ref().zip(session_token(headers)) {
                Some((provider, token)) => loaded.of_session(provider, &token).await,
                None => loaded.of_connection(extensions.get()),
            },
        }
    }

    /// The login of the web pages, if the file has one.
    pub fn login(&self) -> Option<Login> {
        self.current().provider.clone().and_then(Login::of)
    }

    /// Whether some users have a password.
    pub fn has_passwords(&self) -> bool {
        self.current().has_passwords
    }

    fn current(&self) -> Arc<Loaded> {
        self.0.loaded.read().clone()
    }
}

impl std::fmt::Debug for Access {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Access").field(&self.0.path).finish()
    }
}

impl Loaded {
    fn read(path: &Path, clock: &Clock, former: Option<&Arc<Provider>>) -> Result<Self, LoadError> {
        let bytes = std::fs::read(path).map_err(|error| LoadError::Read(path.to_owned(), error))?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let loaded = File::parse(&bytes).and_then(|file| Self::new(file, folder, clock, former));
        loaded.map_err(|error| LoadError::Invalid(path.to_owned(), error.into()))
    }

    fn new(file: File, folder: &Path, clock: &Clock, former: Option<&Arc<Provider>>) -> Result<Self, InvalidFile> {
        let provider = file.oidc.map(|settings| Provider::new(settings, folder, clock, former.map(Arc::as_ref)));
        let has_accounts = file.users.iter().any(|entry| !entry.service_accounts.is_empty());
        Ok(Self {
            at_ms: clock.wall_ms(),
            users: Users::new(&file.users, file.combine_matchers, folder)?,
            has_passwords: file.users.iter().any(|entry| !entry.basic_auth_users.is_empty()),
            provider: provider.transpose()?.map(Arc::new),
            service_accounts: has_accounts
                .then(|| ServiceAccounts::new(&file.kubernetes, folder, clock))
                .transpose()?,
            bearers: Verified::default(),
            sessions: Verified::default(),
            clock: clock.clone(),
        })
    }

    fn of_connection(&self, certificate: Option<&CertificateNames>) -> Result<Arc<User>, Denial> {
        let names = certificate.map_or(&[][..], |names| &names.0);
        let subject = |name: &String| Subject::Certificate(name.clone());
        // A certificate that no entry names may be that of a proxy, whose clients have credentials of their own.
        if let Some(name) = names.iter().find(|name| self.users.has(&subject(name))) {
            return self.users.find(name, Method::Certificate, names.iter().map(subject));
        }
        self.users.find("anonymous", Method::Anonymous, [Subject::Anonymous]).map_err(|_| match names {
            [] => Denial::unauthenticated("the request has no credentials"),
            names => Denial::Unauthenticated(format!(
                "no entry of the access file has a name of the certificate: {}",
                names.join(", ")
            )),
        })
    }

    async fn of_bearer(&self, token: &str) -> Result<Arc<User>, Denial> {
        let hash = hash_of(token);
        match self.users.with_token(&hash).or_else(|| self.bearers.get(&hash, self.clock.wall_ms())) {
            Some(user) => Ok(user),
            // The future is large, and seldom needed.
            None => Box::pin(self.of_new_bearer(token, hash)).await,
        }
    }

    async fn of_new_bearer(&self, token: &str, hash: TokenHash) -> Result<Arc<User>, Denial> {
        let claimed: Unverified = jsonwebtoken::dangerous::insecure_decode_claims(token)
            .map_err(|_| Denial::unauthenticated("the token is not known"))?;
        let (user, expires_ms) = match &self.provider {
            Some(provider) if provider.issuers().any(|issuer| *issuer == claimed.iss) => {
                self.of_oidc(provider, token, Method::Oidc).await?
            }
            _ => (self.of_service_account(token, &claimed.sub).await?, claimed.exp.map_or(i64::MAX, ms_of)),
        };
        self.bearers.insert(hash, user.clone(), self.clock.wall_ms(), expires_ms);
        Ok(user)
    }

    async fn of_session(&self, provider: &Provider, token: &str) -> Result<Arc<User>, Denial> {
        let hash = hash_of(token);
        if let Some(user) = self.sessions.get(&hash, self.clock.wall_ms()) {
            return Ok(user);
        }
        let (user, expires_ms) = Box::pin(self.of_oidc(provider, token, Method::Session)).await?;
        self.sessions.insert(hash, user.clone(), self.clock.wall_ms(), expires_ms);
        Ok(user)
    }

    /// The user, and when the token expires.
    async fn of_oidc(&self, provider: &Provider, token: &str, method: Method) -> Result<(Arc<User>, i64), Denial> {
        let identity = provider.verify(token).await?;
        let subjects =
            identity.groups.into_iter().map(Subject::OidcGroup).chain([Subject::OidcUser(identity.name.clone())]);
        match (self.users.find(&identity.name, method, subjects), identity.lack) {
            (Err(Denial::Forbidden(why)), Some(lack)) => Err(Denial::Forbidden(format!("{why}: {lack}"))),
            (user, _) => Ok((user?, identity.expires_ms)),
        }
    }

    async fn of_service_account(&self, token: &str, subject: &str) -> Result<Arc<User>, Denial> {
        let Some((accounts, (namespace, name))) = self.service_accounts.as_ref().zip(account_of(subject)) else {
            return Err(Denial::unauthenticated("the token is of an issuer that is not known"));
        };
        let account = format!("{namespace}/{name}");
        let subjects = [account.clone(), format!("{namespace}/*")].map(Subject::ServiceAccount);
        // Kubernetes is asked only about tokens that would be of use. Until it has answered, the sender learns nothing about the file.
        match self.users.find(&account, Method::ServiceAccount, subjects) {
            Ok(user) if accounts.confirms(token, subject).await? => Ok(user),
            _ => Err(Denial::unauthenticated(
                "Kubernetes does not accept the token, or its account is in no entry of the access file",
            )),
        }
    }
}
