//! Targets that cloud providers know.

use super::client::{AccessKeys, Client, Connection, TokenClient};
use super::entries::{Filters, Lower, Mechanism};
use super::services::check_since;
use crate::context::Scope;
use crate::credentials::{Authorization, BasicAuth};
use crate::invalid::{At, Invalid, ensure};
use crate::json::{Json, object};
use crate::oauth2::OAuth2;
use crate::output::Section;
use crate::proxy::Proxy;
use crate::references::KeyRef;
use crate::setting::{Named, Setting, Settings, settings};
use crate::tls::Tls;
use crate::values::Duration;

settings! {
    pub(super) struct Ec2Sd {
        proxy: Proxy = inline,
        region: Option<String> = "region",
        keys: AccessKeys = inline,
        role_arn: Option<String> = "roleARN",
        refresh_interval: Option<Duration> = "refreshInterval",
        port: Option<i64> = "port",
        filters: Filters = "filters",
        connection: Ec2Connection = inline,
    }
}

/// Settings that EC2 discovery got later than others.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Ec2Connection(Connection);

settings! {
    pub(super) struct AzureAccess {
        basic_auth: Option<BasicAuth> = "basicAuth",
        authorization: Option<Authorization> = "authorization",
        oauth2: Option<OAuth2> = "oauth2",
        proxy: Proxy = inline,
    }
}

settings! {
    pub(super) struct AzureAccount {
        environment: Option<String> = "environment",
        authentication_method: Option<String> = "authenticationMethod",
        subscription_id: String = "subscriptionID",
        tenant_id: Option<String> = "tenantID",
        client_id: Option<String> = "clientID",
        client_secret: Option<KeyRef> = "clientSecret",
        resource_group: Option<String> = "resourceGroup",
        refresh_interval: Option<Duration> = "refreshInterval",
        port: Option<i64> = "port",
    }
}

object! {
    pub(super) struct AzureSd {
        access: AzureAccess = inline,
        /// Checked, but never written.
        tls: Option<Tls> = "tlsConfig",
        account: AzureAccount = inline,
    }
}

settings! {
    pub(super) struct GceSd {
        project: String = "project",
        zone: String = "zone",
        filter: Option<String> = "filter",
        refresh_interval: Option<Duration> = "refreshInterval",
        port: Option<i64> = "port",
        tag_separator: Option<String> = "tagSeparator",
    }
}

settings! {
    pub(super) struct OpenStackSd {
        role: Lower = "role",
        region: String = "region",
        identity_endpoint: Option<String> = "identityEndpoint",
        username: Option<String> = "username",
        userid: Option<String> = "userid",
        password: Option<KeyRef> = "password",
        domain_name: Option<String> = "domainName",
        domain_id: Option<String> = "domainID",
        project_name: Option<String> = "projectName",
        project_id: Option<String> = "projectID",
        application_credential_name: Option<String> = "applicationCredentialName",
        application_credential_id: Option<String> = "applicationCredentialId",
        application_credential_secret: Option<KeyRef> = "applicationCredentialSecret",
        all_tenants: Option<bool> = "allTenants",
        refresh_interval: Option<Duration> = "refreshInterval",
        port: Option<i64> = "port",
        availability: Option<String> = "availability",
        tls_config: Option<Tls> = "tlsConfig",
    }
}

settings! {
    pub(super) struct DigitalOceanSd {
        client: TokenClient = inline,
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct LinodeSd {
        client: TokenClient = inline,
        port: Option<i64> = "port",
        region: Option<String> = "region",
        tag_separator: Option<String> = "tagSeparator",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct HetznerSd {
        client: Client = inline,
        role: Lower = "role",
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
        label_selector: Option<String> = "labelSelector",
    }
}

settings! {
    pub(super) struct LightsailSd {
        client: Client = inline,
        region: Option<String> = "region",
        endpoint: Option<String> = "endpoint",
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
        keys: AccessKeys = inline,
        role_arn: Option<String> = "roleARN",
    }
}

settings! {
    pub(super) struct OvhCloudSd {
        application_key: String = "applicationKey",
        application_secret: KeyRef = "applicationSecret",
        consumer_key: KeyRef = "consumerKey",
        service: OvhService = "service",
        endpoint: Option<String> = "endpoint",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

/// A service of OVH.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OvhService(String);

settings! {
    pub(super) struct ScalewaySd {
        access_key: String = "accessKey",
        secret_key: KeyRef = "secretKey",
        project_id: String = "projectID",
        role: Lower = "role",
        port: Option<i64> = "port",
        api_url: Option<String> = "apiURL",
        zone: Option<String> = "zone",
        name_filter: Option<String> = "nameFilter",
        tags_filter: Vec<String> = "tagsFilter",
        refresh_interval: Option<Duration> = "refreshInterval",
        proxy: Proxy = inline,
        connection: Connection = inline,
    }
}

settings! {
    pub(super) struct IonosSd {
        client: IonosClient = inline,
        datacenter_id: String = "datacenterID",
        port: Option<i64> = "port",
        refresh_interval: Option<Duration> = "refreshInterval",
    }
}

settings! {
    pub(super) struct IonosClient {
        authorization: Authorization = "authorization",
        oauth2: Option<OAuth2> = "oauth2",
        proxy: Proxy = inline,
        connection: Connection = inline,
    }
}

impl Json for Ec2Connection {
    fn read(value: &serde_json::Value) -> Result<Self, Invalid> {
        Connection::read(value).map(Self)
    }
}

impl Setting for Ec2Connection {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.0.check(scope)
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        if scope.context.since([2, 41, 0]) {
            self.0.write(section, key, scope);
        }
    }
}

impl Json for OvhService {
    fn read(value: &serde_json::Value) -> Result<Self, Invalid> {
        String::read(value).map(Self)
    }
}

impl Setting for OvhService {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        let services = [("VPS", "vps"), ("DedicatedServer", "dedicated_server")];
        let known = services.into_iter().find(|(written, _)| *written == self.0);
        section.put_some(key, known.map(|(_, name)| name));
    }
}

/// The authorization is always written, unless there is OAuth 2.
impl Setting for IonosClient {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_settings(scope)
    }

    fn write(&self, section: &mut Section, _key: &'static str, scope: Scope<'_>) {
        for (_, key, setting) in self.settings() {
            if key != "authorization" || self.oauth2.is_none() {
                setting.write(section, key, scope);
            }
        }
    }
}

impl Settings for AzureSd {
    fn settings(&self) -> Vec<Named<'_>> {
        // With an environment, the operator leaves out how the API is accessed.
        let mut settings = if self.account.environment.is_none() { self.access.settings() } else { Vec::new() };
        settings.extend(self.account.settings());
        settings
    }
}

impl Mechanism for AzureSd {
    /// Only OAuth needs credentials, and only with it the operator checks how the API is accessed.
    fn check_all(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let account = &self.account;
        let method = account.authentication_method.as_deref().unwrap_or("OAuth");
        let since = match method {
            "SDK" => [2, 52, 0],
            "WorkloadIdentity" => [3, 11, 0],
            _ => [0, 0, 0],
        };
        check_since(Some(&method), since, "authenticationMethod", scope)?;
        account.check_settings(scope)?;
        if matches!(method, "ManagedIdentity" | "SDK" | "WorkloadIdentity") {
            return Ok(());
        }
        let is_given = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
        ensure(is_given(&account.tenant_id), "is needed for OAuth").at("tenantID")?;
        ensure(is_given(&account.client_id), "is needed for OAuth").at("clientID")?;
        ensure(account.client_secret.is_some(), "is needed for OAuth").at("clientSecret")?;
        self.access.check_settings(scope)?;
        self.tls.check(scope).at("tlsConfig")
    }
}

impl Mechanism for OpenStackSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        let balancers = Some(&self.role).filter(|role| role.0 == "loadbalancer");
        check_since(balancers, [3, 2, 0], "role", scope)
    }
}

impl Mechanism for HetznerSd {
    fn check_entry(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        check_since(self.label_selector.as_ref(), [3, 5, 0], "labelSelector", scope)
    }
}

impl Mechanism for Ec2Sd {}
impl Mechanism for GceSd {}
impl Mechanism for DigitalOceanSd {}
impl Mechanism for LinodeSd {}
impl Mechanism for LightsailSd {}
impl Mechanism for OvhCloudSd {}
impl Mechanism for ScalewaySd {}
impl Mechanism for IonosSd {}
