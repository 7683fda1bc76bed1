//! Why a ring does not get a certificate, or an order is refused.

use std::error::Error;
use std::path::PathBuf;

use model::{RingName, format_duration};
use stdx::{Classified, ErrorClass};
use transport::{ErrorKind, RpcError};

/// Why a ring does not get a certificate, or an order is refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants")]
pub enum JoinError {
    #[error("this is not a whole join token: copy it again from the output of `ringwood ctl clusters invite`")]
    MalformedToken,
    #[error("the ring has not joined with this key, and there is no join token")]
    NoToken,
    #[error("the central cluster does not know this join token: make one with `ringwood ctl clusters invite`")]
    UnknownToken,
    #[error(
        "the join token has expired or was revoked {} ago: make another one with `ringwood ctl clusters invite`",
        format_duration(ago_ms / 1000 * 1000)
    )]
    Expired { ago_ms: i64 },
    #[error("the join token is for {allowed}, and not for ring {ring}")]
    OtherRing { ring: RingName, allowed: String },
    #[error("ring {ring} is bound to tenant {allowed}, and not to tenant {asked}")]
    OtherTenant { ring: RingName, allowed: String, asked: String },
    #[error("the join token has reached its ring limit of {0}")]
    RingLimit(u32),
    #[error(
        "ring {0} exists, and a join token can't take it over: choose another name, or `ringwood ctl clusters invite {0} \
         --replace-key` if the site has lost its key"
    )]
    RingExists(RingName),
    #[error("ring {0} was revoked: choose another name, or `ringwood ctl clusters invite {0} --replace-key`")]
    Revoked(RingName),
    #[error(
        "this key was revoked with ring {0}: delete tls.key (chart: the Secrets <release>-tls-edge and <release>-ring-key), so that \
         another one is made"
    )]
    RevokedKey(String),
    #[error("there is no ring {0}: `ringwood ctl clusters list` shows the rings")]
    UnknownRing(RingName),
    #[error("ring {0} has scrapers that use no gateway, so it may be the central cluster's own: stop them first")]
    CentralRing(RingName),
    #[error(
        "{0:?} can't name the ring of an edge cluster: use 1 to {most} letters, digits and the characters - _ . and do not begin with _",
        most = RingName::MAX_LENGTH
    )]
    InvalidRing(String),
    #[error("{0:?} is not a valid tenant")]
    InvalidTenant(String),
    #[error("a join token needs a ring limit and a lifetime above zero")]
    UselessToken,
    #[error("--replace-key needs the name of one ring, and not the pattern {0}")]
    ReplacingPattern(String),
    #[error("the certificate signing request is invalid: {0}")]
    InvalidRequest(#[source] rcgen::Error),
    #[error("the key of the ring can't be used: {0}")]
    Key(#[source] rcgen::Error),
    #[error("the certificates of the trusted authorities can't be used: {0}")]
    Trust(#[source] Box<dyn Error + Send + Sync>),
    #[error("the system has no random numbers: {0}")]
    Random(getrandom::Error),
    #[error(
        "the central cluster issues no certificates: set --join.authority-cert, --join.authority-key and --cluster.tls=required on \
         all ingesters (chart: gateway.enabled and gateway.joinTokens)"
    )]
    NoAuthority,
    #[error("the central cluster can't issue certificates with {}: {source}", file.display())]
    Authority { file: PathBuf, source: Box<dyn Error + Send + Sync> },
    #[error("the central cluster refuses what it signs with {}, which must belong to --cluster.tls-ca: {source}", file.display())]
    UntrustedAuthority { file: PathBuf, source: rustls::Error },
    #[error("the registry of edge clusters is damaged")]
    DamagedRegistry,
    #[error(transparent)]
    Call(#[from] RpcError),
}

impl Classified for JoinError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Call(error) => error.class(),
            Self::DamagedRegistry => ErrorClass::Corrupt,
            Self::NoAuthority
            | Self::Authority { .. }
            | Self::UntrustedAuthority { .. }
            | Self::Key(_)
            | Self::Trust(_)
            | Self::Random(_) => ErrorClass::Setup,
            _ => ErrorClass::Input,
        }
    }
}

impl From<JoinError> for RpcError {
    fn from(error: JoinError) -> Self {
        match error {
            JoinError::Call(error) => error,
            refusal => Self::new(ErrorKind::Rejected, refusal.to_string()),
        }
    }
}
