//! Who a request is from, and what this user may do: `--access.file`.
//!
//! [`Access::authenticate`] finds the [`User`] of a request, and [`User::permit`] decides whether the request may go on, for which
//! tenant, and with which matchers. `docs/operate/access.md` describes the file.
//!
//! Wrong credentials are refused, whatever else a request carries. No message contains a secret.

mod access;
mod credentials;
mod denial;
mod error;
mod file;
mod oidc;
mod right;
mod service_accounts;
mod union;
mod user;
mod users;
mod verified;

pub use access::Access;
pub use credentials::{CertificateNames, PasswordUser};
pub use denial::Denial;
pub use error::LoadError;
pub use oidc::{Login, Redirect};
pub use right::Right;
pub use user::{Grant, Method, Need, Permit, Reach, Tenants, User};
