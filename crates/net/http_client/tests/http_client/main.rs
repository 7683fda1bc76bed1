//! Tests of the client with real servers.

mod network;
mod requests;
mod responses;
