//! Parsers for the values of flags. Clap shows their errors to the user, without the sources.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use membership::WorkerRing;
use model::{RingName, TenantId, Timestamp};

/// Reads a duration as Prometheus writes it, such as `1h30m`.
pub fn duration(text: &str) -> Result<Duration> {
    let ms = model::parse_duration(text)?;
    u64::try_from(ms).map(Duration::from_millis).map_err(|_| anyhow!("{text} is negative"))
}

/// Reads the name of a ring other than that of the rulers.
pub fn ring(text: &str) -> Result<RingName> {
    let most = RingName::MAX_LENGTH;
    if text == WorkerRing::Rulers.name().as_str() {
        bail!("this is the ring of rulers");
    }
    RingName::new(text)
        .with_context(|| format!("a ring name has up to {most} letters, digits and the characters - _ ."))
}

/// Reads the name of a ring of scrapers.
pub fn scrape_ring(text: &str) -> Result<RingName> {
    if WorkerRing::of(text).is_some() {
        bail!("this is a ring of rulers, of receivers, or of the senders of remote write");
    }
    ring(text)
}

/// Reads the id of a tenant.
pub fn tenant(text: &str) -> Result<TenantId> {
    let most = TenantId::MAX_LENGTH;
    TenantId::new(text)
        .with_context(|| format!("a tenant has 1 to {most} letters, digits and the characters ! - _ . * ' ( )"))
}

/// Reads `name=value`.
pub fn setting(text: &str) -> Result<(String, String)> {
    let (name, value) = text.split_once('=').with_context(|| format!("{text:?} is not of the form name=value"))?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Reads `NAMESPACE/NAME`.
pub fn name_in_namespace(text: &str) -> Result<(String, String)> {
    match text.split_once('/') {
        Some((namespace, name)) if !namespace.is_empty() && !name.is_empty() && !name.contains('/') => {
            Ok((namespace.to_owned(), name.to_owned()))
        }
        _ => Err(anyhow!("is not of the form NAMESPACE/NAME")),
    }
}

/// A time as the HTTP API takes it, or a date, which stands for its first moment in UTC.
///
/// # Errors
/// If the text is neither.
pub fn time(text: &str) -> Result<Timestamp> {
    let parsed =
        api::parse_time(text).or_else(|error| api::parse_time(&format!("{text}T00:00:00Z")).map_err(|_| error));
    parsed.map_err(|error| anyhow!("{error}: expected 2026-12-01, 2026-12-01T08:00:00Z or seconds since 1970"))
}

/// Reads `HOST:PORT`.
pub fn host_and_port(text: &str) -> Result<String> {
    let is_host =
        |host: &str| !host.is_empty() && host.chars().all(|it| it.is_ascii_alphanumeric() || "-_.:[]".contains(it));
    match text.rsplit_once(':') {
        Some((host, port)) if is_host(host) && port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        _ => Err(anyhow!("is not of the form HOST:PORT")),
    }
}
