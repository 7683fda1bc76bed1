//! The files of the web application, which `build.rs` makes from `web/`.
//!
//! The pages load nothing from elsewhere, and render all input as text.
//!
//! ```
//! let config = api::ApiConfig { assets: web::ASSETS, ..api::ApiConfig::default() };
//! ```

include!(concat!(env!("OUT_DIR"), "/assets.rs"));

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit is that of a first visit: the page, the styles, and all code of the page for queries.
    #[test]
    fn the_first_load_is_small() {
        let size: usize =
            ASSETS.iter().filter(|asset| !asset.path.ends_with(".txt")).map(|asset| asset.gzip.len()).sum();
        assert!(size < 300_000, "{size} bytes");
    }
}
