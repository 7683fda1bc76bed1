//! `ringwood tool join`.

mod store;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use join::{JoinToken, RingKey, Trust};
use model::{RingName, TenantId};
use shared_flags::{host_and_port, name_in_namespace, scrape_ring, tenant};
use stdx::{Backoff, Clock, Rng, error_chain};
use telemetry::{LogFormat, init_logging};
use transport::Uplink;

use self::store::{Issued, Store};

/// The pause after the first failure, and the longest one.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// How often the file of the token is compared.
const TOKEN_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments of `ringwood tool join`.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Address of the central cluster's gateways, as HOST:PORT.
    #[arg(long, value_parser = host_and_port)]
    gateway: String,
    /// Proxy for connections to the gateway, as a URL with the scheme http, https or socks5. Default: that of `HTTPS_PROXY`.
    #[arg(long, env = "RINGWOOD_CLUSTER_PROXY_URL", hide_env_values = true)]
    proxy_url: Option<String>,
    /// Ring of the scrapers.
    #[arg(long, value_parser = scrape_ring)]
    ring: RingName,
    /// Tenant of the scrapers, which must be that of the join token.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = tenant)]
    tenant: TenantId,
    /// File with the join token. A new one is used at once. It may be missing once the ring has joined.
    #[arg(long)]
    token_file: PathBuf,
    /// Directory for tls.crt, tls.key and ca.crt, which scrapers take as --cluster.tls-cert, -key and -ca.
    #[arg(long, default_value = "tls")]
    directory: PathBuf,
    /// Keep these files in Kubernetes instead, as NAMESPACE/PREFIX: in the Secret PREFIX-tls-edge, and the key in PREFIX-ring-key.
    #[arg(long, value_parser = name_in_namespace, conflicts_with = "directory")]
    secrets: Option<(String, String)>,
    /// Ask for one certificate, and end.
    #[arg(long)]
    once: bool,
}

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    init_logging("warn", LogFormat::default())?;
    let clock = Clock::system();
    let uplink =
        proxy_net::uplink(&options.gateway, options.proxy_url.as_deref(), clock.clone()).context("--proxy-url")?;
    let store = match &options.secrets {
        Some((namespace, prefix)) => Store::in_secrets(namespace, prefix, &clock)?,
        None => Store::Directory(options.directory.clone()),
    };
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE, Rng::from_entropy());
    loop {
        let token = std::fs::read(&options.token_file).ok();
        let pause = match renew(options, &store, &uplink, &clock).await {
            Ok(_) if options.once => return Ok(ExitCode::SUCCESS),
            Ok(interval) => {
                backoff = Backoff::new(FIRST_PAUSE, interval.min(LONGEST_PAUSE), Rng::from_entropy());
                interval
            }
            Err(why) if options.once => return Err(why),
            Err(why) => {
                eprintln!("ringwood: {}; trying again", error_chain(why.as_ref()));
                backoff.next_pause()
            }
        };
        clock.timeout(pause, token_changed(&options.token_file, token, &clock)).await;
    }
}

/// Waits until a file has another content. [`renew`] reports why it can't be read.
async fn token_changed(file: &Path, known: Option<Vec<u8>>, clock: &Clock) {
    while std::fs::read(file).ok() == known {
        clock.sleep(TOKEN_INTERVAL).await;
    }
}

/// Gets and stores a certificate. Returns the time until the next one is due.
async fn renew(options: &Options, store: &Store, uplink: &Uplink, clock: &Clock) -> Result<Duration> {
    let Options { gateway, ring, tenant, token_file, .. } = options;
    let flag = || format!("--token-file={}", token_file.display());
    let last = store.issued().await?;
    let token = match read_token(token_file).with_context(flag) {
        Err(why) if !last.authorities.is_empty() => {
            eprintln!("ringwood: {}; renewing without it", error_chain(why.as_ref()));
            None
        }
        token => token?,
    };
    // A token that was used may pin an authority that the central cluster has given up since.
    let unused =
        token.as_ref().filter(|token| last.authorities.is_empty() || !last.used_tokens.contains(&token.hash()));
    let trust = Trust::new(&last.authorities, unused, uplink.clone()).with_context(flag)?;
    let key = store.key().await?;
    let mut request = RingKey::from_pem(&key)?.request(ring, tenant, token.as_ref())?;
    request.certificate = store.certificate().await?;
    let reply = trust.ask(gateway, request, clock).await;
    let reply = reply.with_context(|| format!("ask the gateway {gateway} for a certificate of ring {ring}"))?;
    let used_tokens = last.used_tokens + &unused.map(|token| token.hash() + "\n").unwrap_or_default();
    store.save(&key, &reply.certificate, &Issued { authorities: reply.authorities, used_tokens }).await?;
    eprintln!("ringwood: ring {ring} has a new certificate");
    Ok(Duration::from_millis(reply.renew_after_ms).max(FIRST_PAUSE))
}

fn read_token(file: &Path) -> Result<Option<JoinToken>> {
    Ok(read_if_present(file)?.map(|text| text.parse()).transpose()?)
}

fn read_if_present(file: &Path) -> Result<Option<String>> {
    match std::fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        text => text.map(Some).with_context(|| format!("read {}", file.display())),
    }
}
