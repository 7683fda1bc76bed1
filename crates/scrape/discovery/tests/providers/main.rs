//! Tests of the discoverer with its providers.

mod discoverer;
mod kubernetes;
