//! A token of Keystone, and requests to the services in its catalog.

use http::HeaderMap;
use http_client::rest::{CloudClient, Json, RestError, TIMEOUT, decode, get, header, post};
use http_client::{Request, StatusCode};
use serde_json::Value;

use super::OpenStackConfig;
use super::credentials::Login;
use crate::error::RefreshError;
use crate::pages::Pages;

/// A client that is logged in.
pub(super) struct Session<'a> {
    client: &'a CloudClient,
    config: &'a OpenStackConfig,
    headers: HeaderMap,
    catalog: Vec<Value>,
}

impl<'a> Session<'a> {
    pub(super) async fn open(
        client: &'a CloudClient,
        login: &Login,
        config: &'a OpenStackConfig,
    ) -> Result<Self, RefreshError> {
        let url = format!("{}/auth/tokens", version_3(client, &login.endpoint).await?);
        let response = client.send(post(&url, "application/json", login.body.clone())?).await?;
        let catalog = decode(&response)?.items("token.catalog").to_vec();
        let token = response.headers.get("x-subject-token").and_then(|token| token.to_str().ok());
        let headers = header("x-auth-token", token.ok_or(RestError::Missing("header X-Subject-Token"))?)?;
        Ok(Self { client, config, headers, catalog })
    }

    /// Visits the resources at `path` of the service of type `service`. `key` names their list in a response.
    pub(super) async fn list(
        &self,
        service: &str,
        path: &str,
        key: &str,
        visit: &mut (dyn FnMut(&Value) + Send),
    ) -> Result<(), RefreshError> {
        // A large cloud may need minutes for a list.
        let timeout = TIMEOUT.max(self.config.refresh_interval);
        let mut pages = Pages::new(&format!("{}/{path}", self.endpoint(service)?));
        while let Some(url) = pages.next() {
            let page = self.client.json(Request { headers: self.headers.clone(), timeout, ..get(&url)? }).await?;
            let resources = page.list(key)?;
            resources.iter().for_each(&mut *visit);
            if !resources.is_empty() {
                pages.follow(link(page.items(&format!("{key}_links")), "next"))?;
            }
        }
        Ok(())
    }

    /// The URL of a service, without the version `v2.0` that some catalogs include.
    fn endpoint(&self, service: &str) -> Result<&str, RefreshError> {
        let OpenStackConfig { region, availability, .. } = self.config;
        let entries = self.catalog.iter().filter(|entry| entry.text("type") == service);
        let endpoint = entries.flat_map(|entry| entry.items("endpoints")).find(|endpoint| {
            let regions = [endpoint.text("region"), endpoint.text("region_id")];
            endpoint.text("interface") == availability && regions.contains(&region.as_str())
        });
        let missing = || RefreshError::NoEndpoint {
            availability: availability.clone(),
            service: service.to_owned(),
            region: region.clone(),
        };
        Ok(endpoint.ok_or_else(missing)?.text("url").trim_end_matches('/').trim_end_matches("/v2.0"))
    }
}

/// The URL of Keystone's version 3. An endpoint without a version is asked for it.
async fn version_3(client: &CloudClient, endpoint: &str) -> Result<String, RefreshError> {
    let endpoint = endpoint.trim_end_matches('/');
    if endpoint.ends_with("/v3") {
        return Ok(endpoint.to_owned());
    }
    if endpoint.ends_with("/v2.0") {
        return Err(RefreshError::KeystoneVersion2);
    }
    let mut response = client.send(get(&format!("{endpoint}/"))?).await?;
    if response.status == StatusCode::MULTIPLE_CHOICES {
        response.status = StatusCode::OK;
    }
    let versions = decode(&response)?;
    let version = versions.items("versions.values").iter().find(|version| version.text("id").starts_with("v3"));
    let version = version.ok_or(RefreshError::NoKeystoneVersion3)?;
    Ok(link(version.items("links"), "self").trim_end_matches('/').to_owned())
}

/// The URL of the link with a relation; empty if there is none.
fn link<'a>(links: &'a [Value], relation: &str) -> &'a str {
    links.iter().find(|link| link.text("rel") == relation).map_or("", |link| link.text("href"))
}
