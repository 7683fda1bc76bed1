//! The side of an edge cluster: its key, and its requests for certificates.

use std::sync::Arc;
use std::time::Duration;

use model::{RingName, TenantId};
use proto::join::join_client::JoinClient;
use proto::join::{CertifyReply, CertifyRequest};
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use stdx::Clock;
use transport::{JoiningNet, Nodes, RequestIdentity, Uplink, deadline};

use crate::{JoinError, JoinToken, generate_key};

/// How long a request may take: the time to connect, and longer than a gateway waits for meta.
const LIMIT: Duration = Uplink::CONNECT_LIMIT.saturating_add(Duration::from_secs(10));

/// The key that identifies a ring.
pub struct RingKey(KeyPair);

impl RingKey {
    /// A new key, as PEM. It must be stored before its first request, whose answer may be lost.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn generate_pem() -> Result<String, JoinError> {
        Ok(generate_key().map_err(JoinError::Key)?.serialize_pem())
    }

    /// Reads a key.
    ///
    /// # Errors
    /// If it is invalid.
    pub fn from_pem(text: &str) -> Result<Self, JoinError> {
        KeyPair::from_pem(text).map(Self).map_err(JoinError::Key)
    }

    /// The request for a certificate with this key.
    ///
    /// # Errors
    /// If the key can't sign.
    pub fn request(
        &self,
        ring: &RingName,
        tenant: &TenantId,
        token: Option<&JoinToken>,
    ) -> Result<CertifyRequest, JoinError> {
        let signed = CertificateParams::default().serialize_request(&self.0).map_err(JoinError::Key)?;
        Ok(CertifyRequest {
            ring: ring.as_str().to_owned(),
            tenant: tenant.to_string(),
            signing_request: signed.der().to_vec().into(),
            secret: token.map(|token| token.0.secret.clone()).unwrap_or_default(),
            certificate: String::new(),
        })
    }
}

/// The authorities whose gateways an edge cluster accepts.
pub struct Trust(Arc<JoiningNet>);

impl Trust {
    /// The authorities that the last certificate came with, as PEM, and those that a token pins.
    ///
    /// # Errors
    /// If there are none, or one is invalid.
    pub fn new(received: &str, token: Option<&JoinToken>, uplink: Uplink) -> Result<Self, JoinError> {
        let received: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(received.as_bytes()).collect();
        let mut authorities = received.map_err(|error| JoinError::Trust(error.into()))?;
        authorities
            .extend(token.iter().flat_map(|token| &token.0.authorities).map(|der| CertificateDer::from(der.to_vec())));
        if authorities.is_empty() {
            return Err(JoinError::NoToken);
        }
        JoiningNet::new(authorities, uplink).map(Arc::new).map(Self).map_err(JoinError::Trust)
    }

    /// Sends a request to a gateway, over a new connection.
    ///
    /// # Errors
    /// If the gateway is not trusted or does not answer, or the central cluster refuses the request.
    pub async fn ask(&self, gateway: &str, request: CertifyRequest, clock: &Clock) -> Result<CertifyReply, JoinError> {
        let connection = Nodes::new(self.0.clone(), RequestIdentity::new()).client_at(gateway);
        Ok(deadline(clock, LIMIT, JoinClient::new(connection).certify(request)).await?)
    }
}
