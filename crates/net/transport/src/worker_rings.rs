//! The names of the reserved rings, which certificates have. `membership::WorkerRing` is the interface to these rings.

/// The ring of the queriers that share slices of queries. It takes the certificate of a querier.
pub const QUERIERS: &str = "_queriers";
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
