//! The pages, rules and dashboards of the shared folder.

use std::fs;
use std::path::PathBuf;

use anyhow::Context;
use re2::Regex;
use rules::{FileOptions, read_file};
use tempfile::TempDir;

use super::targets::Workload;
use crate::harness::files_below;

const CHART_RULES: &str = "deploy/helm/ringwood/rules";
const DASHBOARDS: &str = "^dashboards/.*/(k8s-resources-(cluster|namespace|node|pod|workload)|k8s-views-\\w+|nodes|apiserver\
                          |namespace-by-pod|node-exporter-full)\\.json";
/// Dashboards need the workload of each pod, and the corpus lacks the rule that records it.
const OWNERS: &str = r#"
groups:
- name: owners
  rules:
  - record: namespace_workload_pod:kube_pod_owner:relabel
    labels: {workload_type: deployment}
    expr: |
      label_replace(
        max by (cluster, namespace, pod, owner_name) (
          label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
          * on (cluster, namespace, replicaset) group_left (owner_name) kube_replicaset_owner
        ),
        "workload", "$1", "owner_name", "(.+)"
      )
"#;

/// The rule files that all systems evaluate.
pub(super) struct Rules {
    pub(super) files: Vec<PathBuf>,
    pub(super) count: usize,
    /// The name of each rule with the interval of its group in seconds, which is 0 for the default.
    pub(super) own_intervals: Vec<(String, u64)>,
    pub(super) expressions: Vec<String>,
    _folder: Option<TempDir>,
}

/// A query of a dashboard.
#[derive(serde::Deserialize)]
pub(super) struct Panel {
    #[serde(rename = "src")]
    pub(super) dashboard: String,
    pub(super) query: String,
    /// `instant` or `range`.
    #[serde(rename = "type")]
    pub(super) kind: String,
}

impl Rules {
    /// The rules of kube-prometheus-stack for Linux.
    pub(super) fn load() -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let owners = folder.path().join("owners.yml");
        fs::write(&owners, OWNERS)?;
        let mut files = vec![owners];
        for file in testkit::shared_files("corpus/rules/kube-prometheus-stack", "yaml") {
            if !file.file_name().unwrap_or_default().to_string_lossy().starts_with("windows") {
                files.push(file.canonicalize()?);
            }
        }
        Ok(Self { _folder: Some(folder), ..Self::read(files)? })
    }

    /// The rules of Ringwood's Helm chart for a Kubernetes cluster.
    pub(super) fn load_chart() -> anyhow::Result<Self> {
        let folder = std::path::absolute(CHART_RULES)?;
        Self::read(files_below(&folder.join("kubernetes")).collect())
    }

    fn read(files: Vec<PathBuf>) -> anyhow::Result<Self> {
        let mut expressions = Vec::new();
        let mut count = 0;
        let mut own_intervals = Vec::new();
        for file in &files {
            let text = fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
            let parsed = read_file(&text, &FileOptions::default());
            let parsed = parsed.map_err(|errors| anyhow::anyhow!("parse {}: {errors:?}", file.display()))?;
            for group in parsed.groups {
                count += group.rules.len();
                expressions.extend(group.rules.iter().map(|rule| rule.expr.clone()));
                let names =
                    group.rules.into_iter().map(|rule| if rule.record.is_empty() { rule.alert } else { rule.record });
                own_intervals.extend(names.map(|name| (name, group.interval.as_secs())));
            }
        }
        Ok(Self { files, count, own_intervals, expressions, _folder: None })
    }
}

pub(super) fn page(name: &str) -> anyhow::Result<String> {
    read(&format!("corpus/expositions/{name}.prom"))
}

/// The queries of all dashboards, with one node, namespace, workload and pod selected.
pub(super) fn panels(workload: Workload) -> anyhow::Result<Vec<Panel>> {
    let dashboards = Regex::new(DASHBOARDS)?;
    let node = 3.min(workload.nodes - 1);
    let mut panels = Vec::new();
    for line in read("corpus/queries.jsonl")?.lines() {
        let mut panel: Panel = serde_json::from_str(line).with_context(|| format!("parse {line}"))?;
        if !dashboards.is_match(&panel.dashboard) {
            continue;
        }
        for (name, value) in [
            ("cluster", "one"),
            ("__rate_interval", &format!("{}s", 4 * workload.interval)),
            ("namespace", &format!("team-{node}")),
            ("pod", &format!("e2e-statefulset-0-n{node}")),
            ("node", &format!("node-{node}")),
            ("instance", &format!("node-{node}")),
            ("type", "deployment"),
            ("workload", &format!("e2e-deployment-n{node}")),
            ("created_by", ".*"),
            ("job", if panel.dashboard.contains("views-pods") { ".*" } else { "node-exporter" }),
        ] {
            panel.query = panel.query.replace(&format!("${name}"), value).replace(&format!("${{{name}}}"), value);
        }
        panels.push(panel);
    }
    Ok(panels)
}

fn read(path: &str) -> anyhow::Result<String> {
    testkit::read_shared(path)
        .with_context(|| format!("set RINGWOOD_SHARED to a folder with {path}: see docs/internals/test-data.md"))
}
