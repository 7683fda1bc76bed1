//! Three rulers that share many rules, and read another process over the network.

use std::path::Path;
use std::sync::Arc;

use bench_query::system::System;
use http_client::HttpClient;
use stdx::Clock;

use crate::corpus::Corpus;
use crate::web::Web;
use crate::{Contender, Counters, Flags, RINGWOOD, measure, write_config};

const PROCESSES: [&str; 4] = ["ingester,scraper", "ruler", "ruler", "ruler"];

pub(crate) async fn run(
    flags: &Flags,
    client: &HttpClient,
    folder: &Path,
    corpus: &Corpus,
    scrapes: &str,
) -> anyhow::Result<()> {
    let ports = processes::free_ports(PROCESSES.len() + 1);
    let ingester = format!("127.0.0.1:{}", ports[0]);
    let mut processes = Vec::new();
    for (name, port) in PROCESSES.into_iter().zip(&ports[1..]) {
        let config = folder.join(format!("{port}.yml"));
        let alerts = Web::serve(Arc::default())?;
        write_config(&config, scrapes, alerts.port, Some(&corpus.folder))?;
        let arguments = [
            format!("--role={name}"),
            format!("--config.file={}", config.display()),
            format!("--storage.path={}/{port}", folder.display()),
            format!("--bucket.url=file://{}/bucket", folder.display()),
            format!("--web.listen-address=127.0.0.1:{port}"),
            format!("--grpc.listen-address={ingester}"),
            format!("--cluster.peers={ingester}"),
            "--cluster.bootstrap-expect=1".to_owned(),
        ];
        let system = System::start(client, (&flags.ringwood, &arguments), *port, &folder.join("log")).await?;
        processes.push(Contender { name, names: RINGWOOD, system, others: Vec::new(), config, alerts });
    }
    let measured = measure(client, &Clock::system(), &processes, flags.seconds).await?;
    println!("| {} s | CPU s | evaluations | failed | missed iterations | alert sent after, at most |", flags.seconds);
    println!("| --- | --- | --- | --- | --- | --- |");
    for (process, Counters { cpu_ms, evaluations, failures, missed }) in processes.iter().zip(measured) {
        let delay = process.alerts.delays_ms().last().map(|ms| format!("{ms} ms")).unwrap_or_default();
        println!("| {} | {:.1} | {evaluations} | {failures} | {missed} | {delay} |", process.name, cpu_ms / 1000.0);
    }
    Ok(())
}
