//! The kind of the keys that Ringwood generates for authorities, nodes and edge sites.

use rcgen::KeyPair;

/// Generates a key for ECDSA P-256. The default of rcgen is P-384, whose signatures make each TLS handshake slower.
///
/// # Errors
/// If the system has no random numbers.
pub fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RingKey;

    #[test]
    fn the_key_of_a_ring_is_on_the_documented_curve() {
        let key = KeyPair::from_pem(&RingKey::generate_pem().unwrap()).unwrap();
        assert_eq!(key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    }
}
