//! Integration tests that send HTTP requests to the API.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod access;
mod alertmanager;
mod changes;
mod costs;
mod documents;
mod federation;
mod labels;
mod late_sites;
mod pages;
mod protobuf;
mod protocol;
mod queries;
mod query_log;
mod receivers;
mod reference;
mod remote_read;
mod remote_write;
mod rules;
mod scripts;
mod search;
mod server;
mod status;
mod targets;
mod tenants;
