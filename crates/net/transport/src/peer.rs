//! The process at the other end of a connection, by its certificate.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use http::Extensions;
use tonic::Status;

use crate::worker_rings::{RECEIVERS, SENDERS, without_tenant};

/// The scheme of the URIs in certificates that say what a process may be, such as `ringwood:scraper?ring=eu-west-1`.
const SCHEME: &str = "ringwood:";

/// What a process may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Stores shards, and decides about the cluster.
    Ingester,
    /// Reads.
    Querier,
    /// Writes the records of its ring.
    Scraper,
    /// Writes samples that clients push. It is a scraper of the ring of receivers, which is how certificates name it.
    Receiver,
    /// Passes on the records of scrapers in other networks.
    Gateway,
    /// Runs `ringwood ctl`.
    Operator,
}

const ROLES: [(&str, Role); 6] = [
    ("ingester", Role::Ingester),
    ("querier", Role::Querier),
    ("scraper", Role::Scraper),
    ("receiver", Role::Receiver),
    ("gateway", Role::Gateway),
    ("operator", Role::Operator),
];

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(ROLES.iter().find(|(_, role)| role == self).map_or("", |(name, _)| name))
    }
}

impl std::str::FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = ROLES.iter().find(|(name, _)| *name == text).map(|(_, role)| *role);
        found.ok_or_else(|| {
            let names: Vec<_> = ROLES.iter().map(|(name, _)| *name).collect();
            format!("{text:?} is not a role: use one of {}", names.join(", "))
        })
    }
}

/// What a certificate allows a process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certified {
    roles: BTreeSet<Role>,
    /// What a scraper may write.
    writes: Vec<Writes>,
}

/// The records that a certificate allows to write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    pub fn from_uris<'a>(uris: impl Iterator<Item = &'a str>) -> Result<Self, String> {
        let mut certified = Self::default();
        for rest in uris.filter_map(|uri| uri.strip_prefix(SCHEME)) {
            let (role, query) = rest.split_once('?').unwrap_or((rest, ""));
            let mut role = role.parse()?;
            let mut writes = Writes::default();
            for pair in query.split('&').filter(|pair| !pair.is_empty()) {
                match pair.split_once('=') {
                    Some(("ring", ring)) => ring.clone_into(&mut writes.ring),
                    Some(("tenant", tenant)) => drop(writes.tenants.insert(tenant.to_owned())),
                    _ => return Err(format!("{pair:?} in the URI {SCHEME}{rest} is not supported")),
                }
            }
            if role == Role::Receiver {
                (role, writes.ring) = (Role::Scraper, RECEIVERS.to_owned());
            }
            certified.roles.insert(role);
            certified.writes.extend((role == Role::Scraper).then_some(writes));
        }
        if certified.roles.is_empty() {
            return Err(format!(
                "the certificate has no URI such as {SCHEME}ingester, which says what its owner may be"
            ));
        }
        Ok(certified)
    }

    /// The URI for a role.
    pub fn uri(role: Role, ring: &str, tenants: &[String]) -> String {
        // Earlier releases refuse a certificate with the name of a role that they do not know.
        let (role, ring) = if role == Role::Receiver { (Role::Scraper, RECEIVERS) } else { (role, ring) };
        let ring = (!ring.is_empty()).then(|| format!("ring={ring}"));
        let pairs: Vec<_> = ring.into_iter().chain(tenants.iter().map(|tenant| format!("tenant={tenant}"))).collect();
        let query = if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) };
        format!("{SCHEME}{role}{query}")
    }

    /// Whether it allows one of these roles.
    pub fn is_any(&self, roles: &[Role]) -> bool {
        roles.iter().any(|role| self.roles.contains(role))
    }

    /// Whether the process may write records of a ring and a tenant. Gateways pass on those of others, and ingesters may write
    /// anything.
    fn may_write(&self, ring: &str, tenant: &str) -> bool {
        self.is_any(&[Role::Gateway, Role::Ingester]) || self.is_member(ring, tenant)
    }

    fn is_member(&self, ring: &str, tenant: &str) -> bool {
        let ring = without_tenant(ring);
        let allows = |writes: &Writes| {
            let is_ring = writes.ring == ring || ring == SENDERS && writes.ring == RECEIVERS;
            is_ring && (writes.tenants.is_empty() || tenant.is_empty() || writes.tenants.contains(tenant))
        };
        self.writes.iter().any(allows)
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
    /// It has a certificate of the cluster's authority.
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

/// Whether the sender of a request may use the shared state that the members of a ring keep for a tenant. Gateways may write records
/// for every ring, but have no use for that state.
pub fn may_share_state(extensions: &Extensions, ring: &str, tenant: &str) -> bool {
    match extensions.get::<Peer>() {
        Some(Peer::Certified(certified)) => certified.is_any(&[Role::Ingester]) || certified.is_member(ring, tenant),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_limit_roles_rings_and_tenants() {
        let uri = Certified::uri(Role::Scraper, "east", &["a".to_owned(), "b".to_owned()]);
        assert_eq!(uri, "ringwood:scraper?ring=east&tenant=a&tenant=b");
        let scraper = Certified::from_uris([uri.as_str(), "spiffe://other"].into_iter()).unwrap();
        assert!(scraper.is_any(&[Role::Ingester, Role::Scraper]) && !scraper.is_any(&[Role::Ingester]));
        assert!(scraper.may_write("east", "a") && !scraper.may_write("east", "c"));
        assert!(!scraper.may_write("west", "a") && !scraper.may_write("", "a"));
        let ruler = Certified::from_uris([uri.as_str(), "ringwood:scraper?ring=rules"].into_iter()).unwrap();
        assert!(ruler.may_write("east", "a") && ruler.may_write("rules", "c") && !ruler.may_write("east", "c"));
        let receiver = Certified::from_uris(["ringwood:scraper?ring=_receivers"].into_iter()).unwrap();
        assert_eq!(Certified::uri(Role::Receiver, "", &[]), "ringwood:scraper?ring=_receivers");
        assert_eq!(Certified::from_uris(["ringwood:receiver"].into_iter()).unwrap(), receiver);
        assert!(!receiver.is_any(&[Role::Querier]));
        assert!(receiver.may_write(SENDERS, "a") && !ruler.may_write(SENDERS, "a"));
        assert!(receiver.may_write("_senders.team-a", "a") && !receiver.may_write("_rulers.team-a", "a"));
        let gateway = Certified::from_uris(["ringwood:gateway"].into_iter()).unwrap();
        assert!(gateway.may_write("west", "c") && !gateway.is_member(RECEIVERS, "c"));
        for (uri, why) in [
            ("ringwood:king", "\"king\" is not a role"),
            ("ringwood:scraper?rong=a", "\"rong=a\" in the URI"),
            ("https://a", "has no URI such as ringwood:ingester"),
        ] {
            let error = Certified::from_uris([uri].into_iter()).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
