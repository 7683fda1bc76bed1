//! The process at the other end of a connection, by its certificate.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use http::Extensions;
use tonic::Status;
use x509_parser::error::X509Error;

use crate::role::{Role, UnknownRole};
use crate::worker_rings::{QUERIERS, RECEIVERS, RULERS, SENDERS, without_tenant};

/// The scheme of the URIs in certificates that say what a process may be, such as `ringwood:scraper?ring=eu-west-1`. A process
/// refuses a certificate that has such a URI with a role that it does not know.
const SCHEME: &str = "ringwood:";
/// What precedes such a URI if processes that do not know its role are to ignore it.
const OPTIONAL: &str = "urn:";

/// Why a certificate allows nothing.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// It can't be parsed.
    #[error("{0}")]
    Unreadable(#[source] X509Error),
    /// A URI has an unknown role.
    #[error(transparent)]
    Role(#[from] UnknownRole),
    /// A URI has an unknown parameter, which may be a restriction.
    #[error("{pair:?} in the URI {uri} is not supported")]
    Parameter {
        /// The parameter with its value.
        pair: String,
        /// The URI.
        uri: String,
    },
    /// No URI names a role.
    #[error("the certificate has no URI such as ringwood:ingester, which says what its owner may be")]
    NoRole,
}

/// What a certificate allows a process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certified {
    /// The subject and the serial number of the certificate.
    name: String,
    /// The SHA-256 hash of its key, in hexadecimal.
    key_hash: String,
    /// Only roles that have permissions of their own: see [`grants`].
    roles: BTreeSet<Role>,
    /// What a scraper may write.
    writes: Vec<Writes>,
}

/// The records that a certificate allows to write.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Writes {
    /// The ring; empty: the one without a name.
    ring: String,
    /// The tenants; empty: all.
    tenants: BTreeSet<String>,
}

impl Certified {
    /// What the URIs of a certificate allow. Other URIs are ignored.
    ///
    /// # Errors
    /// If a URI of Ringwood is invalid, or there is none.
    pub fn from_uris<'a>(uris: impl Iterator<Item = &'a str>) -> Result<Self, CertificateError> {
        let mut certified = Self::default();
        for uri in uris {
            let Some(rest) = uri.strip_prefix(OPTIONAL).unwrap_or(uri).strip_prefix(SCHEME) else { continue };
            let (role, query) = rest.split_once('?').unwrap_or((rest, ""));
            let role = match role.parse() {
                Err(_) if uri.starts_with(OPTIONAL) => continue,
                role => role?,
            };
            let mut ring = "";
            let mut tenants = BTreeSet::new();
            for pair in query.split('&').filter(|pair| !pair.is_empty()) {
                match pair.split_once('=') {
                    Some(("ring", name)) => ring = name,
                    Some(("tenant", tenant)) => drop(tenants.insert(tenant.to_owned())),
                    _ => return Err(CertificateError::Parameter { pair: pair.to_owned(), uri: uri.to_owned() }),
                }
            }
            for (role, ring) in grants(role, ring) {
                certified.roles.insert(role);
                let writes = Writes { ring: ring.to_owned(), tenants: tenants.clone() };
                if role == Role::Scraper && !certified.writes.contains(&writes) {
                    certified.writes.push(writes);
                }
            }
        }
        if certified.roles.is_empty() { Err(CertificateError::NoRole) } else { Ok(certified) }
    }

    /// The same with a name for the log.
    #[must_use]
    pub fn named(self, name: String) -> Self {
        Self { name, ..self }
    }

    /// The same with the hash of its public key.
    #[must_use]
    pub fn with_key_hash(self, key_hash: String) -> Self {
        Self { key_hash, ..self }
    }

    /// The SHA-256 hash of the `SubjectPublicKeyInfo` of its certificate, in hexadecimal.
    pub fn key_hash(&self) -> &str {
        &self.key_hash
    }

    /// Whether the client has no certificate, and has connected to ask for one.
    pub(crate) fn is_joining(&self) -> bool {
        self.roles.is_empty()
    }

    /// The URIs for a process with these roles. `ring` is that of a scraper; without `tenants`, the process may write for all.
    pub fn uris(roles: &[Role], ring: &str, tenants: &[String]) -> Vec<String> {
        let uri = |(role, ring): (Role, &str)| {
            let ring = (!ring.is_empty()).then(|| format!("ring={ring}"));
            let pairs: Vec<_> =
                ring.into_iter().chain(tenants.iter().map(|tenant| format!("tenant={tenant}"))).collect();
            let query = if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) };
            format!("{SCHEME}{role}{query}")
        };
        let mut uris: Vec<String> = roles.iter().flat_map(|role| grants(*role, ring)).map(uri).collect();
        let mut seen = BTreeSet::new();
        uris.retain(|uri| seen.insert(uri.clone()));
        uris
    }

    pub(crate) fn is_only_scraper(&self) -> bool {
        self.roles.iter().all(|role| *role == Role::Scraper)
    }

    /// The rings that it names.
    pub(crate) fn rings(&self) -> impl Iterator<Item = &str> {
        self.writes.iter().map(|writes| writes.ring.as_str())
    }

    /// The subject and the serial number of its certificate.
    pub(crate) fn certificate_name(&self) -> &str {
        &self.name
    }

    /// Whether it allows one of these roles.
    pub fn is_any(&self, roles: &[Role]) -> bool {
        roles.iter().any(|role| self.roles.contains(role))
    }

    /// Whether the process may write records of a ring and a tenant. Gateways pass on those of others, and ingesters may write
    /// anything.
    pub(crate) fn may_write(&self, ring: &str, tenant: &str) -> bool {
        // The members of this ring get queries of all tenants, and their results are trusted.
        if ring == QUERIERS {
            return self.is_any(&[Role::Querier, Role::Ingester]);
        }
        self.is_any(&[Role::Gateway, Role::Ingester]) || self.is_member(ring, tenant)
    }

    /// Whether it is that of a scraper of this ring and tenant.
    pub fn is_member(&self, ring: &str, tenant: &str) -> bool {
        let ring = without_tenant(ring);
        let allows = |writes: &Writes| {
            let is_ring = writes.ring == ring || ring == SENDERS && writes.ring == RECEIVERS;
            is_ring && (writes.tenants.is_empty() || tenant.is_empty() || writes.tenants.contains(tenant))
        };
        self.writes.iter().any(allows)
    }
}

/// The roles in [`METHODS`](crate::METHODS) whose permissions a role has, each with its ring. `ring` is the one in its URI.
fn grants(role: Role, ring: &str) -> Vec<(Role, &str)> {
    match role {
        Role::Receiver => vec![(Role::Scraper, RECEIVERS)],
        Role::Ruler => vec![(Role::Querier, ring), (Role::Scraper, RULERS)],
        Role::Ingester | Role::Querier | Role::Scraper | Role::Gateway | Role::Compactor | Role::Operator => {
            vec![(role, ring)]
        }
    }
}

impl fmt::Display for Certified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let roles: Vec<_> = self.roles.iter().map(ToString::to_string).collect();
        f.write_str(&roles.join(" and "))?;
        let rings: Vec<&str> = self.writes.iter().map(|writes| &*writes.ring).filter(|ring| !ring.is_empty()).collect();
        if rings.is_empty() { Ok(()) } else { write!(f, " of ring {}", rings.join(" and ")) }
    }
}

/// The process at the other end of a connection: an extension of each request.
#[derive(Clone, Debug, Default)]
pub enum Peer {
    /// The connection is plain text, which `--cluster.tls=required` refuses.
    #[default]
    Unknown,
    /// It has a certificate of the cluster's authority. A client that asks a gateway for one counts as certified for no role.
    Certified(Arc<Certified>),
}

/// Refuses records and leases of a ring or tenant for which the sender of a request has no certificate. Senders without a
/// certificate may write for all.
///
/// # Errors
/// `PERMISSION_DENIED`, with what the certificate allows.
pub fn check_writer(extensions: &Extensions, ring: &str, tenant: &str) -> Result<(), Status> {
    match extensions.get::<Peer>() {
        Some(Peer::Certified(certified)) if !certified.may_write(ring, tenant) => {
            let ring = if ring.is_empty() { "the ring without a name".to_owned() } else { format!("ring {ring}") };
            Err(Status::permission_denied(format!(
                "the certificate is for a {certified}, which may not write for {ring} and tenant {tenant:?}"
            )))
        }
        _ => Ok(()),
    }
}

/// The tenants for which the sender of a request may write the records of a ring; `None`: all tenants.
pub fn writable_tenants(extensions: &Extensions, ring: &str) -> Option<Vec<String>> {
    let Some(Peer::Certified(certified)) = extensions.get::<Peer>() else { return None };
    let of_ring = || certified.writes.iter().filter(|writes| writes.ring == ring);
    if certified.is_any(&[Role::Gateway, Role::Ingester]) || of_ring().any(|writes| writes.tenants.is_empty()) {
        return None;
    }
    Some(of_ring().flat_map(|writes| writes.tenants.clone()).collect())
}

/// Refuses a request for the targets or rules of a tenant, unless its sender may read all samples or needs no certificate.
/// `ring` is given for the targets of that ring, which its scrapers discover anyway, and so may read for their tenants.
///
/// # Errors
/// `PERMISSION_DENIED`, with what the certificate allows.
pub fn check_reader(extensions: &Extensions, ring: Option<&str>, tenant: &str) -> Result<(), Status> {
    let Some(Peer::Certified(certified)) = extensions.get::<Peer>() else { return Ok(()) };
    if certified.is_any(&[Role::Ingester, Role::Querier, Role::Compactor])
        || ring.is_some_and(|ring| certified.is_member(ring, tenant))
    {
        return Ok(());
    }
    Err(Status::permission_denied(format!(
        "the certificate is for a {certified}, which may read only the targets of its own ring and tenants"
    )))
}

/// The certificate of the sender of a request, for the log; `None` if it has none.
pub fn certificate_of(extensions: &Extensions) -> Option<&str> {
    match extensions.get::<Peer>()? {
        Peer::Certified(certified) => Some(&certified.name),
        Peer::Unknown => None,
    }
}

/// Whether the sender of a request has the certificate of an operator, or needs none.
pub fn is_operator(extensions: &Extensions) -> bool {
    match extensions.get::<Peer>() {
        Some(Peer::Certified(certified)) => certified.is_any(&[Role::Operator]),
        _ => true,
    }
}

/// Whether the sender of a request has the certificate of an ingester or an operator, or needs none.
pub fn is_ingester_or_operator(extensions: &Extensions) -> bool {
    match extensions.get::<Peer>() {
        Some(Peer::Certified(certified)) => certified.is_any(&[Role::Ingester, Role::Operator]),
        _ => true,
    }
}

/// Whether the sender of a request may use the shared state that the members of a ring keep for a tenant. Gateways may write records
/// for every ring, but have no use for that state. Operators back it up and restore it.
pub fn may_share_state(extensions: &Extensions, ring: &str, tenant: &str) -> bool {
    match extensions.get::<Peer>() {
        Some(Peer::Certified(certified)) if certified.is_any(&[Role::Ingester, Role::Operator]) => true,
        Some(Peer::Certified(certified)) if ring == QUERIERS => certified.is_any(&[Role::Querier]),
        Some(Peer::Certified(certified)) => certified.is_member(ring, tenant),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_limit_roles_rings_and_tenants() {
        let uri = Certified::uris(&[Role::Scraper], "east", &["a".to_owned(), "b".to_owned()]).remove(0);
        assert_eq!(uri, "ringwood:scraper?ring=east&tenant=a&tenant=b");
        let scraper = Certified::from_uris([uri.as_str(), "spiffe://other"].into_iter()).unwrap();
        assert!(scraper.is_any(&[Role::Ingester, Role::Scraper]) && !scraper.is_any(&[Role::Ingester]));
        assert!(scraper.may_write("east", "a") && !scraper.may_write("east", "c"));
        assert!(!scraper.may_write("west", "a") && !scraper.may_write("", "a"));
        let ruler = Certified::from_uris([uri.as_str(), "ringwood:scraper?ring=rules"].into_iter()).unwrap();
        assert!(ruler.may_write("east", "a") && ruler.may_write("rules", "c") && !ruler.may_write("east", "c"));
        let receiver = Certified::from_uris(["ringwood:scraper?ring=_receivers"].into_iter()).unwrap();
        assert_eq!(Certified::uris(&[Role::Receiver], "", &[]), ["ringwood:scraper?ring=_receivers"]);
        assert_eq!(Certified::from_uris(["ringwood:receiver"].into_iter()).unwrap(), receiver);
        assert!(!receiver.is_any(&[Role::Querier]));
        assert!(receiver.may_write(SENDERS, "a") && !ruler.may_write(SENDERS, "a"));
        assert!(receiver.may_write("_senders.team-a", "a") && !receiver.may_write("_rulers.team-a", "a"));
        let gateway = Certified::from_uris(["ringwood:gateway"].into_iter()).unwrap();
        assert!(gateway.may_write("west", "c") && !gateway.is_member(RECEIVERS, "c"));
        let querier = Certified::from_uris(["ringwood:querier"].into_iter()).unwrap();
        assert!(querier.may_write(QUERIERS, "") && !querier.may_write("", "") && !querier.may_write(SENDERS, ""));
        let pretender = Certified::from_uris(["ringwood:scraper?ring=_queriers"].into_iter()).unwrap();
        assert!(!gateway.may_write(QUERIERS, "") && !pretender.may_write(QUERIERS, ""));
        for (uri, why) in [
            ("ringwood:king", "\"king\" is not a role"),
            ("ringwood:scraper?rong=a", "\"rong=a\" in the URI"),
            ("urn:ringwood:ruler?rong=a", "\"rong=a\" in the URI urn:ringwood:ruler"),
            ("urn:ringwood:king", "has no URI such as ringwood:ingester"),
            ("https://a", "has no URI such as ringwood:ingester"),
        ] {
            let error = Certified::from_uris([uri].into_iter()).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }

    fn certified(uris: &[&str]) -> Certified {
        Certified::from_uris(uris.iter().copied()).unwrap()
    }

    #[test]
    fn a_scraper_reads_only_the_targets_of_its_ring_and_tenants() {
        let may_read = |uri, ring, tenant| {
            let mut sender = Extensions::new();
            sender.insert(Peer::Certified(Arc::new(certified(&[uri]))));
            check_reader(&sender, ring, tenant).is_ok()
        };
        let scraper = "ringwood:scraper?ring=east&tenant=a";
        assert!(may_read(scraper, Some("east"), "a"));
        assert!(!may_read(scraper, Some("east"), "b"));
        assert!(!may_read(scraper, Some("west"), "a"));
        assert!(!may_read(scraper, None, "a"));
        assert!(!may_read("ringwood:receiver", Some(""), "a"));
        assert!(may_read("ringwood:ruler", None, "b"));
    }

    #[test]
    fn a_ruler_reads_and_writes_for_the_ring_of_rulers() {
        let ruler = certified(&["ringwood:ruler?tenant=a"]);
        assert!(ruler.is_any(&[Role::Querier]) && !ruler.is_any(&[Role::Ingester, Role::Gateway, Role::Operator]));
        assert!(ruler.may_write(RULERS, "a") && ruler.may_write("_rulers.a", "a") && !ruler.may_write(RULERS, "b"));
        assert!(!ruler.may_write("", "a") && !ruler.may_write(RECEIVERS, "a"));
        assert_eq!(certified(&["ringwood:ruler?ring=east&tenant=a"]), ruler, "it can't name another ring");
        assert_eq!(certified(&["urn:ringwood:ruler?tenant=a", "urn:ringwood:king?realm=b"]), ruler);
        let issued = ["ringwood:querier?tenant=a", "ringwood:scraper?ring=_rulers&tenant=a"];
        assert_eq!(Certified::uris(&[Role::Querier, Role::Ruler], "", &["a".to_owned()]), issued);
        assert_eq!(certified(&issued), ruler);
        assert_eq!(
            certified(&[issued[0], issued[1], "urn:ringwood:ruler?tenant=a"]),
            ruler,
            "as release 0.6.0 has issued it"
        );
    }
}
