//! A user, and the decision about a request.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Matcher, TenantId};

use crate::union::union_of;
use crate::{Denial, Right};

/// The sender of a request.
#[derive(Debug)]
pub struct User {
    /// The name that the credentials have proved.
    pub name: String,
    /// The kind of these credentials.
    pub method: Method,
    /// The entries of the access file that apply, in its order. Invariant: there is one at least.
    pub(crate) grants: Vec<Arc<Grant>>,
    /// Whether the matchers of these entries are combined.
    pub(crate) combines: bool,
}

/// A kind of credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// There are none.
    Anonymous,
    /// A password of the web configuration.
    Password,
    /// A client certificate.
    Certificate,
    /// A token of the access file.
    Token,
    /// A token of the OIDC provider, in a header.
    Oidc,
    /// The same in the cookie of a login.
    Session,
    /// A token of a Kubernetes service account.
    ServiceAccount,
}

/// What an entry of the access file allows.
#[derive(Clone, Debug)]
pub struct Grant {
    /// The name of the entry.
    pub name: String,
    /// Whose data it is about.
    pub tenants: Tenants,
    /// What may be done with them.
    pub rights: BTreeSet<Right>,
    /// What all series must pass. Empty: there is no restriction.
    pub matchers: Arc<[Matcher]>,
}

/// The tenants of a grant.
#[derive(Clone, Debug)]
pub enum Tenants {
    /// All tenants.
    All,
    /// These ones.
    Some(BTreeSet<TenantId>),
}

/// What a route needs.
#[derive(Clone, Copy, Debug)]
pub struct Need {
    /// The right.
    pub right: Right,
    /// Whose data the route is about.
    pub reach: Reach,
}

/// Whose data a route is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The series of tenants that pass the matchers of the user, which the route applies.
    Series,
    /// All data of tenants. It is not for users with matchers.
    Tenant,
    /// The cluster. It is only for users with all tenants and no matchers.
    Cluster,
}

/// Leave for a request to go on.
#[derive(Clone, Debug)]
pub struct Permit {
    /// Its sender.
    pub user: Arc<User>,
    /// What allows it.
    pub grant: Arc<Grant>,
    /// The tenant of a request that names none. `None` if it names some, is about the cluster, or is that of an operator.
    pub implied_tenant: Option<TenantId>,
}

impl Method {
    /// Its name in logs and answers.
    pub fn name(self) -> &'static str {
        match self {
            Self::Anonymous => "anonymous",
            Self::Password => "password",
            Self::Certificate => "certificate",
            Self::Token => "token",
            Self::Oidc => "oidc",
            Self::Session => "session",
            Self::ServiceAccount => "service_account",
        }
    }
}

impl Grant {
    /// Whether it is about a tenant.
    pub fn has_tenant(&self, name: &str) -> bool {
        match &self.tenants {
            Tenants::All => true,
            Tenants::Some(tenants) => tenants.contains(name),
        }
    }

    fn has_everything(&self) -> bool {
        matches!(self.tenants, Tenants::All) && self.matchers.is_empty()
    }
}

impl Permit {
    /// The entries for which the request acts in a tenant, with a right. The one that has decided is the first.
    pub fn entries(&self, tenant: &TenantId, right: Right) -> Vec<Arc<Grant>> {
        let applies = |grant: &&Arc<Grant>| grant.rights.contains(&right) && grant.has_tenant(tenant.as_str());
        let others = self.user.grants.iter().filter(applies).filter(|_| self.user.combines);
        [&self.grant].into_iter().chain(others).cloned().collect()
    }
}

impl User {
    /// The entries of the access file that apply, in its order.
    pub fn grants(&self) -> &[Arc<Grant>] {
        &self.grants
    }

    /// Decides about a request whose header `X-Scope-OrgID` is `named`. The first grant that allows all of it applies.
    ///
    /// # Errors
    /// If none does.
    pub fn permit(self: &Arc<Self>, need: Need, named: Option<&str>) -> Result<Permit, Denial> {
        let Need { right, reach } = need;
        let permit =
            |grant: &Arc<Grant>, implied_tenant| Permit { user: self.clone(), grant: grant.clone(), implied_tenant };
        let mut with_right = self.grants.iter().filter(|grant| grant.rights.contains(&right));
        if with_right.clone().next().is_none() {
            return Err(self.refusal(&format!("lacks the right {right}")));
        }
        if reach == Reach::Cluster {
            let why = || {
                format!(
                    "may not use a route about the whole cluster, which needs the right {right} for all tenants, without matchers"
                )
            };
            let grant = with_right.find(|grant| grant.has_everything());
            return grant.map(|grant| permit(grant, None)).ok_or_else(|| self.refusal(&why()));
        }
        let is_operator = |grant: &&Arc<Grant>| grant.has_everything() && grant.rights.contains(&Right::Admin);
        if named.is_none()
            && let Some(grant) = with_right.clone().find(is_operator)
        {
            return Ok(permit(grant, None));
        }
        let implied = if named.is_none() { Some(self.only_tenant(right)?) } else { None };
        let names = named.or(implied.as_ref().map(TenantId::as_str)).unwrap_or_default();
        let mut with_tenants = with_right.filter(|grant| names.split('|').all(|name| grant.has_tenant(name)));
        if with_tenants.clone().next().is_none() {
            return Err(self.refusal(&format!("lacks the right {right} for the tenant {names:?}")));
        }
        // A stored group has one entry as its owner.
        if self.combines && reach == Reach::Series && right != Right::Rules {
            return Ok(permit(&union_of(with_tenants), implied.clone()));
        }
        match with_tenants.find(|grant| reach == Reach::Series || grant.matchers.is_empty()) {
            Some(grant) => Ok(permit(grant, implied.clone())),
            None => Err(self.refusal("has matchers, and this route is about all series of a tenant")),
        }
    }

    /// The tenant of a request that names none.
    fn only_tenant(&self, right: Right) -> Result<TenantId, Denial> {
        let mut all = BTreeSet::new();
        for grant in self.grants.iter().filter(|grant| grant.rights.contains(&right)) {
            match &grant.tenants {
                Tenants::All => return Ok(TenantId::default()),
                Tenants::Some(tenants) => all.extend(tenants),
            }
        }
        match all.first() {
            Some(only) if all.len() == 1 => Ok((*only).clone()),
            _ => {
                let names = all.iter().map(|tenant| tenant.as_str()).collect::<Vec<_>>().join(", ");
                let why = format!("user {:?} has the tenants {names}: name one in the header X-Scope-OrgID", self.name);
                Err(Denial::NoTenant(why))
            }
        }
    }

    fn refusal(&self, why: &str) -> Denial {
        match self.method {
            // With credentials the request may succeed, and browsers ask for them only after this status.
            Method::Anonymous => Denial::Unauthenticated(format!("a request without credentials {why}")),
            _ => Denial::Forbidden(format!("user {:?} {why}", self.name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(name: &str, tenants: &[&str], rights: &[Right], has_matchers: bool) -> Arc<Grant> {
        let named = || Tenants::Some(tenants.iter().map(|name| TenantId::new(name).unwrap()).collect());
        Arc::new(Grant {
            name: name.to_owned(),
            tenants: if tenants == ["*"] { Tenants::All } else { named() },
            rights: rights.iter().copied().collect(),
            matchers: has_matchers.then(|| Matcher::equal("namespace", "x")).into_iter().collect(),
        })
    }

    #[track_caller]
    fn check(grants: &[Arc<Grant>], need: Need, named: Option<&str>, expected: &str) {
        let user =
            Arc::new(User { name: "u".to_owned(), method: Method::Token, grants: grants.to_vec(), combines: false });
        let found = match user.permit(need, named) {
            Ok(Permit { grant, implied_tenant: Some(tenant), .. }) => format!("{} as {tenant}", grant.name),
            Ok(permit) => permit.grant.name.clone(),
            Err(denial) => denial.to_string(),
        };
        assert_eq!(found, expected);
    }

    #[test]
    fn one_grant_must_allow_the_whole_request() {
        let grants =
            [grant("part", &["a"], &[Right::Read, Right::Write], true), grant("all", &["b"], &[Right::Read], false)];
        let read = Need { right: Right::Read, reach: Reach::Series };
        let write = Need { right: Right::Write, reach: Reach::Series };
        check(&grants, read, Some("a"), "part");
        check(&grants, read, Some("b"), "all");
        check(&grants, read, Some("a|b"), r#"user "u" lacks the right read for the tenant "a|b""#);
        check(&grants, read, Some(""), r#"user "u" lacks the right read for the tenant """#);
        check(&grants, read, None, r#"user "u" has the tenants a, b: name one in the header X-Scope-OrgID"#);
        check(&grants, write, None, "part as a");
        check(&grants, write, Some("b"), r#"user "u" lacks the right write for the tenant "b""#);
        check(
            &grants,
            Need { right: Right::Rules, reach: Reach::Series },
            Some("a"),
            r#"user "u" lacks the right rules"#,
        );
        let whole = r#"user "u" has matchers, and this route is about all series of a tenant"#;
        check(&grants, Need { right: Right::Read, reach: Reach::Tenant }, Some("a"), whole);
    }

    #[test]
    fn only_an_admin_of_everything_is_an_operator() {
        let read = Need { right: Right::Read, reach: Reach::Series };
        let both = [Right::Read, Right::Admin];
        check(&[grant("g", &["*"], &both, false)], read, None, "g");
        check(&[grant("g", &["*"], &both, true)], read, None, "g as anonymous");
        check(&[grant("g", &["*"], &[Right::Read], false)], read, None, "g as anonymous");
        check(&[grant("g", &["a"], &both, false)], read, None, "g as a");
    }
}
