//! `ringwood tool kubernetes-metrics-api`.
//!
//! The chart has no APIService among its objects: where it is rendered without a cluster, it could neither see that one exists nor
//! have a stable `caBundle`.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kubernetes::Requests;
use metrics_api::Api;
use serde_json::{Value, json};
use stdx::{Backoff, Clock, error_chain};

use crate::certificate::issue_for_host;
use crate::flags::KubernetesMetricsApi;
use crate::kubernetes_certificates::{Secrets, is_fresh};

const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
/// How often the certificate and the APIServices are checked.
const INTERVAL: Duration = Duration::from_secs(30);
/// The longest pause after a failure.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// How long the certificate is valid.
const DAYS: u32 = 365;

/// Keeps the certificate of the Service, and the APIServices that point to it.
pub(crate) async fn run(options: &KubernetesMetricsApi) -> Result<ExitCode> {
    let clock = Clock::system();
    let requests = Requests::in_cluster(&clock)?;
    let (namespace, service) = &options.service;
    let secrets = Secrets::new(requests.clone(), namespace, service);
    let mut reported = Vec::new();
    let mut backoff = Backoff::up_to(LONGEST_PAUSE);
    loop {
        let mut outcomes = Vec::new();
        match keep_certificate(options, &secrets, &clock).await {
            Err(why) => outcomes.push(Err(why)),
            Ok(authority) => {
                for api in &options.apis {
                    let outcome = register(options, *api, &authority, &requests).await;
                    outcomes.push(outcome.with_context(|| format!("register {}", api.group())));
                }
            }
        }
        let outcomes: Vec<_> = outcomes.into_iter().map(|it| it.map_err(|error| error_chain(error.as_ref()))).collect();
        for outcome in outcomes.iter().filter(|outcome| !reported.contains(*outcome)) {
            match outcome {
                Ok(state) => println!("{state}"),
                Err(why) => eprintln!("ringwood: {why}; trying again"),
            }
        }
        let pause = if outcomes.iter().all(Result::is_ok) {
            backoff.reset();
            INTERVAL
        } else {
            backoff.next_pause()
        };
        clock.sleep(pause).await;
        reported = outcomes;
    }
}

/// Returns the certificate of the authority.
async fn keep_certificate(options: &KubernetesMetricsApi, secrets: &Secrets, clock: &Clock) -> Result<String> {
    let (namespace, service) = &options.service;
    let issuer = secrets.authority().await?.issuer;
    let name = format!("{service}-tls");
    let known = secrets.read(&name).await?;
    if !known.as_ref().is_some_and(|known| is_fresh(known, &issuer, &issuer.certificate, &[], clock)) {
        let made = issue_for_host(&issuer, &format!("{service}.{namespace}.svc"), DAYS)?;
        secrets.write(&name, known.as_ref(), &made, &issuer.certificate).await?;
    }
    Ok(issuer.certificate)
}

/// Registers all versions of an API, or none if something else serves one: clients would get the metrics of either. Returns the
/// state in words.
async fn register(options: &KubernetesMetricsApi, api: Api, authority: &str, requests: &Requests) -> Result<String> {
    let (namespace, service) = &options.service;
    let group = api.group();
    let role = format!("{}-{}", options.owner, api.name());
    let owner = requests.get(&format!("/apis/rbac.authorization.k8s.io/v1/clusterroles/{role}")).await?;
    let owner = owner.with_context(|| format!("there is no ClusterRole {role}"))?;
    let owners = json!([
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "name": role, "uid": owner["metadata"]["uid"]},
    ]);
    let mut versions = Vec::new();
    for version in api.versions() {
        let path = format!("{API_SERVICES}/{version}.{group}");
        versions.push((version, requests.get(&path).await?, path));
    }

    let mut other = None;
    for (_, known, path) in &mut versions {
        let Some(known) = known else { continue };
        let target = &known["spec"]["service"];
        if target["namespace"] == *namespace && target["name"] == *service {
            continue;
        }
        other = Some(match (target["namespace"].as_str(), target["name"].as_str()) {
            (Some(namespace), Some(name)) => format!("the Service {namespace}/{name}"),
            _ => "the API server itself".to_owned(),
        });
        // Something else has taken this APIService over. It must not be deleted with Ringwood.
        if known["metadata"]["ownerReferences"] == owners {
            known["metadata"]["ownerReferences"] = json!([]);
            requests.replace(path, known).await?;
        }
    }
    if let Some(other) = other {
        return Ok(format!("{group} is not registered for Ringwood, because {other} serves it"));
    }

    let target = json!({"namespace": namespace, "name": service, "port": 443});
    let bundle = STANDARD.encode(authority);
    for (rank, (version, known, path)) in versions.into_iter().enumerate() {
        let mut wanted = known.clone().unwrap_or_else(|| {
            json!({
                "apiVersion": "apiregistration.k8s.io/v1",
                "kind": "APIService",
                "metadata": {"name": format!("{version}.{group}"), "labels": {"app.kubernetes.io/part-of": "ringwood"}},
                "spec": {"group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 200 - rank},
            })
        });
        wanted["metadata"]["ownerReferences"] = owners.clone();
        wanted["spec"]["service"] = target.clone();
        wanted["spec"]["caBundle"] = Value::from(bundle.as_str());
        // Both requests fail if the APIService has appeared or changed since it was read.
        let is_written = match known {
            None => requests.create(API_SERVICES, &wanted).await?,
            Some(known) => known == wanted || requests.replace(&path, &wanted).await?,
        };
        if !is_written {
            bail!("the APIService {version}.{group} was changed at the same time");
        }
    }
    Ok(format!("{group} is registered for the Service {namespace}/{service}"))
}
