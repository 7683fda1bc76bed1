//! Names, passwords and tokens.

use serde_json::Value;

use crate::context::Scope;
use crate::invalid::{At, Invalid, ensure};
use crate::json::{Json, object};
use crate::output::Section;
use crate::references::KeyRef;
use crate::setting::Setting;

object! {
    /// A name and a password.
    pub(crate) struct BasicAuth {
        username: KeyRef = "username",
        password: KeyRef = "password",
    }
}

object! {
    /// The header `Authorization`.
    pub(crate) struct Authorization {
        scheme: String = "type",
        pub(crate) credentials: Option<KeyRef> = "credentials",
    }
}

object! {
    /// The header `Authorization`, for settings that may name files.
    pub(crate) struct FileAuthorization {
        pub(crate) authorization: Authorization = inline,
        pub(crate) credentials_file: String = "credentialsFile",
    }
}

/// A secret that is written itself.
impl Setting for KeyRef {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        scope.secret(self).map(|_| ())
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        section.put(key, scope.secret(self).unwrap_or_default());
    }
}

impl Setting for BasicAuth {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.username.check(scope).at("username")?;
        self.password.check(scope).at("password")
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let mut basic = Section::default();
        self.username.write(&mut basic, "username", scope);
        self.password.write(&mut basic, "password", scope);
        section.put(key, basic);
    }
}

/// A token. References without a name are ignored: old generators of manifests wrote them.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct BearerToken(KeyRef);

impl BearerToken {
    /// Whether there is one.
    pub(crate) fn is_given(&self) -> bool {
        !self.0.name.is_empty()
    }
}

impl Json for BearerToken {
    fn read(value: &Value) -> Result<Self, Invalid> {
        KeyRef::read(value).map(Self)
    }
}

impl Setting for BearerToken {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        if self.is_given() { self.0.check(scope) } else { Ok(()) }
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        section.put_some(key, self.is_given().then_some(&self.0).and_then(|token| scope.secret(token).ok()));
    }
}

impl Authorization {
    /// The scheme, `Bearer` if none is given.
    fn scheme(&self) -> &str {
        if self.scheme.is_empty() { "Bearer" } else { self.scheme.trim() }
    }

    /// Checks that this is no name and password.
    pub(crate) fn check_scheme(&self) -> Result<(), Invalid> {
        let is_basic = self.scheme.trim().eq_ignore_ascii_case("basic");
        ensure(!is_basic, "must not be \"basic\": that is what basicAuth is for").at("type")
    }

    /// The settings, with credentials from a scope that may not be that of the object.
    pub(crate) fn section(&self, scope: Scope<'_>) -> Section {
        let mut authorization = Section::default();
        authorization.put("type", self.scheme());
        authorization.put_some("credentials", self.credentials.as_ref().and_then(|key| scope.secret(key).ok()));
        authorization
    }
}

impl Setting for Authorization {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let Some(credentials) = &self.credentials else { return Ok(()) };
        self.check_scheme()?;
        if credentials.name.is_empty() { Ok(()) } else { credentials.check(scope).at("credentials") }
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        section.put_if(scope.context.since([2, 26, 0]), key, Some(self.section(scope)));
    }
}

impl FileAuthorization {
    /// Checks what can be checked without references.
    pub(crate) fn check_form(&self) -> Result<(), Invalid> {
        let is_ambiguous = self.authorization.credentials.is_some() && !self.credentials_file.is_empty();
        ensure(!is_ambiguous, "credentials and credentialsFile exclude each other")?;
        self.authorization.check_scheme()
    }
}

impl Setting for FileAuthorization {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_form()?;
        self.authorization.check(scope)
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let mut authorization = self.authorization.section(scope);
        if !self.credentials_file.is_empty() {
            authorization.put("credentials_file", &self.credentials_file);
        }
        section.put_if(scope.context.since([2, 26, 0]), key, Some(authorization));
    }
}
