//! Integration tests of the crate, with their fakes.

mod cluster;
mod scraping;
mod server;
