//! Certificates that are replaced, are revoked or expire while a process starts or runs.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use cluster_state::Client;
use http_security::WebSecurity;
use model::Timestamp;
use stdx::{Clock, CpuPool, Instant, Tasks, error_chain};
use telemetry::{Gauge, Registry};
use transport::{ClusterTls, Expiry};

/// How long files that can't be used are read again. Only a mistake in the configuration takes that long to be reported.
const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// How often open connections are checked again.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// From how many seconds before an expiry on the log warns of it, and how often.
const WARNING_S: i64 = 14 * 24 * 3600;
const WARNING_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// Checks the connections of the process again and again, and reports when its certificates expire.
pub(crate) fn watch(tls: Option<Arc<ClusterTls>>, registry: &Registry, clock: Clock, tasks: &Tasks) {
    let gauge = |name, help| -> Gauge { registry.register(name, help, Gauge::default()) };
    let help = "When the cluster certificate of the process or its authority expires, whichever is earlier; 0 without a certificate.";
    let expiry = gauge("cluster_certificate_expiry_timestamp_seconds", help);
    let invalid = gauge(
        "cluster_tls_files_invalid",
        "Whether the files of --cluster.tls-* are invalid, so that earlier ones are in use.",
    );
    let Some(tls) = tls else { return };
    tasks.spawn_until_stopped("certificates", async move {
        let thread = CpuPool::new(1);
        let mut next_warning = clock.now();
        loop {
            let checked = tls.clone();
            let Expiry { certificate_s, authority_s } = thread.run(move || checked.check_again()).await;
            let first_s = certificate_s.min(authority_s);
            expiry.set(first_s);
            invalid.set(tls.is_outdated().into());
            let flag = if first_s == certificate_s { "--cluster.tls-cert" } else { "--cluster.tls-ca" };
            warn_of_expiry(flag, first_s, &clock, &mut next_warning);
            clock.sleep_about(CHECK_INTERVAL).await;
        }
    });
}

/// Refuses the rings and keys that meta has revoked, and closes their connections at once.
pub(crate) fn follow_revocations(tls: Option<Arc<ClusterTls>>, client: &Client, tasks: &Tasks) {
    let Some(tls) = tls else { return };
    let mut states = client.watch();
    tasks.spawn_until_stopped("revocations", async move {
        let thread = CpuPool::new(1);
        let mut known = Arc::default();
        while let Ok(rings) = states.wait_for(|it| it.edge_rings != known).await.map(|it| it.edge_rings.clone()) {
            tls.set_revoked_rings(&rings.revoked, &rings.only_keys);
            known = rings;
            let checked = tls.clone();
            thread.run(move || checked.check_again()).await;
        }
    });
}

/// Reports when the certificate of the HTTP server expires.
pub(crate) fn watch_web(security: Option<WebSecurity>, registry: &Registry, clock: Clock, tasks: &Tasks) {
    let help = "When the certificate of --web.config.file expires; 0 without a certificate.";
    let expiry: Gauge = registry.register("web_certificate_expiry_timestamp_seconds", help, Gauge::default());
    let Some(security) = security else { return };
    tasks.spawn_until_stopped("web-certificate", async move {
        let mut next_warning = clock.now();
        loop {
            // Each new connection reports invalid files.
            if let Ok(expiry_s) = security.expiry_s() {
                expiry.set(expiry_s.unwrap_or(0));
                warn_of_expiry("--web.config.file", expiry_s.unwrap_or(i64::MAX), &clock, &mut next_warning);
            }
            clock.sleep_about(CHECK_INTERVAL).await;
        }
    });
}

fn warn_of_expiry(flag: &str, expiry_s: i64, clock: &Clock, next_warning: &mut Instant) {
    if expiry_s - clock.wall_ms() / 1000 < WARNING_S && clock.now() >= *next_warning {
        *next_warning = clock.now() + WARNING_INTERVAL;
        let at = api::rfc3339(Timestamp(expiry_s * 1000));
        tracing::warn!(
            flag,
            at,
            "a certificate expires soon, or has expired; other processes refuse this one from then on"
        );
    }
}

/// Calls `load` until it succeeds. A certificate and its key are two files, which change one by one.
///
/// # Errors
/// Its last error, after a few seconds.
pub(crate) async fn load_patiently<T>(clock: &Clock, load: impl Fn() -> Result<T>) -> Result<T> {
    let end = clock.now() + PATIENCE;
    let mut has_warned = false;
    loop {
        match load() {
            Err(error) if clock.now() < end => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(
                        error = error_chain(error.as_ref()),
                        "can't load the TLS settings; trying again, in case their files are being replaced"
                    );
                }
                clock.sleep(PAUSE).await;
            }
            loaded => return loaded,
        }
    }
}
