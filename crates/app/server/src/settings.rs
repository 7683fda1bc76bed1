//! Loads the configuration file of a process, or the built-in configuration.

use std::path::Path;

use anyhow::ensure;
use config::{Config, Defaults, Errors, Loaded, Mode, RealFiles};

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

/// Checks the configuration of a scraper behind a gateway. Processes in the centre may share one file, and each applies the sections
/// of its roles. An edge site has only scrapers, so no process would apply the other sections.
///
/// # Errors
/// If the configuration has rules, Alertmanagers or endpoints of remote write.
pub(crate) fn check_for_edge(path: &Path, config: &Config) -> anyhow::Result<()> {
    let sections = [
        ("rule_files", config.rule_files.is_empty(), "rulers"),
        ("alerting.alertmanagers", config.alerting.alertmanagers.is_empty(), "rulers"),
        ("alerting.alert_relabel_configs", config.alerting.alert_relabel_configs.is_empty(), "rulers"),
        ("remote_write", config.remote_write.is_empty(), "queriers"),
    ];
    let refusals = Vec::from_iter(sections.iter().filter(|(_, is_empty, _)| !is_empty).map(|(key, _, roles)| {
        let file = path.display();
        format!("{file}: {key}: a scraper with --cluster.gateway can't apply it: move it to the {roles} of the centre")
    }));
    ensure!(refusals.is_empty(), "{}", refusals.join("\n"));
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edge_scraper_refuses_the_sections_that_only_the_centre_applies() {
        let path = Path::new("edge.yml");
        let check = |text| check_for_edge(path, &config::parse(text, path, Mode::Server, &RealFiles).unwrap().config);
        for (text, key) in [
            ("rule_files: [rules.yml]", "rule_files"),
            ("alerting: {alertmanagers: [{static_configs: [{targets: [a]}]}]}", "alerting.alertmanagers"),
            ("remote_write: [{url: 'http://a'}]", "remote_write"),
        ] {
            assert!(check(text).unwrap_err().to_string().starts_with(&format!("edge.yml: {key}: ")), "{text}");
        }
        check("{rule_files: [], alerting: {alertmanagers: []}, scrape_configs: [{job_name: a}]}").unwrap();
    }
}
