//! Command lines of Prometheus.

use std::process::Command;

use testkit::skip;

#[test]
fn every_flag_of_prometheus_is_accepted() {
    let Some(prometheus) = testkit::tool("prometheus") else {
        return skip("the flags of Prometheus", "target/tools/prometheus is missing: make tools");
    };
    let output = Command::new(prometheus).arg("--help-long").output().unwrap();
    let help = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    // The list has lines such as `--[no-]agent`, `--query.timeout=2m` and `--web.external-url=<URL>`.
    let listed = help.lines().filter_map(|line| line.strip_prefix("      --")?.split_whitespace().next());
    let mut count = 0;
    for flag in listed.filter(|flag| !flag.contains("help") && !flag.contains("version")) {
        let forms = match (flag.strip_prefix("[no-]"), flag.split_once('=')) {
            (Some(name), _) => vec![format!("--{name}"), format!("--no-{name}")],
            (None, Some((name, value)))
                if value.is_empty() || value.starts_with(|c: char| c == '<' || c.is_uppercase()) =>
            {
                vec![format!("--{name}=0")]
            }
            _ => vec![format!("--{}", flag.replace('"', ""))],
        };
        for form in forms {
            // `--version` ends the process once the flags before it are read.
            let output = Command::new(env!("CARGO_BIN_EXE_ringwood")).args([&form, "--version"]).output().unwrap();
            assert!(output.status.success(), "{form}: {}", String::from_utf8_lossy(&output.stderr));
            count += 1;
        }
    }
    assert!(count > 50, "{help}");
}
