//! Tests of valid and invalid configuration files.

mod conformance;
mod mistakes;
mod unsupported;
