//! Tokens that were verified a moment ago. A signature takes longer to verify than a small query to answer.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::RwLock;
use sha2::{Digest, Sha256};

use crate::User;

/// How long a token is trusted without a new check: the delay until a removed key or service account has no effect.
const TRUST_MS: i64 = 60_000;
/// With more tokens than this in a minute, some are verified again earlier.
const MAX_TOKENS: usize = 16_384;

/// The SHA-256 of a token.
pub(crate) type TokenHash = [u8; 32];

pub(crate) fn hash_of(token: &str) -> TokenHash {
    Sha256::digest(token).into()
}

/// The users of tokens, each with the end of its validity in ms.
#[derive(Default)]
pub(crate) struct Verified(RwLock<HashMap<TokenHash, (Arc<User>, i64)>>);

impl Verified {
    pub(crate) fn get(&self, token: &TokenHash, now_ms: i64) -> Option<Arc<User>> {
        self.0.read().get(token).filter(|(_, end_ms)| now_ms < *end_ms).map(|(user, _)| user.clone())
    }

    pub(crate) fn insert(&self, token: TokenHash, user: Arc<User>, now_ms: i64, expires_ms: i64) {
        let mut all = self.0.write();
        if all.len() >= MAX_TOKENS {
            all.clear();
        }
        all.insert(token, (user, expires_ms.min(now_ms.saturating_add(TRUST_MS))));
    }
}
