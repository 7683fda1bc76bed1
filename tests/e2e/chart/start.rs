//! The Helm commands of `docs/start/kubernetes.md`, with `helm template` in place of a cluster.

use std::fs;
use std::process::Command;

use serde_json::Value;
use testkit::{Page, skip, tool, workspace_root};

use crate::release::{items, parse, with};

#[test]
fn the_commands_of_the_page_render_what_it_promises() {
    let page = Page::read("docs/start/kubernetes.md");
    let [build, values, install, forward, forward_grafana, rule, upgrade, _monitor, _events] = page.blocks();
    let install = install.lines().next().unwrap();
    let upgrade = upgrade.trim_end();
    let Some(installed) = render(&install.replace("helm install", "helm template"), &values) else { return };

    let dockerfile = build.split_whitespace().skip_while(|word| *word != "--file").nth(1).unwrap();
    assert!(workspace_root().join(dockerfile).is_file(), "{dockerfile}");
    let pushed = build.split_whitespace().last().unwrap();
    for name in ["ringwood-ingester", "ringwood-scraper", "ringwood"] {
        let is_workload =
            |object: &&Value| object["metadata"]["name"] == name && object["spec"]["template"].is_object();
        let pod = &items(&installed).find(is_workload).unwrap()["spec"]["template"]["spec"];
        assert_eq!(with(&pod["containers"], "name", "ringwood")["image"], pushed);
    }
    for command in [forward, forward_grafana] {
        let words: Vec<&str> = command.split_whitespace().collect();
        let ["kubectl", "--namespace", namespace, "port-forward", service, ports] = words[..] else {
            panic!("{command}")
        };
        let service = find(&installed, "Service", service.strip_prefix("service/").unwrap());
        let port: u16 = ports.split_once(':').unwrap().1.parse().unwrap();
        assert_eq!(service["metadata"]["namespace"], namespace);
        assert!(items(&service["spec"]["ports"]).any(|known| known["port"] == port), "{command}");
    }

    let has_alert = |objects: &Value| find(objects, "ConfigMap", "ringwood-config").to_string().contains("FirstAlert");
    let upgrade = upgrade.replace("helm upgrade", "helm template --is-upgrade");
    let small = page.quote("--values deploy/helm/ringwood/presets/small.yaml");
    assert!(!has_alert(&installed));
    for command in [upgrade.clone(), format!("{upgrade} {small}")] {
        assert!(has_alert(&render(&command, &format!("{values}{rule}")).unwrap()), "{command}");
    }
}

/// The list of the objects that a command prints in a folder with this `values.yaml`. `None` if there is no Helm.
fn render(command: &str, values: &str) -> Option<Value> {
    let Some(helm) = tool("helm") else {
        skip("the Helm chart", "target/tools/helm is missing: make tools");
        return None;
    };
    let folder = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(workspace_root().join("deploy"), folder.path().join("deploy")).unwrap();
    fs::write(folder.path().join("values.yaml"), values).unwrap();
    let arguments = command.strip_prefix("helm ").unwrap().split_whitespace();
    let output = Command::new(helm).args(arguments).current_dir(folder.path()).output().unwrap();
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    Some(String::from_utf8(output.stdout).unwrap().split("\n---\n").map(parse).collect())
}

#[track_caller]
fn find<'a>(objects: &'a Value, kind: &str, name: &str) -> &'a Value {
    let found = items(objects).find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
}
