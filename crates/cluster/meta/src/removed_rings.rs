//! The saved list of the rings that were removed lately. Their samples stay, and without the list they would look like those of
//! pushing sites that have stopped.
//!
//! The list is a [`RingReports`]. Each report has the tenant and the external labels of its ring, and the time of the removal as its
//! `contact_ms`.

use prost::{DecodeError, Message};
use proto::meta::{RingReport, RingReports};

/// The name of the list in the space of events.
pub const REMOVED_RINGS: &str = "removed-rings";

/// How long a ring stays in the list. A search for recent label values may find those of a whole day, once that is compacted.
const KEPT_FOR_MS: i64 = 2 * 86_400_000;

/// Decodes the saved list, and leaves out the rings that were removed long ago.
///
/// # Errors
/// If the list is damaged.
pub fn decode_removed_rings(saved: &[u8], now_ms: i64) -> Result<RingReports, DecodeError> {
    Ok(without_expired(RingReports::decode(saved)?, now_ms))
}

/// Adds rings that were removed just now, by their last reports.
pub(crate) fn with_removed(list: RingReports, removed: &[(&String, &RingReport)], now_ms: i64) -> RingReports {
    let mut list = without_expired(list, now_ms);
    for &(name, report) in removed {
        let entry = RingReport {
            contact_ms: Some(now_ms),
            tenant: report.tenant.clone(),
            external_labels: report.external_labels.clone(),
            ..RingReport::default()
        };
        list.rings.insert(name.clone(), entry);
    }
    list
}

fn without_expired(mut list: RingReports, now_ms: i64) -> RingReports {
    list.rings.retain(|_, entry| entry.contact_ms.is_some_and(|ms| now_ms.saturating_sub(ms) < KEPT_FOR_MS));
    list
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_is_listed_for_two_days_after_its_removal() {
        let [east, west] = ["east", "west"].map(str::to_owned);
        let report = RingReport { contact_ms: Some(5), tenant: "team".to_owned(), ..RingReport::default() };
        let list = with_removed(RingReports::default(), &[(&east, &report)], 1000);
        let decoded = |now_ms| decode_removed_rings(&list.encode_to_vec(), now_ms).unwrap().rings;
        assert_eq!(decoded(KEPT_FOR_MS + 999)["east"], RingReport { contact_ms: Some(1000), ..report.clone() });
        assert!(decoded(KEPT_FOR_MS + 1000).is_empty());
        let later = with_removed(list, &[(&west, &report)], KEPT_FOR_MS + 1000);
        assert_eq!(Vec::from_iter(later.rings.into_keys()), ["west"]);
    }
}
