//! What a JWT says before it is verified, which only decides who verifies it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;

/// Claims that nothing has proved.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Unverified {
    pub(crate) iss: String,
    pub(crate) sub: String,
    pub(crate) exp: Option<f64>,
}

impl Unverified {
    /// `None` if the token is no JWT.
    pub(crate) fn of(token: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
    }
}

/// A time of a claim in ms.
pub(crate) fn ms_of(seconds: f64) -> i64 {
    (seconds * 1000.0) as i64
}
