//! The flags, and the parsers for values of flags, that the server and the operator's commands share.

mod cluster_tls;
mod paths;
mod values;

pub use cluster_tls::ClusterTlsFlags;
pub use paths::{check_local_path, check_path_arguments};
pub use values::{duration, host_and_port, name_in_namespace, ring, scrape_ring, setting, tenant, time};
