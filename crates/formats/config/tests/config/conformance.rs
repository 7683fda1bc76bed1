//! Prometheus' own configuration files: each loads, fails with Prometheus' message, or is refused for the settings listed here.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{anyhow, ensure};
use config::discovery::StaticGroup;
use config::{Errors, Loaded, Mode, RealFiles};
use serde_json::Value;
use yaml::Output;

use crate::unsupported::refused_paths;

const FOLDER: &str = "conformance/prometheus_config";

/// The valid files that Ringwood refuses, with the keys that it names. `*` stands for `_sd_configs`.
const REFUSED: [(&str, &str); 12] = [
    (
        "conf.good.yml",
        "eureka* ionos* kuma* lightsail* linode* marathon* nerve* oci* outscale* ovhcloud* scaleway* stackit* triton* \
         uyuni* vultr*",
    ),
    ("roundtrip.good.yml", "kuma* marathon* nerve* triton*"),
    ("prometheus-eureka.yml", "eureka*"),
    ("prometheus-ionos.yml", "ionos*"),
    ("prometheus-linode.yml", "linode*"),
    ("prometheus-marathon.yml", "marathon*"),
    ("prometheus-outscale.yml", "outscale*"),
    ("prometheus-ovhcloud.yml", "ovhcloud*"),
    ("prometheus-scaleway.yml", "scaleway*"),
    ("prometheus-stackit.yml", "stackit*"),
    ("prometheus-uyuni.yml", "uyuni*"),
    ("prometheus-vultr.yml", "vultr*"),
];

/// The files that have an expectation, with it.
fn cases() -> Vec<(std::path::PathBuf, Value)> {
    let Some(expected) = testkit::read_shared(&format!("{FOLDER}/expected.json")) else { return Vec::new() };
    let expected: serde_json::Map<String, Value> = serde_json::from_str(&expected).unwrap();
    let files = testkit::shared_files(FOLDER, "");
    let named = files.into_iter().filter_map(|path| {
        let expected = expected.get(path.file_name()?.to_str()?)?.clone();
        Some((path, expected))
    });
    named.collect()
}

fn mode(expected: &Value) -> Mode {
    if expected["agent"] == true { Mode::Agent } else { Mode::Server }
}

/// Loads a file. One that is in [`REFUSED`] must be refused for exactly its keys, and is then loaded without them.
fn load(path: &Path, mode: Mode) -> anyhow::Result<Loaded> {
    // The expectations are those of a version that does not have these protocols.
    let message =
        |errors: Errors| anyhow!(errors.to_string().replace("OpenMetricsText2.0.0 OpenMetricsText2.0.0-rc ", ""));
    let Some((_, keys)) = REFUSED.iter().find(|(name, _)| path.ends_with(name)) else {
        return config::load(path, mode, &RealFiles).map_err(message);
    };
    let keys = keys.replace('*', "_sd_configs");
    let keys: BTreeSet<_> = keys.split(' ').collect();
    let errors = config::load(path, mode, &RealFiles).err().ok_or_else(|| anyhow!("{} loads", path.display()))?;
    let named: BTreeSet<_> = refused_paths(&errors).into_iter().filter_map(|path| path.rsplit('.').next()).collect();
    ensure!(named == keys, "{} is refused for {named:?}", path.display());
    let mut document = Output::from_node(&yaml::parse(&std::fs::read_to_string(path)?)?.unwrap());
    remove_keys(&mut document, &keys);
    config::parse(&document.to_text(), path, mode, &RealFiles).map_err(message)
}

fn remove_keys(value: &mut Output, keys: &BTreeSet<&str>) {
    match value {
        Output::Map(entries) => {
            entries.retain(|(key, _)| !keys.contains(&**key));
            entries.iter_mut().for_each(|(_, value)| remove_keys(value, keys));
        }
        Output::List(items) | Output::FlowList(items) => items.iter_mut().for_each(|item| remove_keys(item, keys)),
        Output::Plain(_) | Output::Text(_) => {}
    }
}

/// The result of loading a file of the kind given by the case.
fn outcome(path: &Path, expected: &Value) -> anyhow::Result<()> {
    match expected["kind"].as_str() {
        None => load(path, mode(expected)).map(drop),
        Some("target_group") => {
            let text = std::fs::read_to_string(path).unwrap();
            yaml::from_text::<StaticGroup>(&text).map(drop).map_err(Into::into)
        }
        Some("scrape_config_file") => {
            let text = format!("scrape_config_files: ['{}']", path.display());
            let loaded = config::parse(&text, Path::new("main.yml"), Mode::Server, &RealFiles);
            loaded.map(drop).map_err(Into::into)
        }
        Some(other) => panic!("{}: unknown kind {other}", path.display()),
    }
}

#[test]
fn files_load_or_fail_as_in_prometheus() {
    testkit::check_cases("prometheus_config", &cases(), |(path, expected)| {
        let wanted: Vec<_> =
            expected["contains"].as_array().into_iter().flatten().map(|it| it.as_str().unwrap()).collect();
        match (outcome(path, expected), expected["result"].as_str().unwrap()) {
            (Ok(()), "ok") => Ok(()),
            (Err(error), "error") if wanted.iter().all(|part| error.to_string().contains(part)) => Ok(()),
            (outcome, _) => Err(anyhow!("{}: {outcome:?}, wanted {expected}", path.display())),
        }
    });
}

#[test]
fn printed_configurations_load_again() {
    let mut cases = cases();
    cases.retain(|(_, expected)| expected["result"] == "ok" && expected["kind"].is_null());
    testkit::check_cases("prometheus_config printed", &cases, |(path, expected)| {
        let loaded = load(path, mode(expected))?;
        let printed = loaded.config.to_yaml();
        let again = config::parse(&printed, path, mode(expected), &RealFiles);
        let again = again.map_err(|errors| anyhow!("{}: {errors}\n{printed}", path.display()))?;
        let reprinted = again.config.to_yaml();
        if printed == reprinted { Ok(()) } else { Err(anyhow!("{}: {printed}\n{reprinted}", path.display())) }
    });
}

#[test]
fn truncated_files_never_panic() {
    let Some(text) = testkit::read_shared(&format!("{FOLDER}/conf.good.yml")) else { return };
    for end in (0..text.len()).step_by(13).filter(|end| text.is_char_boundary(*end)) {
        let _ = config::parse(&text[..end], Path::new("conf.yml"), Mode::Server, &RealFiles);
    }
}

#[test]
fn examples_load() {
    let mut files = testkit::shared_files("conformance/example_configs", ".yml");
    files.retain(|path| path.file_name().unwrap().to_str().unwrap().starts_with("prometheus"));
    testkit::check_cases("example_configs", &files, |path| {
        let is_agent = path.ends_with("prometheus-agent.yml");
        load(path, if is_agent { Mode::Agent } else { Mode::Server }).map(drop)
    });
}

#[test]
fn other_files_load() {
    let example = |name: &str| {
        let files = testkit::shared_files("conformance/example_configs", name);
        files.into_iter().next()
    };
    let (Some(web), Some(http)) = (example("web-config.yml"), example("promtool-http-config-file.yml")) else { return };
    let folder = web.parent().unwrap();
    let web = config::load_web(&web, &RealFiles).unwrap();
    assert_eq!(web.tls.cert_file.to_path(), Some(folder.join("server.crt")));
    assert_eq!(web.users.keys().collect::<Vec<_>>(), ["alice", "bob"]);
    let http = config::load_http(&http, &RealFiles).unwrap();
    assert_eq!(http.basic_auth.unwrap().username, "alice");
}
