//! Runs test scripts.

mod conformance;
mod scripts;
