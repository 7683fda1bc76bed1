//! The command that changes the incarnations that are recorded in the bucket.

use cluster_state::{PROTECTED_HISTORY, how_to_raise};
use proto::ownership::{Claim, ClaimChange};

use super::{Decision, MetaMachine, MetaView};
use crate::refusal::Refusal;

impl MetaView {
    /// The incarnations that are recorded in the bucket.
    pub fn claim(&self) -> Claim {
        self.0.claim.unwrap_or_default()
    }
}

impl MetaMachine {
    pub(super) fn change_claim(&mut self, change: ClaimChange) -> Decision {
        if self.state.feature_level < PROTECTED_HISTORY {
            return Err(Refusal::FeatureLevel { advice: how_to_raise(&self.state, PROTECTED_HISTORY) });
        }
        if self.claim.unwrap_or_default() != change.expected.unwrap_or_default() {
            return Err(Refusal::ClaimChanged);
        }
        self.claim = change.new;
        Ok((Vec::new(), None))
    }
}
