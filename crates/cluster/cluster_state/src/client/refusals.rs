//! Why the cluster refuses an edge site, for its log and its status page.

use super::Client;

/// What the cluster refuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refused {
    /// The connection, or the watch of its state.
    Connection,
    /// The lease.
    Lease,
    /// The samples.
    Samples,
}

impl Refused {
    fn as_str(self) -> &'static str {
        match self {
            Self::Connection => "connection",
            Self::Lease => "lease",
            Self::Samples => "samples",
        }
    }
}

impl Client {
    /// Records a refusal that lasts until an operator acts. Each reason is logged once.
    pub fn note_refusal(&self, what: Refused, why: &str) {
        if self.refusals.write().insert(what, why.to_owned()).as_deref() != Some(why) {
            tracing::error!(refused = what.as_str(), why, "the cluster refuses this site");
        }
    }

    /// Records that there is no such refusal.
    pub fn note_accepted(&self, what: Refused) {
        if self.refusals.write().remove(&what).is_some() {
            tracing::info!(accepted = what.as_str(), "the cluster accepts this site again");
        }
    }

    /// A sentence for each present refusal.
    pub fn refusals(&self) -> Vec<String> {
        let sentence = |(what, why): (&Refused, &String)| {
            format!("The cluster refuses the {} of this site: {why}.", what.as_str())
        };
        self.refusals.read().iter().map(sentence).collect()
    }
}
