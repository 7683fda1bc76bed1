//! Conversion of settings to the mechanisms of the crate `discovery`.

use ::discovery::{
    AccessKey, ConsulConfig, DnsConfig, DnsRecordType, DockerConfig, Ec2Config, FileConfig, HttpConfig,
    KubernetesConfig, KubernetesRole, MechanismConfig, NomadConfig, PuppetDbConfig, TargetGroup,
};
use ::kubernetes::{ApiServer, Selectors};
use http_client::Source;
use model::Labels;

use super::entry::Entries;
use super::{Discovery, Entry, FileSd, HttpSd, KubernetesSd, Role, StaticGroup};
use crate::values::FilePath;

impl Discovery {
    /// The settings of the mechanisms that Ringwood supports; the notices of a configuration name the others.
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
        match self.key() {
            "consul_sd_configs" => Some(MechanismConfig::Consul(Box::new(self.consul()))),
            "docker_sd_configs" => Some(MechanismConfig::Docker(Box::new(self.docker()))),
            "dns_sd_configs" => Some(MechanismConfig::Dns(self.dns())),
            "ec2_sd_configs" => Some(MechanismConfig::Ec2(Box::new(self.ec2()))),
            "nomad_sd_configs" => Some(MechanismConfig::Nomad(Box::new(self.nomad()))),
            "puppetdb_sd_configs" => Some(MechanismConfig::PuppetDb(Box::new(self.puppetdb()))),
            _ => None,
        }
    }

    fn consul(&self) -> ConsulConfig {
        let server = self.text("server");
        let url =
            if server.contains("://") { server.to_owned() } else { format!("{}://{server}", self.text("scheme")) };
        let prefix = self.text("path_prefix").trim_matches('/');
        let mut client = self.client();
        let token = self.secret("token");
        if !token.is_empty() {
            client.headers.push(("X-Consul-Token".to_owned(), vec![Source::Text(token.reveal().to_owned())]));
        }
        let text = |key| self.text(key).to_owned();
        ConsulConfig {
            url: if prefix.is_empty() { url } else { format!("{url}/{prefix}") },
            datacenter: text("datacenter"),
            namespace: text("namespace"),
            partition: text("partition"),
            tag_separator: text("tag_separator"),
            allow_stale: self.flag("allow_stale"),
            refresh_interval: self.duration("refresh_interval"),
            services: self.texts("services").to_vec(),
            tags: self.texts("tags").to_vec(),
            node_meta: self.text_map("node_meta").clone().into_iter().collect(),
            filter: text("filter"),
            health_filter: text("health_filter"),
            client,
        }
    }

    fn docker(&self) -> DockerConfig {
        let filters = self.filters("filters").iter().map(|filter| (filter.name.clone(), filter.values.clone()));
        DockerConfig {
            host: self.text("host").to_owned(),
            port: u16::try_from(self.number("port")).unwrap_or_default(),
            host_networking_host: self.text("host_networking_host").to_owned(),
            match_first_network: self.flag("match_first_network"),
            filters: filters.collect(),
            refresh_interval: self.duration("refresh_interval"),
            client: self.client(),
        }
    }

    fn ec2(&self) -> Ec2Config {
        let text = |key| self.text(key).to_owned();
        let key = AccessKey { id: text("access_key"), secret: self.secret("secret_key").reveal().to_owned() };
        let filters = self.filters("filters").iter().map(|filter| (filter.name.clone(), filter.values.clone()));
        Ec2Config {
            endpoint: text("endpoint"),
            region: text("region"),
            keys: Some(key).filter(|key| !key.id.is_empty() && !key.secret.is_empty()),
            profile: text("profile"),
            role_arn: text("role_arn"),
            external_id: text("external_id"),
            port: u16::try_from(self.number("port")).unwrap_or_default(),
            filters: filters.collect(),
            refresh_interval: self.duration("refresh_interval"),
            client: self.client(),
        }
    }

    fn nomad(&self) -> NomadConfig {
        let text = |key| self.text(key).to_owned();
        NomadConfig {
            server: text("server"),
            namespace: text("namespace"),
            region: text("region"),
            allow_stale: self.flag("allow_stale"),
            tag_separator: text("tag_separator"),
            refresh_interval: self.duration("refresh_interval"),
            client: self.client(),
        }
    }

    fn puppetdb(&self) -> PuppetDbConfig {
        PuppetDbConfig {
            url: self.text("url").to_owned(),
            query: self.text("query").to_owned(),
            include_parameters: self.flag("include_parameters"),
            port: u16::try_from(self.number("port")).unwrap_or_default(),
            refresh_interval: self.duration("refresh_interval"),
            client: self.client(),
        }
    }

    fn dns(&self) -> DnsConfig {
        let record_type = match self.text("type").to_ascii_uppercase().as_str() {
            "A" => DnsRecordType::A,
            "AAAA" => DnsRecordType::Aaaa,
            "MX" => DnsRecordType::Mx,
            "NS" => DnsRecordType::Ns,
            _ => DnsRecordType::Srv,
        };
        DnsConfig {
            names: self.texts("names").to_vec(),
            record_type,
            port: u16::try_from(self.number("port")).unwrap_or_default(),
            refresh_interval: self.duration("refresh_interval"),
        }
    }
}
