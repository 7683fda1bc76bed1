//! The claims of HA pairs: [`crate::election`].

use model::{TargetId, TenantId};
use proto::entry::{Claim, Term};
use ring::{Key, Routing, SiteId};

use super::Head;
use super::view::HeadView;
use crate::election;
use crate::election::Forecast;

impl Head {
    /// Handles the claim of a replica for a target. Returns the terms of that replica; `None` if the target belongs to another head.
    pub fn claim(
        &mut self,
        tenant: &TenantId,
        routing: &Routing,
        target: TargetId,
        site: Option<SiteId>,
        claim: &Claim,
        feature_level: u32,
    ) -> Option<Vec<Term>> {
        let key = record::key_of_claim(claim);
        if !self.fences.accepts_keys(tenant, routing, || std::iter::once(Key::of_election(target, site, key))) {
            return None;
        }
        Some(self.with_tenant(tenant, |head, _| {
            election::apply_claim(&mut head.elections, target, site, claim, feature_level)
        }))
    }

    /// For how many ms at most a claim that was just handled has to be repeated; 0: its answer is final.
    pub fn undecided_ms(&self, tenant: &TenantId, target: TargetId, claim: &Claim, feature_level: u32) -> u64 {
        let election = self.tenants.get(tenant).and_then(|head| head.elections.get(&target));
        election.map_or(0, |election| election.undecided_ms(claim, feature_level))
    }
}

impl HeadView {
    /// Tries a claim on a copy of its election.
    pub fn forecast(&self, tenant: &TenantId, target: TargetId, claim: &Claim, feature_level: u32) -> Forecast {
        let election = self.0.tenants.get(tenant).and_then(|head| head.elections.get(&target));
        election::forecast(election, target, claim, feature_level)
    }
}
