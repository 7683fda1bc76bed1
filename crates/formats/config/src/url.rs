//! URLs, parsed like in Go.

pub use yaml::Url;
