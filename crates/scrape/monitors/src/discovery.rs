//! Service discovery of ScrapeConfigs: its settings are those of Prometheus under other names.

mod client;
mod clouds;
mod entries;
mod kubernetes;
mod services;

use clouds::{
    AzureSd, DigitalOceanSd, Ec2Sd, GceSd, HetznerSd, IonosSd, LightsailSd, LinodeSd, OpenStackSd, OvhCloudSd,
    ScalewaySd,
};
use entries::Entries;
use kubernetes::KubernetesSd;
use services::{
    ConsulSd, DnsSd, DockerSd, DockerSwarmSd, EurekaSd, FileSd, HttpSd, KumaSd, NomadSd, PuppetDbSd, StaticConfig,
};

use crate::context::Scope;
use crate::invalid::Invalid;
use crate::output::Section;
use crate::setting::{Settings, settings};

settings! {
    /// All kinds of service discovery.
    pub(crate) struct Discovery {
        static_configs: Entries<StaticConfig> = "staticConfigs",
        file_sd_configs: Entries<FileSd> = "fileSDConfigs",
        http_sd_configs: Entries<HttpSd> = "httpSDConfigs",
        kubernetes_sd_configs: Entries<KubernetesSd> = "kubernetesSDConfigs",
        consul_sd_configs: Entries<ConsulSd> = "consulSDConfigs",
        dns_sd_configs: Entries<DnsSd> = "dnsSDConfigs",
        ec2_sd_configs: Entries<Ec2Sd> = "ec2SDConfigs",
        azure_sd_configs: Entries<AzureSd> = "azureSDConfigs",
        gce_sd_configs: Entries<GceSd> = "gceSDConfigs",
        openstack_sd_configs: Entries<OpenStackSd> = "openstackSDConfigs",
        digitalocean_sd_configs: Entries<DigitalOceanSd> = "digitalOceanSDConfigs",
        kuma_sd_configs: Entries<KumaSd> = "kumaSDConfigs",
        eureka_sd_configs: Entries<EurekaSd> = "eurekaSDConfigs",
        docker_sd_configs: Entries<DockerSd> = "dockerSDConfigs",
        linode_sd_configs: Entries<LinodeSd> = "linodeSDConfigs",
        hetzner_sd_configs: Entries<HetznerSd> = "hetznerSDConfigs",
        nomad_sd_configs: Entries<NomadSd> = "nomadSDConfigs",
        dockerswarm_sd_configs: Entries<DockerSwarmSd> = "dockerSwarmSDConfigs",
        puppetdb_sd_configs: Entries<PuppetDbSd> = "puppetDBSDConfigs",
        lightsail_sd_configs: Entries<LightsailSd> = "lightSailSDConfigs",
        ovhcloud_sd_configs: Entries<OvhCloudSd> = "ovhcloudSDConfigs",
        scaleway_sd_configs: Entries<ScalewaySd> = "scalewaySDConfigs",
        ionos_sd_configs: Entries<IonosSd> = "ionosSDConfigs",
    }
}

impl Discovery {
    pub(crate) fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_settings(scope)
    }

    pub(crate) fn write(&self, job: &mut Section, scope: Scope<'_>) {
        self.write_settings(job, scope);
    }
}
