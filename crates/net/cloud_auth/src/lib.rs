//! Credentials for AWS, Azure and Google Cloud, for buckets, service discovery and remote write.
//!
//! [`aws`] finds keys and signs requests. [`azure`] and [`google`] return [`Tokens`]. [`StoreLogins`] passes these credentials to
//! the clients of buckets.
//!
//! No token is requested before a request needs it.
//!
//! # Libraries
//!
//! The crate builds on `object_store`, which buckets need anyway. That library signs for AWS, has its default credential chain, and
//! has the common logins of Google and of Azure Storage. Its tokens have fixed scopes, and it lacks profiles and `AssumeRole` of
//! AWS, certificates of Azure, and external and impersonated accounts of Google. This crate adds them, because the other libraries
//! lack them too or are many times its size:
//!
//! | library | why it is not used |
//! | --- | --- |
//! | `reqsign` 4.0 | Its Azure tokens are for Storage only. The crates for Azure and Google have 27,000 lines with their core. |
//! | `gcp_auth` 0.13 | It has no external accounts, and the address of its metadata server is fixed. |
//! | `azure_identity` 1.1 (beta) | It has 7,000 lines, and needs `azure_core`, and OpenSSL for certificates. |

pub mod aws;
pub mod azure;
mod environment;
mod error;
mod expiring;
pub mod google;
mod store;
#[cfg(test)]
mod tests;
mod token;

pub use environment::{Environment, Variables};
pub use error::AuthError;
pub use store::{StoreLogins, install_crypto};
pub use token::Tokens;
