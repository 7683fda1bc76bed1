//! The rings of other processes than scrapers. Certificates name them, and scrapers can't join them.

/// The ring of receivers.
pub const RECEIVERS: &str = "_receivers";
/// The ring of rulers.
pub const RULERS: &str = "_rulers";
/// The ring of the queriers that send samples by remote write. A certificate for the ring of receivers is valid for it, too.
pub const SENDERS: &str = "_senders";

/// [`RULERS`] or [`SENDERS`] for the ring of one tenant's rulers or senders, such as `_rulers.team-a`. Other names stay as they are.
pub fn without_tenant(ring: &str) -> &str {
    ring.split_once('.')
        .map(|(workers, _)| workers)
        .filter(|workers| [RULERS, SENDERS].contains(workers))
        .unwrap_or(ring)
}

/// Whether a ring is one of these.
pub fn is_reserved(ring: &str) -> bool {
    [RECEIVERS, RULERS, SENDERS].contains(&without_tenant(ring))
}
