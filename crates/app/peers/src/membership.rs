//! Tells the processes of the cluster from other clients of the web port, which can make gRPC calls too.

use tonic::Request;
use transport::certificate_of;

/// The metadata with the incarnation in the lease of the called querier: a random number in the state of the cluster. The HTTP API
/// does not show it, so only a caller that may use the cluster's port knows it.
pub(crate) const INCARNATION: &str = "ringwood-incarnation";

/// Whether the sender of a request has a certificate, or knows `incarnation`, which is `None` in a process without such a lease.
pub(crate) fn is_from_cluster<T>(request: &Request<T>, incarnation: Option<u64>) -> bool {
    let named = request.metadata().get(INCARNATION).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    certificate_of(request.extensions()).is_some() || named.is_some_and(|named| Some(named) == incarnation)
}

#[cfg(test)]
mod tests {
    use transport::{Certified, Peer};

    use super::*;

    #[test]
    fn a_caller_needs_a_certificate_or_the_incarnation() {
        let mut request = Request::new(());
        assert!(!is_from_cluster(&request, Some(7)));
        assert!(!is_from_cluster(&request, None));
        request.metadata_mut().insert(INCARNATION, 7_u64.into());
        assert!(is_from_cluster(&request, Some(7)));
        assert!(!is_from_cluster(&request, Some(8)));
        assert!(!is_from_cluster(&request, None));
        request.extensions_mut().insert(Peer::Certified(Certified::default().into()));
        assert!(is_from_cluster(&request, Some(8)));
    }
}
