//! `ringwood tool kubernetes-certificates`.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kubernetes::Requests;
use serde_json::{Value, json};
use stdx::{Backoff, Clock, error_chain};
use transport::{Certified, Role};
use x509_parser::extensions::GeneralName;
use x509_parser::pem::parse_x509_pem;

use crate::certificate::{Pair, authority, issue};
use crate::flags::KubernetesCertificates;
use crate::kubernetes_passwords::{keep_grafana_password, keep_store_key};

/// How often the certificates are checked.
const INTERVAL: Duration = Duration::from_secs(60);
/// The longest pause after a failure.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Makes the missing certificates and passwords, and renews each certificate when less than a third of its time is left.
pub(crate) async fn run(options: &KubernetesCertificates) -> Result<ExitCode> {
    let clock = Clock::system();
    let (namespace, prefix) = &options.secrets;
    let secrets = Secrets::new(Requests::in_cluster(&clock)?, namespace, prefix);
    let mut backoff = Backoff::up_to(LONGEST_PAUSE);
    loop {
        let pause = match keep(options, &secrets, &clock).await {
            Ok(()) if options.once => return Ok(ExitCode::SUCCESS),
            Ok(()) => {
                backoff.reset();
                INTERVAL
            }
            Err(why) if options.once => return Err(why),
            Err(why) => {
                eprintln!("ringwood: {}; trying again", error_chain(why.as_ref()));
                backoff.next_pause()
            }
        };
        clock.sleep(pause).await;
    }
}

async fn keep(options: &KubernetesCertificates, secrets: &Secrets, clock: &Clock) -> Result<()> {
    if !options.roles.is_empty() || !options.edge_rings.is_empty() {
        keep_certificates(options, secrets, clock).await?;
    }
    if options.grafana_password {
        keep_grafana_password(secrets).await?;
    }
    if options.store_key {
        keep_store_key(secrets).await?;
    }
    Ok(())
}

async fn keep_certificates(options: &KubernetesCertificates, secrets: &Secrets, clock: &Clock) -> Result<()> {
    let Authority { issuer, trusted } = &secrets.authority().await?;
    let ring_of = |role| if role == Role::Scraper { options.ring.as_str() } else { "" };
    let own = options.roles.iter().map(|role| (role.to_string(), *role, ring_of(*role)));
    let edges = options.edge_rings.iter().map(|ring| (format!("ring-{ring}"), Role::Scraper, ring.as_str()));
    for (suffix, role, ring) in own.chain(edges) {
        let name = secrets.name(&format!("tls-{suffix}"));
        let known = secrets.read(&name).await?;
        let roles = match role {
            // For `ringwood ctl` in a pod of the cluster.
            Role::Ingester => vec![role, Role::Operator],
            // Queriers evaluate rules and receive samples, and store both.
            Role::Querier => vec![role, Role::Ruler, Role::Receiver],
            _ => vec![role],
        };
        let uris = Certified::uris(&roles, ring, &[]);
        if known.as_ref().is_some_and(|known| is_fresh(known, issuer, trusted, &uris, clock)) {
            continue;
        }
        let made = issue(issuer, &role.to_string(), &uris, options.days)?;
        secrets.write(&name, known.as_ref(), &made, trusted).await?;
    }
    Ok(())
}

pub(crate) fn field(secret: &Value, key: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(secret["data"][key].as_str()?).ok()?).ok()
}

fn pair_of(secret: &Value) -> Option<Pair> {
    Some(Pair { certificate: field(secret, "tls.crt")?, key: field(secret, "tls.key")? })
}

/// Whether a certificate is of this authority and has these URIs, and more than a third of its time is left.
pub(crate) fn is_fresh(secret: &Value, issuer: &Pair, trusted: &str, uris: &[String], clock: &Clock) -> bool {
    let has_authorities = field(secret, "ca.crt").as_deref() == Some(trusted);
    let (Some(own), true) = (pair_of(secret), has_authorities) else { return false };
    let Ok((_, pem)) = parse_x509_pem(own.certificate.as_bytes()) else { return false };
    let Ok(certificate) = pem.parse_x509() else { return false };
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.map_or(&[][..], |names| &names.value.general_names);
    let has_uri = |uri: &String| names.iter().any(|name| matches!(name, GeneralName::URI(own) if own == uri));
    let Ok((_, issuer)) = parse_x509_pem(issuer.certificate.as_bytes()) else { return false };
    let has_issuer = issuer.parse_x509().is_ok_and(|it| certificate.verify_signature(Some(it.public_key())).is_ok());
    if !has_issuer || !uris.iter().all(has_uri) {
        return false;
    }
    let validity = certificate.validity();
    let begin = validity.not_before.timestamp();
    let end = validity.not_after.timestamp();
    (end - clock.wall_ms() / 1000) * 3 > end - begin
}

/// The content of an authority's Secret.
pub(crate) struct Authority {
    pub(crate) issuer: Pair,
    /// The certificate of the issuer, and that of the former or next one while it is being replaced.
    pub(crate) trusted: String,
}

/// The Secrets of a namespace.
pub(crate) struct Secrets {
    requests: Requests,
    /// The path of all Secrets.
    path: String,
    namespace: String,
    prefix: String,
}

impl Secrets {
    pub(crate) fn new(requests: Requests, namespace: &str, prefix: &str) -> Self {
        let path = format!("/api/v1/namespaces/{namespace}/secrets");
        Self { requests, path, namespace: namespace.to_owned(), prefix: prefix.to_owned() }
    }

    /// The name of an object of the release.
    pub(crate) fn name(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.prefix)
    }

    /// The pods of Ringwood in the namespace, which may use its Secrets.
    pub(crate) async fn pods(&self) -> Result<Vec<Value>> {
        let path =
            format!("/api/v1/namespaces/{}/pods?labelSelector=app.kubernetes.io/part-of%3Dringwood", self.namespace);
        let list = self.requests.get(&path).await.context("list pods")?;
        Ok(list.and_then(|list| list["items"].as_array().cloned()).unwrap_or_default())
    }

    /// A Secret, which is created with `data` if it is missing. If another process is faster, its Secret is returned.
    pub(crate) async fn read_or_create(&self, name: &str, data: Value) -> Result<Value> {
        if let Some(known) = self.read(name).await? {
            return Ok(known);
        }
        if self.put(name, None, "Opaque", data).await? {
            println!("made Secret {name}");
        }
        self.read(name).await?.with_context(|| format!("Secret {name} was removed"))
    }

    /// The authority, which is made if it is missing.
    pub(crate) async fn authority(&self) -> Result<Authority> {
        let name = self.name("authority");
        let mut known = self.read(&name).await?;
        if known.is_none() {
            let made = authority()?;
            self.write(&name, None, &made, &made.certificate).await?;
            // If another process was first, its authority is used.
            known = self.read(&name).await?;
        }
        let known = known.with_context(|| format!("Secret {name} was removed"))?;
        let issuer = pair_of(&known).with_context(|| format!("Secret {name} has no tls.crt and tls.key"))?;
        let bundle = field(&known, "ca.crt").filter(|bundle| bundle.contains(issuer.certificate.trim()));
        Ok(Authority { trusted: bundle.unwrap_or_else(|| issuer.certificate.clone()), issuer })
    }

    pub(crate) async fn read(&self, name: &str) -> Result<Option<Value>> {
        let secret = self.requests.get(&format!("{}/{name}", self.path)).await;
        secret.with_context(|| format!("read Secret {name}"))
    }

    /// Creates a Secret, or replaces the `known` one. Does nothing if another process was faster.
    pub(crate) async fn write(&self, name: &str, known: Option<&Value>, pair: &Pair, issuer: &str) -> Result<()> {
        let data = json!({"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": issuer});
        if self.put(name, known, "kubernetes.io/tls", data).await? {
            println!("made the certificate in Secret {name}");
        }
        Ok(())
    }

    /// The same for any content. Returns false if another process was faster.
    pub(crate) async fn put(&self, name: &str, known: Option<&Value>, kind: &str, data: Value) -> Result<bool> {
        let version = known.map_or(Value::Null, |known| known["metadata"]["resourceVersion"].clone());
        let secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "type": kind,
            "metadata": {"name": name, "resourceVersion": version, "labels": {"app.kubernetes.io/part-of": "ringwood"}},
            "stringData": data,
        });
        let written = match known {
            Some(_) => self.requests.replace(&format!("{}/{name}", self.path), &secret).await,
            None => self.requests.create(&self.path, &secret).await,
        };
        written.with_context(|| format!("write Secret {name}"))
    }
}
