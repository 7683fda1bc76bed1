//! Hashes of new passwords.

/// The bcrypt cost of new hashes: about 70 ms. A server computes a hash once for each pair of user and password.
pub(crate) const COST: u32 = 10;

/// Why a password has no hash.
#[derive(Debug, thiserror::Error)]
pub enum HashError {
    /// The password has this many bytes.
    #[error("the password has {0} bytes, and bcrypt uses 72 at most")]
    TooLong(usize),
    /// bcrypt has failed, for example because the system has no random numbers.
    #[error(transparent)]
    Bcrypt(bcrypt::BcryptError),
}

/// Hashes a password for `basic_auth_users`.
///
/// # Errors
/// If the password is longer than the 72 bytes that bcrypt uses.
pub fn hash_password(password: &str) -> Result<String, HashError> {
    if password.len() > 72 {
        return Err(HashError::TooLong(password.len()));
    }
    bcrypt::hash(password, COST).map_err(HashError::Bcrypt)
}
