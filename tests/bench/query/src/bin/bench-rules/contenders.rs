//! Starts the systems that are compared.

use std::path::Path;
use std::sync::Arc;

use bench_query::system::System;
use futures::future::try_join_all;
use http_client::HttpClient;

use crate::web::Web;
use crate::{Contender, Flags, PROMETHEUS, RINGWOOD, write_config};

/// The processes of a system.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Layout {
    Prometheus,
    OneProcess,
    /// A ruler, a scraper and three ingesters.
    Cluster,
}

/// Starts a system that scrapes, and has no rules yet.
pub(crate) async fn start(
    flags: &Flags,
    client: &HttpClient,
    layout: Layout,
    folder: &Path,
    scrapes: &str,
) -> anyhow::Result<Contender> {
    let folder = folder.join(format!("{layout:?}"));
    let alerts = Web::serve(Arc::default())?;
    std::fs::create_dir(&folder)?;
    let config = folder.join("prometheus.yml");
    write_config(&config, scrapes, alerts.port, None)?;
    let (name, names, program, storage, own_flags) = match layout {
        Layout::Prometheus => ("Prometheus", PROMETHEUS, &flags.prometheus, "--storage.tsdb.path", vec![Vec::new()]),
        Layout::OneProcess => ("Ringwood, one process", RINGWOOD, &flags.ringwood, "--storage.path", vec![Vec::new()]),
        Layout::Cluster => ("Ringwood, cluster", RINGWOOD, &flags.ringwood, "--storage.path", cluster_flags(&folder)),
    };
    let ports = processes::free_ports(own_flags.len());
    let start = async |(own, port): (Vec<String>, u16)| {
        let common = vec![
            format!("--config.file={}", config.display()),
            format!("{storage}={}/{port}", folder.display()),
            format!("--web.listen-address=127.0.0.1:{port}"),
            "--web.enable-lifecycle".to_owned(),
        ];
        System::start(client, (program, &[common, own].concat()), port, &folder.join("log")).await
    };
    let mut others = try_join_all(own_flags.into_iter().zip(ports).map(start)).await?;
    let system = others.remove(0);
    Ok(Contender { name, names, system, others, config, alerts })
}

/// The flags of each process of the cluster, the ruler first.
fn cluster_flags(folder: &Path) -> Vec<Vec<String>> {
    let peers: Vec<String> = processes::free_ports(3).iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let with_role = |role: &str| {
        vec![
            format!("--role={role}"),
            format!("--cluster.peers={}", peers.join(",")),
            format!("--bucket.url=file://{}/bucket", folder.display()),
        ]
    };
    let ingester = |address: &String| {
        let own = vec!["--cluster.bootstrap-expect=3".to_owned(), format!("--grpc.listen-address={address}")];
        [with_role("ingester"), own].concat()
    };
    [with_role("ruler"), with_role("scraper")].into_iter().chain(peers.iter().map(ingester)).collect()
}
