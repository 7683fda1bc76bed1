//! TLS and authentication of the HTTP server, by Prometheus' web configuration file: `--web.config.file`.
//!
//! A [`WebSecurity`] reads the file again when it has changed, and the certificates with it. [`WebSecurity::accept`] adds TLS to a
//! connection, and [`Authenticate`] checks requests.

mod authenticate;
mod client_certificates;
mod file;
mod rate_limit;
mod tls;

pub use authenticate::{Authenticate, Authenticated};
pub use file::{InvalidWebConfig, WebSecurity};
pub use tls::Connection;

/// The bcrypt cost of new hashes: about 70 ms. A server computes a hash once for each pair of user and password.
const COST: u32 = 10;

/// Hashes a password for `basic_auth_users`.
///
/// # Errors
/// If the password is longer than the 72 bytes that bcrypt uses.
pub fn hash_password(password: &str) -> Result<String, String> {
    if password.len() > 72 {
        return Err(format!("the password has {} bytes, and bcrypt uses 72 at most", password.len()));
    }
    bcrypt::hash(password, COST).map_err(|error| error.to_string())
}
