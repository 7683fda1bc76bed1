//! Loads the configuration file of a process, or the built-in configuration.

use std::path::Path;

use config::{Defaults, Errors, Loaded, Mode, RealFiles};

/// The default address of node_exporter.
pub(crate) const NODE_EXPORTER: &str = "localhost:9100";

/// Reads a configuration file.
///
/// # Errors
/// All errors in the file.
pub(crate) fn load(path: &Path) -> Result<Loaded, Errors> {
    config::load(path, Mode::Server, &RealFiles)
}

/// The same for the running process, whose feature flags may change defaults.
///
/// # Errors
/// All errors in the file.
pub(crate) fn load_with(path: &Path, defaults: Defaults) -> Result<Loaded, Errors> {
    config::load_with(path, Mode::Server, defaults, &RealFiles)
}

/// The address at which a process without a configuration file scrapes itself.
#[derive(Clone, Debug)]
pub(crate) struct OwnAddress {
    pub(crate) host: String,
    pub(crate) has_tls: bool,
}

/// The built-in configuration: the process scrapes itself, and a running node_exporter.
pub(crate) fn without_file(own: &OwnAddress, has_node_exporter: bool, defaults: Defaults) -> Result<Loaded, Errors> {
    let mut text = format!(
        "global: {{scrape_interval: 15s}}\nscrape_configs:\n\
         - job_name: ringwood\n  static_configs: [{{targets: ['{}']}}]\n",
        own.host
    );
    if own.has_tls {
        // The certificate is for the name by which others know this process.
        text.push_str("  scheme: https\n  tls_config: {insecure_skip_verify: true}\n");
    }
    if has_node_exporter {
        text.push_str(&format!("- job_name: node\n  static_configs: [{{targets: ['{NODE_EXPORTER}']}}]\n"));
    }
    config::parse_with(&text, Path::new("built-in.yml"), Mode::Server, defaults, &RealFiles)
}
