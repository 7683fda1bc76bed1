//! Command lines of Prometheus, and what tools read about them.

use std::path::Path;
use std::process::Command;

use testkit::skip;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, post_with};
use crate::running::Running;

/// The flags in the help of a Prometheus, in forms such as `[no-]agent`, `query.timeout=2m` and `web.external-url=<URL>`.
fn listed_flags(prometheus: &Path) -> Vec<String> {
    let output = Command::new(prometheus).arg("--help-long").output().unwrap();
    let help = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let listed = help.lines().filter_map(|line| line.strip_prefix("      --")?.split_whitespace().next());
    let flags: Vec<String> =
        listed.filter(|flag| !flag.contains("help") && !flag.contains("version")).map(str::to_owned).collect();
    assert!(flags.len() > 35, "{help}");
    flags
}

fn check_accepted(prometheus: &Path) {
    for flag in listed_flags(prometheus) {
        let forms = match flag.trim_start_matches("[no-]").split_once('=') {
            None => ["--", "--no-"].map(|start| format!("{start}{}", flag.trim_start_matches("[no-]"))).to_vec(),
            Some((name, value)) if value.is_empty() || value.starts_with(|c: char| c == '<' || c.is_uppercase()) => {
                vec![format!("--{name}=0")]
            }
            Some(_) => vec![format!("--{}", flag.replace('"', ""))],
        };
        for form in forms {
            // `--version` ends the process once the flags before it are read.
            let output = Command::new(env!("CARGO_BIN_EXE_ringwood")).args([&form, "--version"]).output().unwrap();
            assert!(output.status.success(), "{form}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
}

#[test]
fn every_flag_of_prometheus_2_is_accepted() {
    match testkit::tool("prometheus-2") {
        Some(prometheus) => check_accepted(&prometheus),
        None => skip("the flags of Prometheus 2", "`make real-parts` takes it from Debian's package"),
    }
}

#[test]
fn every_flag_of_prometheus_3_is_accepted_and_shown() {
    let Some(prometheus) = testkit::tool("prometheus") else {
        return skip("the flags of Prometheus", "target/tools/prometheus is missing: make tools");
    };
    check_accepted(&prometheus);
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "{}").unwrap();
    let (_running, port) = Running::single(folder.path(), &["--config.file=prometheus.yml", "--shards=1"]);
    let shown = get_json(port, "/api/v1/status/flags").unwrap();
    // Prometheus takes the shown values for its flags, so they have its syntax.
    let mut arguments = Vec::new();
    for flag in listed_flags(&prometheus) {
        let name = flag.trim_start_matches("[no-]").split('=').next().unwrap();
        let value = shown["data"][name].as_str().unwrap_or_else(|| panic!("{name} is not shown"));
        match flag.contains('=') {
            true if name.ends_with("protobuf-messages") => {
                arguments.extend(value.split(',').map(|it| format!("--{name}={it}")))
            }
            true => arguments.push(format!("--{name}={value}")),
            false => assert!(["true", "false"].contains(&value), "{name} is {value}"),
        }
    }
    let output = Command::new(prometheus).args(arguments).arg("--version").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_retention_is_shown_as_it_applies() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("prometheus.yml");
    std::fs::write(&file, "{}").unwrap();
    let flags = ["--config.file=prometheus.yml", "--shards=1", "--enable-feature=remote-write-receiver"];
    let (_running, port) = Running::single(folder.path(), &flags);
    let shown = || {
        let [flags, runtime] =
            ["flags", "runtimeinfo"].map(|path| get_json(port, &format!("/api/v1/status/{path}")).unwrap());
        let [time, size] = ["time", "size"].map(|limit| &flags["data"][format!("storage.tsdb.retention.{limit}")]);
        [time, size, &runtime["data"]["storageRetention"]].map(|value| value.as_str().unwrap().to_owned())
    };
    wait_until("meta has the default size limit", TIMEOUT, || shown()[2].starts_with("100y or ").then_some(()));
    assert_eq!(shown()[..2], ["100y", "0B"]);
    std::fs::write(&file, "storage: {tsdb: {retention: {size: 0}}}").unwrap();
    assert_eq!(post_with(port, "/-/reload", &[], &[]).unwrap().0, 200);
    wait_until("a size of 0 turns that limit off", TIMEOUT, || (shown() == ["100y", "0B", "100y"]).then_some(()));
    std::fs::write(&file, "storage: {tsdb: {retention: {time: 30d, size: 2GB}}}").unwrap();
    assert_eq!(post_with(port, "/-/reload", &[], &[]).unwrap().0, 200);
    wait_until("meta has the retention", TIMEOUT, || (shown() == ["30d", "2GiB", "30d or 2GiB"]).then_some(()));
    assert!(get(port, "/api/v1/status/flags").unwrap().1.contains(r#""web.enable-remote-write-receiver":"true""#));
}
