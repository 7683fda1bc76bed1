//! Credentials for version 3 of Keystone, the identity service.

use cloud_auth::Variables;
use serde_json::{Value, json};

use crate::error::LoginError;
use crate::settings::{Secret, Settings};

/// Who logs in, and for which project. An empty text is not set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Credentials {
    endpoint: String,
    user: Named,
    password: Secret,
    /// The domain of the user and of the project.
    domain: Named,
    project: Named,
    application: Named,
    application_secret: Secret,
    /// Whether the token is for the whole deployment instead of a project.
    has_system_scope: bool,
}

/// An object of Keystone, by its ID or else by its name.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Named {
    id: String,
    name: String,
}

/// A request for a token.
pub(super) struct Login {
    /// The URL of Keystone.
    pub(super) endpoint: String,
    /// The body, which has the secret.
    pub(super) body: String,
}

impl Credentials {
    pub(super) fn read(settings: &dyn Settings) -> Self {
        let named = |id, name| Named { id: settings.text(id).to_owned(), name: settings.text(name).to_owned() };
        Self {
            endpoint: settings.text("identity_endpoint").to_owned(),
            user: named("userid", "username"),
            password: Secret(settings.secret("password").to_owned()),
            domain: named("domain_id", "domain_name"),
            project: named("project_id", "project_name"),
            application: named("application_credential_id", "application_credential_name"),
            application_secret: Secret(settings.secret("application_credential_secret").to_owned()),
            has_system_scope: false,
        }
    }

    fn of_environment(variables: &Variables) -> Result<Self, LoginError> {
        if variables.get("OS_PASSCODE").is_some() {
            return Err(LoginError::Passcode);
        }
        let text = |name| variables.get(name).unwrap_or_default().to_owned();
        let named = |id, name| Named { id: text(id), name: text(name) };
        let either = |name, older| variables.get(name).map_or_else(|| text(older), str::to_owned);
        Ok(Self {
            endpoint: variables.get("OS_AUTH_URL").ok_or(LoginError::NoEndpoint)?.to_owned(),
            user: named("OS_USERID", "OS_USERNAME"),
            password: Secret(text("OS_PASSWORD")),
            domain: named("OS_DOMAIN_ID", "OS_DOMAIN_NAME"),
            project: Named {
                id: either("OS_PROJECT_ID", "OS_TENANT_ID"),
                name: either("OS_PROJECT_NAME", "OS_TENANT_NAME"),
            },
            application: named("OS_APPLICATION_CREDENTIAL_ID", "OS_APPLICATION_CREDENTIAL_NAME"),
            application_secret: Secret(text("OS_APPLICATION_CREDENTIAL_SECRET")),
            has_system_scope: variables.get("OS_SYSTEM_SCOPE") == Some("all"),
        })
    }

    /// The request with these credentials, or with those of the environment if these have no endpoint.
    pub(super) fn login(&self, variables: &Variables) -> Result<Login, LoginError> {
        let credentials = if self.endpoint.is_empty() { &Self::of_environment(variables)? } else { self };
        let mut auth = json!({"identity": credentials.identity()?});
        if let Some(scope) = credentials.scope()? {
            auth["scope"] = scope;
        }
        Ok(Login { endpoint: credentials.endpoint.clone(), body: json!({"auth": auth}).to_string() })
    }

    fn identity(&self) -> Result<Value, LoginError> {
        let user = || self.in_domain(&self.user, "username")?.ok_or(LoginError::NoUser);
        if !self.password.0.is_empty() {
            let mut user = user()?;
            user["password"] = json!(self.password.0);
            return Ok(json!({"methods": ["password"], "password": {"user": user}}));
        }
        let mut application = self.application.reference().ok_or(LoginError::NoMethod)?;
        if self.application_secret.0.is_empty() {
            return Err(LoginError::NoSecret);
        }
        application["secret"] = json!(self.application_secret.0);
        if self.application.id.is_empty() {
            application["user"] = user()?;
        }
        Ok(json!({"methods": ["application_credential"], "application_credential": application}))
    }

    fn scope(&self) -> Result<Option<Value>, LoginError> {
        // An application credential has a fixed scope.
        if self.application.reference().is_some() {
            return Ok(None);
        }
        if self.has_system_scope {
            return Ok(Some(json!({"system": {"all": true}})));
        }
        Ok(self.in_domain(&self.project, "project_name")?.map(|project| json!({"project": project})))
    }

    /// The reference to a user or a project, whose name is unique only in a domain. `key` is the setting of the name.
    fn in_domain(&self, object: &Named, key: &'static str) -> Result<Option<Value>, LoginError> {
        let Some(mut reference) = object.reference() else { return Ok(None) };
        if object.id.is_empty() {
            reference["domain"] = self.domain.reference().ok_or(LoginError::NoDomain(key))?;
        }
        Ok(Some(reference))
    }
}

impl Named {
    fn reference(&self) -> Option<Value> {
        match (self.id.as_str(), self.name.as_str()) {
            ("", "") => None,
            ("", name) => Some(json!({"name": name})),
            (id, _) => Some(json!({"id": id})),
        }
    }
}
