//! Asks the first scraper of the ring, by name, for its polls of clouds.

use std::sync::Arc;

use discovery::Context;
use futures::FutureExt;
use peers::Callee;

use crate::addresses::member_name;
use crate::process::Process;
use crate::services::Services;

/// The context for the discovery of targets.
pub(super) fn shared_in_ring(process: &Process, services: &Services) -> Context {
    let client = services.client.clone();
    let peers = process.peers.clone();
    let ring = process.flags.scrape.ring.clone();
    let name = member_name(&process.flags);
    let ask = move |key| {
        let state = client.state();
        let earlier = state.scrapers.iter().filter(|(id, _)| id.ring == ring && id.name < name);
        let first = earlier.min_by_key(|(id, _)| id.name.clone());
        let first = first.map(|(_, member)| Callee { ring: ring.clone(), address: member.address.clone() });
        let peers = peers.clone();
        async move {
            peers.polled(first?, key).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "the first scraper of the ring does not answer, so this one polls the cloud");
                None
            })
        }
        .boxed()
    };
    Context { sharing: services.discovery.sharing.asking(Arc::new(ask)), ..services.discovery.clone() }
}
