//! The flags, and the parsers for values of flags, that the server and the operator's commands share.

mod cluster_tls;
mod values;

pub use cluster_tls::ClusterTlsFlags;
pub use values::{duration, name_in_namespace, ring, scrape_ring, setting, tenant};
