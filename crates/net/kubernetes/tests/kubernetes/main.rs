//! Tests of access to an API server, and of its watches.

mod access;
mod watch;
