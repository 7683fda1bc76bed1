//! Records of a batch that the certificate of their sender does not allow.

use tonic::{Extensions, Status};

use crate::peer::check_writer;

/// The positions of the refused records in their batch, with the reasons.
#[derive(Debug)]
pub struct Forbidden(Vec<(usize, String)>);

impl Forbidden {
    /// Takes the records out of a batch whose tenant the certificate lacks. Clients and targets choose their tenant, and one of them
    /// must not stop the writes of all.
    ///
    /// # Errors
    /// `PERMISSION_DENIED` if the certificate is not for the ring of a record. The sender keeps the batch until it has the right one.
    pub fn take<R>(
        records: &mut Vec<R>,
        writer: &Extensions,
        ring_and_tenant: impl Fn(&R) -> (&str, &str),
    ) -> Result<Self, Status> {
        let mut refused = Vec::new();
        for (at, (ring, tenant)) in records.iter().map(ring_and_tenant).enumerate() {
            if check_writer(writer, ring, tenant).is_err() {
                check_writer(writer, ring, "")?;
                refused.push((at, format!("the certificate of this process does not allow tenant {tenant:?}")));
            }
        }
        let mut positions = 0..;
        records.retain(|_| positions.next().is_some_and(|at| refused.binary_search_by_key(&at, |it| it.0).is_err()));
        Ok(Self(refused))
    }

    /// Whether all records were allowed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The answers to the whole batch, from those to its allowed records.
    pub fn among<A>(self, allowed: Vec<A>, refusal: impl Fn(String) -> A) -> Vec<A> {
        if self.is_empty() {
            return allowed;
        }
        let mut all = Vec::new();
        let mut allowed = allowed.into_iter();
        for (at, reason) in self.0 {
            all.extend(allowed.by_ref().take(at.saturating_sub(all.len())));
            all.push(refusal(reason));
        }
        all.extend(allowed);
        all
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Certified, Peer};

    /// The tenant of each allowed record, and `-` for the others.
    fn answers(ring: &str, tenants: &[&str]) -> Result<String, Status> {
        let certified = Certified::from_uris(["ringwood:scraper?ring=east&tenant=a&tenant=b"].into_iter()).unwrap();
        let mut writer = Extensions::new();
        writer.insert(Peer::Certified(Arc::new(certified)));
        let mut records: Vec<(&str, &str)> = tenants.iter().map(|tenant| (ring, *tenant)).collect();
        let forbidden = Forbidden::take(&mut records, &writer, |record| *record)?;
        Ok(forbidden.among(records.iter().map(|record| record.1).collect(), |_| "-").concat())
    }

    #[test]
    fn a_forbidden_tenant_costs_only_its_own_records() {
        assert_eq!(answers("east", &["c", "a", "b", "d", "c", "a"]).unwrap(), "-ab--a");
        assert_eq!(answers("east", &["c"]).unwrap(), "-");
        assert_eq!(answers("west", &["a"]).unwrap_err().code(), tonic::Code::PermissionDenied);
    }
}
