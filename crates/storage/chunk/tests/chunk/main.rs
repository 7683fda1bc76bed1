//! Tests of the encoded bytes and their sizes.

mod expositions;
mod golden;
mod sizes;
