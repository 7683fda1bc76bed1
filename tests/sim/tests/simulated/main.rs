//! Tests on simulated clusters. They share one binary, because each binary compiles and links the whole cluster.

mod acked;
mod crash_loops;
mod extras;
mod full_heads;
mod gateways;
mod idle;
mod meta;
mod pushing;
mod quiet_edges;
mod replicas;
mod scraping;
mod seeds;
mod site_rules;
mod sites;
mod slots;
mod splits;
mod tenant_limits;
mod uplinks;
