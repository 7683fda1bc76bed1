//! Credentials and their expiry.

use http_client::{Authentication, Source};
use stdx::Clock;

use super::error::KubeconfigError;

/// How long before their expiry credentials are replaced, since the server's clock may be ahead.
const EXPIRY_MARGIN_MS: i64 = 60_000;

/// How a user authenticates.
#[derive(Default)]
pub(super) struct Credentials {
    pub(super) authentication: Authentication,
    /// The client certificate and key from a plugin, which replace those of the file.
    pub(super) identity: Option<(Source, Source)>,
    pub(super) expires_ms: Option<i64>,
}

impl Credentials {
    pub(super) fn bearer(token: Source) -> Self {
        let authentication = Authentication::Credentials { scheme: "Bearer".to_owned(), credentials: Some(token) };
        Self { authentication, ..Self::default() }
    }

    pub(super) fn expiring(self, time: Option<&str>) -> Result<Self, KubeconfigError> {
        let Some(time) = time else { return Ok(self) };
        // RFC 3339 also allows lower case, and a space before the hour.
        let parsed = go_compat::parse_rfc3339(&time.to_ascii_uppercase().replace(' ', "T"));
        let expires_ms = parsed.ok_or_else(|| KubeconfigError::Expiry(time.to_owned()))?;
        Ok(Self { expires_ms: Some(expires_ms), ..self })
    }
}

/// Whether credentials with this expiry need not be replaced yet.
pub(super) fn is_fresh(expires_ms: Option<i64>, clock: &Clock) -> bool {
    expires_ms.is_none_or(|expires_ms| clock.wall_ms() + EXPIRY_MARGIN_MS < expires_ms)
}

pub(super) fn inline(text: &str) -> Source {
    Source::Text(text.to_owned())
}

/// A client certificate with its key.
pub(super) fn identity(
    certificate: Option<Source>,
    key: Option<Source>,
) -> Result<Option<(Source, Source)>, KubeconfigError> {
    if certificate.is_some() != key.is_some() {
        return Err(KubeconfigError::IncompleteIdentity);
    }
    Ok(certificate.zip(key))
}
