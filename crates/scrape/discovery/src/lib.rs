//! Finds targets: fixed ones, in files, at URLs, in DNS, Consul, Docker, EC2, Nomad, PuppetDB and Kubernetes; as a stream of target groups.
//!
//! A [`Discoverer`] serves one scrape pool. It runs the pool's mechanisms, each of which sends the groups that changed, and
//! passes all groups together to the pool, at a limited rate.
//!
//! Another mechanism is a type that implements [`Mechanism`] and a variant of [`MechanismConfig`] that makes it.

mod config;
mod consul;
mod discoverer;
mod dns;
mod docker;
mod ec2;
mod fetch;
mod file;
mod glob;
mod group;
mod http;
mod kubernetes;
mod metrics;
mod nomad;
mod poller;
mod puppetdb;
mod text;
mod updates;

pub use config::{FileConfig, HttpConfig, MechanismConfig};
pub use consul::ConsulConfig;
pub use discoverer::{Context, Discovered, Discoverer, Groups, Mechanism};
pub use dns::{DnsConfig, DnsRecordType};
pub use docker::DockerConfig;
pub use ec2::{AccessKey, Ec2Config};
pub use file::{FileError, groups_in_file};
pub use glob::matching_files;
pub use group::{GroupError, TargetGroup, groups_from_json, groups_from_yaml};
pub use kubernetes::{AttachMetadata, KubernetesConfig, KubernetesRole};
pub use metrics::Metrics;
pub use nomad::NomadConfig;
pub use puppetdb::PuppetDbConfig;
pub use updates::Updates;
