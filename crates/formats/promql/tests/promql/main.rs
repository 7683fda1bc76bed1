//! Tests of the parser and the printer.

mod conformance;
mod properties;
