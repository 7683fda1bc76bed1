//! The systems that are compared, and their command lines.

use std::path::Path;

use crate::Flags;

/// The name of the scrape configuration in the folder of a system.
pub(crate) const CONFIG: &str = "prometheus.yml";

#[derive(Clone, Copy)]
pub(crate) enum Contender<'a> {
    Prometheus,
    Victoria(&'a Path),
    /// The processes of `make cluster`, with a folder as the bucket.
    Cluster,
    OneProcess,
}

impl<'a> Contender<'a> {
    pub(crate) fn all(flags: &'a Flags) -> Vec<Self> {
        let victoria = flags.victoria.as_deref().map(Self::Victoria);
        [Some(Self::Prometheus), victoria, Some(Self::Cluster), Some(Self::OneProcess)].into_iter().flatten().collect()
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Prometheus => "Prometheus",
            Self::Victoria(_) => "VictoriaMetrics",
            Self::Cluster => "default cluster",
            Self::OneProcess => "one process",
        }
    }

    pub(crate) fn program(self, flags: &'a Flags) -> &'a Path {
        match self {
            Self::Prometheus => &flags.prometheus,
            Self::Victoria(program) => program,
            Self::Cluster | Self::OneProcess => &flags.ringwood,
        }
    }

    /// The HTTP port and the arguments of each process. The first one answers queries.
    pub(crate) fn processes(self, flags: &Flags, folder: &Path) -> Vec<(u16, Vec<String>)> {
        let (ports, folder) = (processes::free_ports(10), folder.display());
        let common = |port: u16, storage: &str| {
            vec![
                format!("--config.file={folder}/{CONFIG}"),
                format!("--web.listen-address=127.0.0.1:{port}"),
                format!("{storage}={folder}/{port}"),
            ]
        };
        let ringwood = |port: u16, more: Vec<String>| {
            (port, [common(port, "--storage.path"), vec!["--query.results-cache-bytes=0".to_owned()], more].concat())
        };
        match self {
            Self::Prometheus => vec![(ports[0], common(ports[0], "--storage.tsdb.path"))],
            Self::Victoria(_) => {
                let arguments = vec![
                    format!("-promscrape.config={folder}/{CONFIG}"),
                    format!("-httpListenAddr=127.0.0.1:{}", ports[0]),
                    format!("-storageDataPath={folder}/victoria"),
                    "-search.latencyOffset=0s".to_owned(),
                    "-search.disableCache".to_owned(),
                    "-search.maxUniqueTimeseries=100000000".to_owned(),
                ];
                vec![(ports[0], arguments)]
            }
            Self::OneProcess => vec![ringwood(ports[0], Vec::new())],
            Self::Cluster => {
                let peers: Vec<String> = ports[7..].iter().map(|port| format!("127.0.0.1:{port}")).collect();
                let roles = ["querier", "scraper", "scraper", "compactor", "ingester", "ingester", "ingester"];
                let mut addresses = peers.iter();
                let process = |(role, port): (&str, &u16)| {
                    let mut more = vec![
                        format!("--role={role}"),
                        format!("--cluster.peers={}", peers.join(",")),
                        format!("--bucket.url=file://{folder}/bucket"),
                    ];
                    if role == "ingester" {
                        more.push("--cluster.bootstrap-expect=3".to_owned());
                        more.extend(addresses.next().map(|address| format!("--grpc.listen-address={address}")));
                        more.extend(flags.shards.map(|shards| format!("--shards={shards}")));
                    }
                    ringwood(*port, more)
                };
                roles.into_iter().zip(&ports).map(process).collect()
            }
        }
    }
}
