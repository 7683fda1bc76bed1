//! Conversion of settings to the mechanisms of the crate `discovery`.

use ::discovery::{
    FileConfig, HttpConfig, KubernetesConfig, KubernetesRole, MechanismConfig, ProviderConfig, TargetGroup,
};
use ::kubernetes::{ApiServer, Selectors};
use model::Labels;

use super::entry::Entries;
use super::{Discovery, Entry, FileSd, HttpSd, KubernetesSd, Role, StaticGroup, mechanism_name};
use crate::values::FilePath;

impl Discovery {
    /// The settings of the mechanisms. A configuration with one that Ringwood does not support is refused.
    pub fn mechanisms(&self) -> Vec<MechanismConfig> {
        let groups: Vec<_> = self.static_configs.iter().enumerate().map(|(index, group)| group.group(index)).collect();
        let fixed = (!groups.is_empty()).then_some(MechanismConfig::Static(groups));
        let files = self.file_sd_configs.iter().map(FileSd::mechanism);
        let urls = self.http_sd_configs.iter().map(HttpSd::mechanism);
        let clusters = self.kubernetes_sd_configs.iter().filter_map(KubernetesSd::mechanism);
        let others = self.others.iter().flat_map(Entries::entries).filter_map(Entry::mechanism);
        fixed.into_iter().chain(files).chain(urls).chain(clusters).chain(others).collect()
    }
}

impl StaticGroup {
    fn group(&self, index: usize) -> TargetGroup {
        let labels = self.labels.iter().map(|(name, value)| (name.0.as_str(), value.as_str()));
        let targets = self.targets.iter().map(String::as_str);
        TargetGroup::new(index.to_string(), targets, Labels::from_pairs(labels))
    }
}

impl FileSd {
    fn mechanism(&self) -> MechanismConfig {
        let patterns = self.files.iter().filter_map(FilePath::to_path).collect();
        MechanismConfig::File(FileConfig { patterns, refresh_interval: self.refresh_interval })
    }
}

impl HttpSd {
    fn mechanism(&self) -> MechanismConfig {
        MechanismConfig::Http(Box::new(HttpConfig {
            url: self.url.clone(),
            refresh_interval: self.refresh_interval,
            client: self.http.client(),
        }))
    }
}

impl KubernetesSd {
    /// The settings; `None` without a role, which is never valid.
    fn mechanism(&self) -> Option<MechanismConfig> {
        let api_server = match self.kubeconfig_file.to_path() {
            Some(path) => ApiServer::Kubeconfig(path),
            None if self.api_server.is_empty() => ApiServer::InCluster,
            None => ApiServer::Url { url: self.api_server.as_str().to_owned(), client: Box::new(self.http.client()) },
        };
        let selectors = self.selectors.iter().filter_map(|selector| {
            let selectors = Selectors { label: selector.label.clone(), field: selector.field.clone() };
            Some((selector.role.kubernetes()?, selectors))
        });
        let attach = &self.attach_metadata;
        Some(MechanismConfig::Kubernetes(Box::new(KubernetesConfig {
            api_server,
            role: self.role.kubernetes()?,
            own_namespace: self.namespaces.own_namespace,
            namespaces: self.namespaces.names.clone(),
            selectors: selectors.collect(),
            attach_metadata: ::discovery::AttachMetadata {
                node: attach.node,
                namespace: attach.namespace,
                deployment: attach.deployment,
                job: attach.job,
                cronjob: attach.cronjob,
            },
        })))
    }
}

impl Role {
    fn kubernetes(self) -> Option<KubernetesRole> {
        Some(match self {
            Self::Unset => return None,
            Self::Node => KubernetesRole::Node,
            Self::Pod => KubernetesRole::Pod,
            Self::Service => KubernetesRole::Service,
            Self::Endpoints => KubernetesRole::Endpoints,
            Self::EndpointSlice => KubernetesRole::EndpointSlice,
            Self::Ingress => KubernetesRole::Ingress,
        })
    }
}

impl Entry {
    /// The settings; `None` if the mechanism is not supported.
    fn mechanism(&self) -> Option<MechanismConfig> {
        ProviderConfig::read(mechanism_name(self.key()), self).map(MechanismConfig::Provider)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discovery::MECHANISMS;

    /// A provider that reads a setting with a wrong key or kind panics here.
    #[test]
    fn each_provider_reads_the_settings_of_its_mechanism() {
        for mechanism in &MECHANISMS {
            let is_supported = ::discovery::is_supported(mechanism_name(mechanism.key));
            assert_eq!(Entry::new(mechanism).mechanism().is_some(), is_supported, "{}", mechanism.key);
        }
    }

    #[test]
    fn providers_are_equal_only_with_equal_settings() {
        let entry = |key| Entry::new(MECHANISMS.iter().find(|mechanism| mechanism.key == key).unwrap());
        let mut nomad = entry("nomad_sd_configs");
        assert_eq!(nomad.mechanism(), entry("nomad_sd_configs").mechanism());
        assert_ne!(nomad.mechanism(), entry("consul_sd_configs").mechanism());
        nomad.set_text("region", "other".to_owned());
        assert_ne!(nomad.mechanism(), entry("nomad_sd_configs").mechanism());
    }
}
