//! A package without code. Cargo gives a dependency the features that the selected packages need, so `cargo test --package NAME`
//! compiles libraries again that `cargo test --workspace` has built. Selecting this package too prevents that.
//!
//! `cargo xtask tidy` checks that its dependencies have all features of the workspace.
