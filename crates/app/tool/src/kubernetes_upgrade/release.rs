//! The workloads, pods and claims of a release before the upgrade, and requests to its processes.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use http::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use http_client::{HttpClient, HttpClientConfig, Request};
use kubernetes::Requests;
use serde_json::Value;
use stdx::Clock;

use super::Options;
use crate::client::percent_encoded;

/// How many processes are asked at a time.
pub(super) const CONCURRENCY: usize = 16;
/// The components whose pods are members of the cluster.
const PROCESSES: [&str; 5] = ["ingester", "scraper", "querier", "compactor", "gateway"];
const COMPONENT_LABEL: &str = "app.kubernetes.io/component";
/// The port of the HTTP API in the chart's pods.
const WEB_PORT: u16 = 9090;
const ANSWER_LIMIT: Duration = Duration::from_secs(15);
const ANSWER_BYTES: u64 = 256 << 20;

/// A release. It has no objects before its installation, when Argo CD runs the Job for the first time.
pub(super) struct Release {
    pub(super) workloads: Vec<Workload>,
    /// The pods of Ringwood's processes that have been started.
    pub(super) pods: Vec<Pod>,
    /// The names of the claims in the namespace that have a volume and are not being deleted.
    pub(super) bound_claims: Vec<String>,
    client: HttpClient,
    headers: HeaderMap,
}

impl Release {
    pub(super) async fn read(requests: &Requests, options: &Options, clock: &Clock) -> Result<Self> {
        let list = async |api: &str, plural: &str, query: &str| -> Result<Vec<Value>> {
            let path = format!("{api}/namespaces/{}/{plural}{query}", options.namespace);
            let list = requests.get(&path).await.with_context(|| format!("list {plural}"))?;
            Ok(list.iter().flat_map(|list| items(&list["items"])).cloned().collect())
        };
        let mut workloads = Vec::new();
        for kind in ["statefulset", "deployment"] {
            // Argo CD may overwrite the label `instance` of a workload, but never its selector.
            let mut objects = list("/apis/apps/v1", &format!("{kind}s"), "").await?;
            objects.retain(|object| {
                options.labels.iter().all(|(name, value)| object["spec"]["selector"]["matchLabels"][name] == *value)
            });
            workloads.extend(objects.into_iter().map(|object| Workload { kind, object }));
        }
        let labels: Vec<_> = options.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let pods = list("/api/v1", "pods", &format!("?labelSelector={}", percent_encoded(&labels.join(",")))).await?;
        let pods = pods.into_iter().map(Pod);
        let pods = pods.filter(|pod| PROCESSES.contains(&pod.component()) && pod.0["status"]["phase"] == "Running");
        let mut claims = list("/api/v1", "persistentvolumeclaims", "").await?;
        claims.retain(|claim| claim["status"]["phase"] == "Bound" && claim["metadata"]["deletionTimestamp"].is_null());
        let mut headers = HeaderMap::new();
        if let Some(token) = &options.process_token {
            let value = HeaderValue::from_str(&format!("Bearer {}", token.trim()));
            headers.insert(AUTHORIZATION, value.context("--process-token is not valid in a header")?);
        }
        Ok(Self {
            workloads,
            pods: pods.collect(),
            bound_claims: claims.iter().map(|claim| text(&claim["metadata"]["name"]).to_owned()).collect(),
            client: HttpClient::new(HttpClientConfig::default(), clock.clone())?,
            headers,
        })
    }

    /// The page that the process in a pod serves at a path.
    pub(super) async fn get(&self, pod: &Pod, path: &str) -> Result<String> {
        let url = pod.url(path)?;
        let request = Request::get(url.parse().with_context(|| url.clone())?, ANSWER_LIMIT);
        let request = Request { headers: self.headers.clone(), max_bytes: ANSWER_BYTES, ..request };
        let response = self.client.send(request).await.with_context(|| url.clone())?;
        if !response.status.is_success() {
            bail!("{url} returned {}", response.status);
        }
        let body = response.decoded(ANSWER_BYTES).with_context(|| url.clone())?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }
}

/// A StatefulSet or a Deployment.
pub(super) struct Workload {
    /// The kind as `kubectl` takes it.
    pub(super) kind: &'static str,
    pub(super) object: Value,
}

impl Workload {
    pub(super) fn name(&self) -> &str {
        text(&self.object["metadata"]["name"])
    }

    pub(super) fn component(&self) -> &str {
        text(&self.object["spec"]["selector"]["matchLabels"][COMPONENT_LABEL])
    }

    /// Whether its pods are members of the cluster.
    pub(super) fn runs_ringwood(&self) -> bool {
        PROCESSES.contains(&self.component())
    }

    pub(super) fn pod_spec(&self) -> &Value {
        &self.object["spec"]["template"]["spec"]
    }
}

/// The pod of a Ringwood process.
pub(super) struct Pod(pub(super) Value);

impl Pod {
    pub(super) fn name(&self) -> &str {
        text(&self.0["metadata"]["name"])
    }

    pub(super) fn component(&self) -> &str {
        text(&self.0["metadata"]["labels"][COMPONENT_LABEL])
    }

    pub(super) fn is_ready(&self) -> bool {
        let mut conditions = items(&self.0["status"]["conditions"]);
        conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    }

    pub(super) fn memory_limit(&self) -> Option<&str> {
        self.container()["resources"]["limits"]["memory"].as_str()
    }

    /// The container of the process. A service mesh may have put its own before it.
    fn container(&self) -> &Value {
        items(&self.0["spec"]["containers"]).find(|container| container["name"] == "ringwood").unwrap_or(&Value::Null)
    }

    fn url(&self, path: &str) -> Result<String> {
        let address: IpAddr = text(&self.0["status"]["podIP"]).parse().context("the pod has no address")?;
        let probe = text(&self.container()["readinessProbe"]["httpGet"]["path"]);
        let route_prefix = probe.strip_suffix("/-/ready").unwrap_or_default();
        Ok(format!("http://{}{route_prefix}{path}", SocketAddr::new(address, WEB_PORT)))
    }
}

/// The items of a list, or none if the field is absent.
pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The text of a field. Kubernetes leaves out empty texts.
pub(super) fn text(field: &Value) -> &str {
    field.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_url_has_the_route_prefix_of_the_readiness_probe() {
        for (address, probe, url) in [
            ("192.0.2.1", "/-/ready", "http://192.0.2.1:9090/metrics"),
            ("2001:db8::1", "/store/-/ready", "http://[2001:db8::1]:9090/store/metrics"),
        ] {
            let container = json!({"name": "ringwood", "readinessProbe": {"httpGet": {"path": probe}}});
            let pod =
                Pod(json!({"spec": {"containers": [{"name": "proxy"}, container]}, "status": {"podIP": address}}));
            assert_eq!(pod.url("/metrics").unwrap(), url);
        }
    }
}
