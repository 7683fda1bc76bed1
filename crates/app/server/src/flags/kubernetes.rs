//! The flags for the objects of prometheus-operator.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::Args;
use kubernetes::{ApiServer, ServiceAccount};
use monitor_watch::{Config, PrometheusSource};
use shared_flags::name_in_namespace;

/// The directories whose files all monitors may name: the pod's service account, and ConfigMaps at the path of prometheus-operator.
const SHARED_DIRECTORIES: [&str; 2] = ["/var/run/secrets/kubernetes.io/serviceaccount", "/etc/prometheus/configmaps"];

/// Which ServiceMonitors, PodMonitors, Probes and ScrapeConfigs a scraper follows.
#[derive(Clone, Debug, Args)]
pub(crate) struct KubernetesFlags {
    /// Prometheus resource of prometheus-operator, as NAMESPACE/NAME: scrape what its ServiceMonitors, PodMonitors, Probes and
    /// ScrapeConfigs describe, in addition to `--config.file`. Its enforcedNamespaceLabel also restricts `--kubernetes.rules`.
    #[arg(
        long = "kubernetes.prometheus",
        env = "RINGWOOD_KUBERNETES_PROMETHEUS",
        value_parser = name_in_namespace,
        conflicts_with = "prometheus_file"
    )]
    prometheus: Option<(String, String)>,
    /// The same with the Prometheus resource in a file, so that it need not exist in the cluster.
    #[arg(long = "kubernetes.prometheus-file", env = "RINGWOOD_KUBERNETES_PROMETHEUS_FILE")]
    prometheus_file: Option<PathBuf>,
    /// Directory with further ServiceMonitors, PodMonitors, Probes and ScrapeConfigs as YAML files.
    #[arg(long = "kubernetes.monitors-path", env = "RINGWOOD_KUBERNETES_MONITORS_PATH")]
    monitors_path: Option<PathBuf>,
    /// Directories, separated by commas, whose files any monitor may send to its targets, use for TLS or read targets from. Those of
    /// the pod's service account and of /etc/prometheus/configmaps are always allowed.
    #[arg(long = "kubernetes.monitor-files", env = "RINGWOOD_KUBERNETES_MONITOR_FILES", value_delimiter = ',')]
    monitor_files: Vec<PathBuf>,
    /// Token of another service account, which reads the Secrets and ConfigMaps that monitors refer to. The pod's own account, whose
    /// token targets get, then needs no right to Secrets.
    #[arg(long = "kubernetes.secrets-token-file", env = "RINGWOOD_KUBERNETES_SECRETS_TOKEN_FILE")]
    secrets_token_file: Option<PathBuf>,
    /// Create the CustomResourceDefinitions of monitors, PrometheusRule and AlertmanagerConfig that the cluster lacks. Existing ones are never changed.
    #[arg(long = "kubernetes.create-definitions", env = "RINGWOOD_KUBERNETES_CREATE_DEFINITIONS")]
    create_definitions: bool,
    /// Evaluate the rules of PrometheusRule objects with these labels, such as release=x, in addition to `rule_files`. Without a value:
    /// those of all objects. A scraper of a ring with a name forwards them to the rulers.
    #[arg(
        long = "kubernetes.rules",
        env = "RINGWOOD_KUBERNETES_RULES",
        value_name = "LABELS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = ""
    )]
    rules: Option<String>,
    /// Kubeconfig file for a process outside the cluster: it stands in for the service account of a pod, also in
    /// `kubernetes_sd_configs`.
    #[arg(long = "kubernetes.kubeconfig", env = "RINGWOOD_KUBERNETES_KUBECONFIG")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// StatefulSet that this ingester is a pod of, as NAMESPACE/NAME. If the pod is removed by scaling down, it moves its data to the
    /// other ingesters before it stops. The environment variable POD_NAME must have the name of the pod.
    #[arg(
        long = "kubernetes.statefulset",
        env = "RINGWOOD_KUBERNETES_STATEFULSET",
        value_parser = name_in_namespace
    )]
    pub(crate) stateful_set: Option<(String, String)>,
    /// Label of the pod's node, such as topology.kubernetes.io/zone, whose value replaces `--cluster.zone` if the node has it. The
    /// environment variable NODE_NAME must have the name of the node.
    #[arg(long = "kubernetes.zone-label", env = "RINGWOOD_KUBERNETES_ZONE_LABEL")]
    pub(crate) zone_label: Option<String>,
}

impl KubernetesFlags {
    /// The label selector of the PrometheusRule objects to evaluate; `None` if there are none.
    pub(crate) fn rules(&self) -> Option<String> {
        self.rules.clone()
    }

    /// What to follow; `None` if nothing.
    pub(crate) fn monitors(&self) -> Result<Option<Config>> {
        let needed = "--kubernetes.prometheus or --kubernetes.prometheus-file";
        let prometheus = match (&self.prometheus, &self.prometheus_file) {
            (Some((namespace, name)), _) => PrometheusSource::Api { namespace: namespace.clone(), name: name.clone() },
            (None, Some(file)) => PrometheusSource::File(file.clone()),
            (None, None) if self.monitors_path.is_some() => {
                bail!("--kubernetes.monitors-path needs {needed}, for the settings of all monitors");
            }
            (None, None) if self.create_definitions => {
                bail!("--kubernetes.create-definitions needs {needed}");
            }
            (None, None) if self.secrets_token_file.is_some() || !self.monitor_files.is_empty() => {
                bail!("--kubernetes.secrets-token-file and --kubernetes.monitor-files need {needed}");
            }
            (None, None) => return Ok(None),
        };
        Ok(Some(Config {
            server: ApiServer::InCluster,
            secrets_server: self.secrets_server()?,
            file_directories: self.file_directories()?,
            prometheus,
            objects: self.monitors_path.clone(),
            creates_definitions: self.create_definitions,
            defaults: config::Defaults::default(),
        }))
    }

    fn secrets_server(&self) -> Result<ApiServer> {
        let Some(token) = &self.secrets_token_file else { return Ok(ApiServer::InCluster) };
        let account = ServiceAccount::from_environment().filter(|_| self.kubeconfig.is_none());
        let account = account.context("--kubernetes.secrets-token-file needs a pod, and no --kubernetes.kubeconfig")?;
        Ok(account.server_with_token(token.clone()))
    }

    fn file_directories(&self) -> Result<Vec<PathBuf>> {
        let directories: Vec<_> =
            SHARED_DIRECTORIES.iter().map(PathBuf::from).chain(self.monitor_files.clone()).collect();
        for directory in &directories {
            if !directory.is_absolute() {
                bail!("--kubernetes.monitor-files: \"{}\" is not an absolute path", directory.display());
            }
            if self.secrets_token_file.as_ref().is_some_and(|token| token.starts_with(directory)) {
                bail!("--kubernetes.secrets-token-file is in {}, whose files monitors may name", directory.display());
            }
        }
        Ok(directories)
    }
}
