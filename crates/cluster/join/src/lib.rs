//! Join tokens, and the certificates of edge clusters.
//!
//! An edge cluster makes a [`RingKey`], and asks a gateway for a certificate. With the first request, a [`JoinToken`] binds the ring
//! to that key in the [`Registry`]. All later requests need only the key. The leader of meta keeps the registry, and has the
//! [`Authority`]. `docs/adr/0021-joining.md` has the reasons.

mod authority;
mod error;
mod new_key;
mod pattern;
mod registry;
mod ring_key;
mod token;

pub use authority::{Applicant, Authority};
pub use error::JoinError;
pub use new_key::generate_key;
pub use pattern::RingPattern;
pub use registry::Registry;
pub use ring_key::{RingKey, Trust};
pub use token::JoinToken;
