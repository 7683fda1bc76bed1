//! The text of a join token: `docs/formats/join.md`.

use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message;
use prost::bytes::Bytes;
use proto::join::Token;
use sha2::{Digest, Sha256};

use crate::JoinError;

const PREFIX: &str = "ringwood-join-1.";
const SECRET_BYTES: usize = 32;

/// A secret with which rings may join, and the authorities of the central cluster. That cluster knows what the secret allows.
#[derive(Clone)]
pub struct JoinToken(pub(crate) Token);

impl JoinToken {
    /// A token with a new secret, which pins no authority yet.
    ///
    /// # Errors
    /// [`JoinError::Random`].
    pub fn generate() -> Result<Self, JoinError> {
        let mut secret = vec![0; SECRET_BYTES];
        getrandom::fill(&mut secret).map_err(JoinError::Random)?;
        Ok(Self(Token { secret: secret.into(), authorities: Vec::new() }))
    }

    /// The same secret, with the certificates of these authorities.
    #[must_use]
    pub fn pinning(self, authorities: Vec<Bytes>) -> Self {
        Self(Token { authorities, ..self.0 })
    }

    /// Identifies the token without revealing it.
    pub fn hash(&self) -> String {
        hash_of(&self.0.secret)
    }

    /// The secret text, which needs no quotes in a shell or in YAML.
    pub fn reveal(&self) -> String {
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(self.0.encode_to_vec()))
    }
}

impl FromStr for JoinToken {
    type Err = JoinError;

    fn from_str(text: &str) -> Result<Self, JoinError> {
        let bytes = text.trim().strip_prefix(PREFIX).and_then(|rest| URL_SAFE_NO_PAD.decode(rest).ok());
        let token = bytes.and_then(|bytes| Token::decode(&bytes[..]).ok());
        let is_whole = |token: &Token| token.secret.len() == SECRET_BYTES && !token.authorities.is_empty();
        token.filter(is_whole).map(Self).ok_or(JoinError::MalformedToken)
    }
}

/// SHA-256, in hexadecimal.
pub(crate) fn hash_of(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_stable_and_a_truncated_token_is_refused() {
        let golden = "ringwood-join-1.CiAHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBxIDREVS";
        let token: JoinToken = golden.parse().unwrap();
        assert_eq!(token.0, Token { secret: vec![7; 32].into(), authorities: vec!["DER".into()] });
        assert_eq!(token.reveal(), golden);
        assert!((0..golden.len()).all(|length| golden[..length].parse::<JoinToken>().is_err()));
    }
}
