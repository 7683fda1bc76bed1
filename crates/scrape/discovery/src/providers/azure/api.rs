//! The API of Azure Resource Manager.

use cloud_auth::azure::{CHINA_AUTHORITY, GOVERNMENT_AUTHORITY, PUBLIC_AUTHORITY};
use http::HeaderMap;
use http_client::rest::{CloudClient, Json, decode, encoded, get};
use http_client::{Request, StatusCode};
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::error::{BuildError, RefreshError};
use crate::pages::Pages;

/// The version of the compute API that Prometheus 3.17 requests.
const COMPUTE_VERSION: &str = "2026-04-01";
/// The maximum number of concurrent requests. Each machine needs one, and Azure throttles a client that sends all at once.
const CONCURRENCY: usize = 16;

/// The endpoints of a cloud.
pub(super) struct Cloud {
    /// The URL of Microsoft Entra ID.
    pub(super) authority: &'static str,
    /// The resource for which tokens are requested.
    pub(super) audience: &'static str,
    resource_manager: &'static str,
}

impl Cloud {
    /// The cloud for a value of the setting `environment`.
    pub(super) fn named(name: &str) -> Result<&'static Self, BuildError> {
        match name.to_ascii_lowercase().as_str() {
            "azurecloud" | "azurepubliccloud" | "azuregermancloud" => Ok(&Self {
                authority: PUBLIC_AUTHORITY,
                audience: "https://management.core.windows.net/",
                resource_manager: "https://management.azure.com",
            }),
            "azurechinacloud" => Ok(&Self {
                authority: CHINA_AUTHORITY,
                audience: "https://management.core.chinacloudapi.cn/",
                resource_manager: "https://management.chinacloudapi.cn",
            }),
            "azureusgovernment" | "azureusgovernmentcloud" => Ok(&Self {
                authority: GOVERNMENT_AUTHORITY,
                audience: "https://management.core.usgovcloudapi.net/",
                resource_manager: "https://management.usgovcloudapi.net",
            }),
            _ => Err(BuildError::AzureEnvironment(name.to_owned())),
        }
    }
}

/// A client for one subscription.
pub(super) struct Api {
    client: CloudClient,
    url: String,
    permits: Semaphore,
}

impl Api {
    pub(super) fn new(client: CloudClient, cloud: &Cloud, subscription: &str) -> Self {
        let url = format!("{}/subscriptions/{}", cloud.resource_manager, encoded(subscription));
        Self { client, url, permits: Semaphore::new(CONCURRENCY) }
    }

    /// Visits the compute resources at `path` in a resource group, or in all if `group` is empty. `option` is a
    /// further parameter of the query, such as `statusOnly=true`.
    pub(super) async fn list(
        &self,
        group: &str,
        path: &str,
        option: Option<&str>,
        headers: &HeaderMap,
        visit: &mut (dyn FnMut(&Value) -> Result<(), RefreshError> + Send),
    ) -> Result<(), RefreshError> {
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let scope = if group.is_empty() { String::new() } else { format!("/resourceGroups/{}", encoded(group)) };
        let option = option.map(|option| format!("&{option}")).unwrap_or_default();
        let first =
            format!("{}{scope}/providers/Microsoft.Compute/{path}?api-version={COMPUTE_VERSION}{option}", self.url);
        let mut pages = Pages::new(&first);
        while let Some(url) = pages.next() {
            let page = self.client.get(&url, headers).await?;
            page.list("value")?.iter().try_for_each(&mut *visit)?;
            pages.follow(page.text("nextLink"))?;
        }
        Ok(())
    }

    /// The resource at a path and query below the subscription; `None` if it does not exist.
    pub(super) async fn find(&self, path: &str, headers: &HeaderMap) -> Result<Option<Value>, RefreshError> {
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let request = Request { headers: headers.clone(), ..get(&format!("{}{path}", self.url))? };
        let found = self.client.send(request).await.and_then(|response| match response.status {
            StatusCode::NOT_FOUND => Ok(None),
            _ => decode(&response).map(Some),
        });
        found.map_err(|error| error.in_call(format!("GET {path}")).into())
    }
}
