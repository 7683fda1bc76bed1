//! Tests of the output of templates.

mod alerts;
mod conformance;
mod corpus;
