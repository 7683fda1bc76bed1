//! The rules and pages of the shared folder.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, bail};
use bytes::Bytes;
use rules::{FileOptions, read_file};

/// An alert that fires with new labels in each evaluation: its time in seconds.
const CLOCK: &str = "groups: [{name: clock, rules: [{alert: Clock, expr: vector(time()), \
                     labels: {evaluated: '{{ printf \"%.3f\" $value }}'}}]}]\n";
/// One rule counts all series by this selector, which takes Prometheus longer than all other rules together.
const ALL_SERIES: &str = r#"{__name__=~".+"}"#;
/// Jobs that rules expect, by parts of the names of pages.
const JOBS: [(&str, &str); 9] = [
    ("node_exporter", "node-exporter"),
    ("kube-apiserver", "apiserver"),
    ("kube-controller-manager", "kube-controller-manager"),
    ("kube-scheduler", "kube-scheduler"),
    ("kube-state-metrics", "kube-state-metrics"),
    ("etcd", "etcd"),
    ("cadvisor", "kubelet"),
    ("prometheus-2.42-self", "prometheus"),
    ("alertmanager", "alertmanager"),
];

pub(crate) struct Corpus {
    /// The folder with the rule files.
    pub(crate) folder: PathBuf,
    pub(crate) groups: usize,
    pub(crate) rules: usize,
    /// Pages by path.
    pub(crate) pages: Arc<BTreeMap<String, Bytes>>,
}

impl Corpus {
    /// Copies all valid rule files, with the same interval for all groups. A count of all series counts only `up` there.
    pub(crate) fn load(folder: &Path, interval: u64) -> anyhow::Result<Self> {
        let folder = folder.join("rules");
        std::fs::create_dir(&folder)?;
        std::fs::write(folder.join("clock.yml"), CLOCK)?;
        let mut groups = 1;
        let mut rules = 1;
        let folders = testkit::shared_files("corpus/rules", "");
        let names = folders.iter().filter_map(|folder| Some(folder.file_name()?.to_string_lossy().into_owned()));
        let files = names.flat_map(|name| testkit::shared_files(&format!("corpus/rules/{name}"), "yaml"));
        for (number, path) in files.enumerate() {
            let text = std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
            let text = spec_of(&text).unwrap_or(text).replace(ALL_SERIES, "up");
            // Some use extensions that Prometheus refuses.
            let Ok(file) = read_file(&text, &FileOptions::default()) else { continue };
            groups += file.groups.len();
            rules += file.groups.iter().map(|group| group.rules.len()).sum::<usize>();
            let text = text.lines().map(|line| with_interval(line, interval) + "\n").collect::<String>();
            std::fs::write(folder.join(format!("{number}.yml")), text)?;
        }
        let endings = [".prom", ".prom.txt"];
        let files = endings.into_iter().flat_map(|ending| testkit::shared_files("corpus/expositions", ending));
        let mut pages = BTreeMap::new();
        for path in files {
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
            pages.insert(format!("/{name}"), std::fs::read(&path)?.into());
        }
        if rules == 1 || pages.is_empty() {
            bail!("set RINGWOOD_SHARED to a folder with corpus/rules and corpus/expositions");
        }
        Ok(Self { folder, groups, rules, pages: Arc::new(pages) })
    }

    /// Adds copies of all files until there are at least this many rules.
    pub(crate) fn multiply(&mut self, rules: usize) -> anyhow::Result<()> {
        let copies = rules.div_ceil(self.rules).max(1);
        for file in std::fs::read_dir(&self.folder)?.collect::<Result<Vec<_>, _>>()? {
            for copy in 1..copies {
                std::fs::copy(file.path(), file.path().with_extension(format!("{copy}.yml")))?;
            }
        }
        self.rules *= copies;
        self.groups *= copies;
        Ok(())
    }

    /// The scrape configurations for the pages, which a local port serves.
    pub(crate) fn scrape_configs(&self, port: u16) -> String {
        let config = |(number, path): (usize, &String)| {
            let job = JOBS.iter().find(|(part, _)| path.contains(part)).map_or("other", |(_, job)| job);
            format!(
                "- job_name: page-{number}\n  metrics_path: '{path}'\n  honor_timestamps: false\n  static_configs: \
                 [{{targets: ['127.0.0.1:{port}'], labels: {{job: '{job}', cluster: c, namespace: monitoring}}}}]\n"
            )
        };
        self.pages.keys().enumerate().map(config).collect()
    }
}

/// A line of a rule file, in which groups have this interval.
fn with_interval(line: &str, interval: u64) -> String {
    match line.split_once("interval:") {
        Some((before, _)) if before.trim_start_matches(['-', ' ']).is_empty() => {
            format!("{before}interval: {interval}s")
        }
        _ => line.to_owned(),
    }
}

/// The rule file in a PrometheusRule object; `None` if this is no such object.
fn spec_of(text: &str) -> Option<String> {
    let (_, spec) = text.split_once("\nspec:\n")?;
    Some(spec.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect::<Vec<_>>().join("\n"))
}
