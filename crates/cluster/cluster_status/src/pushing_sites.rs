//! What rulers save about the sites that push, for other rulers and for queriers: docs/formats/alerts.md.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The feature level from which rulers list a lone pushing site, and queriers may read [`PushingSites`].
pub const LATE_PUSHES: u32 = 9;

/// The pushing sites of a tenant for which rules wait. Times are in ms.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PushingSites {
    /// When a ruler saved this value.
    pub saved_ms: i64,
    /// The sites by name, each with its present or recent outage.
    pub sites: BTreeMap<String, Option<PushOutage>>,
    /// The incarnations of the ingesters. If most of them have restarted since, all sites have been unable to push.
    pub ingesters: BTreeSet<u64>,
}

/// A time in which the samples of a pushing site are late. Times are in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum PushOutage {
    /// The site is late.
    Late {
        /// The time up to which the site had delivered when it became late.
        since_ms: i64,
        /// The time before which all scrapes of the site are stored.
        delivered_ms: i64,
        /// Whether no samples of the site arrive.
        is_silent: bool,
    },
    /// The site is on time again, and the replay of its rules may still run.
    Ended {
        /// The time up to which the site had delivered when it became late.
        since_ms: i64,
        /// When the site was on time again.
        until_ms: i64,
    },
}

impl PushingSites {
    /// While a site is late, rulers save the value at least this often.
    pub const REFRESH: Duration = Duration::from_secs(60);

    /// Whether a ruler still maintains the value. Otherwise its late sites may have returned long ago.
    pub fn is_maintained(&self, now_ms: i64) -> bool {
        now_ms.saturating_sub(self.saved_ms) < 3 * Self::REFRESH.as_millis() as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_stays_the_same() {
        let golden = concat!(
            r#"{"saved_ms":9,"sites":{"back":{"state":"ended","since_ms":1,"until_ms":2},"#,
            r#""cut":{"state":"late","since_ms":3,"delivered_ms":4,"is_silent":true},"well":null},"ingesters":[7]}"#
        );
        let saved: PushingSites = serde_json::from_str(golden).unwrap();
        assert_eq!(saved.sites["cut"], Some(PushOutage::Late { since_ms: 3, delivered_ms: 4, is_silent: true }));
        assert_eq!(serde_json::to_string(&saved).unwrap(), golden);
    }
}
