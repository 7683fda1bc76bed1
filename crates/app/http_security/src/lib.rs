//! TLS and authentication of the HTTP server, by Prometheus' web configuration file: `--web.config.file`.
//!
//! A [`WebSecurity`] reads the file again when it has changed, and the certificates with it. [`WebSecurity::accept`] adds TLS to a
//! connection, and [`Authenticate`] checks requests.
//!
//! While the file is invalid, every request is refused.

mod authenticate;
mod client_certificates;
mod error;
mod file;
mod password;
mod rate_limit;
mod tls;

pub use authenticate::{Authenticate, Authenticated};
pub use error::InvalidWebConfig;
pub use file::WebSecurity;
pub use password::{HashError, hash_password};
pub use tls::{ClientCheck, Connection};
