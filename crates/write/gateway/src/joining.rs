//! Passes the requests of edge clusters for certificates on to meta.

use std::time::Duration;

use cluster_state::Client;
use futures::future::BoxFuture;
use proto::join::join_client::JoinClient;
use proto::join::join_server::Join;
use proto::join::{self, CertifyReply, CertifyRequest};
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use crate::refused;

/// The largest request.
pub(crate) const REQUEST_BYTES: usize = 16 << 10;
/// How long meta may take: longer than an election.
const LIMIT: Duration = Duration::from_secs(5);
/// How many requests are passed on at once. Anybody can send them, and they must not delay the leases of scrapers.
const CONCURRENCY: usize = 4;

pub(crate) struct JoinService {
    client: Client,
    places: Semaphore,
}

impl JoinService {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, places: Semaphore::new(CONCURRENCY) }
    }
}

impl Join for JoinService {
    fn certify<'life, 'future>(
        &'life self,
        request: Request<CertifyRequest>,
    ) -> BoxFuture<'future, Result<Response<CertifyReply>, Status>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            let _place = self.places.acquire().await.expect("the semaphore is never closed");
            let certified = self.client.ask_leader(LIMIT, |leader| {
                let request = request.get_ref().clone();
                async move { JoinClient::new(leader).certify(request).await }
            });
            Ok(Response::new(certified.await?))
        })
    }

    refused! {
        invite: join::InviteRequest => join::InviteReply;
        revoke: join::RevokeRequest => join::RevokeReply;
    }
}
