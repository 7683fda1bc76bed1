//! `ringwood tool certificate`.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    SanType,
};
use stdx::Clock;
use transport::{Certified, RULERS, Role};

use crate::flags::Certificate;

/// How long an authority is valid.
const AUTHORITY_DAYS: u32 = 3650;

/// Makes a certificate, and the authority if there is none.
pub(crate) fn run(options: &Certificate) -> Result<ExitCode> {
    let authority = options.authority.join("ca.pem");
    let authority_key = options.authority.join("ca-key.pem");
    let exists = authority.try_exists().with_context(|| format!("look for {}", authority.display()))?;
    if !exists {
        std::fs::create_dir_all(&options.authority)
            .with_context(|| format!("create {}", options.authority.display()))?;
        let made = self::authority()?;
        write(&authority_key, &made.key, true)?;
        write(&authority, &made.certificate, false)?;
        println!("made the authority {}; keep {} secret", authority.display(), authority_key.display());
    }
    let read = |file: &Path| std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()));
    let issuer = Pair { certificate: read(&authority)?, key: read(&authority_key)? };
    let tenants: Vec<String> = options.tenants.iter().map(|tenant| tenant.as_str().to_owned()).collect();
    let uris = uris_of(options, &tenants);
    let names: Vec<String> = options.roles.iter().map(ToString::to_string).collect();
    let made =
        issue(&issuer, &names.join(" and "), &uris, options.days).with_context(|| authority.display().to_string())?;
    let path = options.out.clone().unwrap_or_else(|| options.authority.join(&names[0]));
    let certificate_file = with_ending(&path, ".pem");
    let key_file = with_ending(&path, "-key.pem");
    write(&key_file, &made.key, true)?;
    write(&certificate_file, &made.certificate, false)?;
    println!("made {} and {}", certificate_file.display(), key_file.display());
    Ok(ExitCode::SUCCESS)
}

fn uris_of(options: &Certificate, tenants: &[String]) -> Vec<String> {
    let mut roles = options.roles.clone();
    if options.ruler && roles.contains(&Role::Querier) {
        roles.push(Role::Ruler);
    }
    let mut uris = Certified::uris(&roles, options.ring.as_str(), tenants);
    if options.ruler && !roles.contains(&Role::Ruler) {
        // The flag allows storing results. Unlike the role, it does not allow reading.
        uris.extend(Certified::uris(&[Role::Scraper], RULERS, tenants));
    }
    uris
}

/// A certificate and its key, as PEM.
pub(crate) struct Pair {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

/// Makes the certificate of an authority.
pub(crate) fn authority() -> Result<Pair> {
    let mut params = params_of("Ringwood cluster authority", AUTHORITY_DAYS);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate().map_err(failed)?;
    let certificate = params.self_signed(&key).map_err(failed)?;
    Ok(Pair { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// Makes a certificate for a process, which may do what the URIs say.
pub(crate) fn issue(authority: &Pair, name: &str, uris: &[String], days: u32) -> Result<Pair> {
    let mut params = params_of(name, days);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    for uri in uris {
        params.subject_alt_names.push(SanType::URI(uri.as_str().try_into().map_err(failed)?));
    }
    sign(authority, &params)
}

/// Makes a certificate for a server with this DNS name.
pub(crate) fn issue_for_host(authority: &Pair, host: &str, days: u32) -> Result<Pair> {
    let mut params = params_of("Ringwood server", days);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.subject_alt_names.push(SanType::DnsName(host.try_into().map_err(failed)?));
    sign(authority, &params)
}

fn sign(authority: &Pair, params: &CertificateParams) -> Result<Pair> {
    let key = KeyPair::from_pem(&authority.key).map_err(failed)?;
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate, key).map_err(failed)?;
    let key = KeyPair::generate().map_err(failed)?;
    let certificate = params.signed_by(&key, &issuer).map_err(failed)?;
    Ok(Pair { certificate: certificate.pem(), key: key.serialize_pem() })
}

fn params_of(name: &str, days: u32) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    // Clocks may differ.
    let now = SystemTime::UNIX_EPOCH + Duration::from_millis(Clock::system().wall_ms().unsigned_abs());
    params.not_before = (now - Duration::from_secs(3600)).into();
    params.not_after = (now + Duration::from_secs(u64::from(days) * 24 * 3600)).into();
    params
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

/// Writes a new file, which only its owner can read if it is secret.
fn write(path: &Path, text: &str, is_secret: bool) -> Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(if is_secret { 0o600 } else { 0o644 });
    let written = options.open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| format!("write {}", path.display()))
}

fn failed(error: rcgen::Error) -> anyhow::Error {
    anyhow::Error::new(error).context("make the certificate")
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    fn uris(arguments: &str) -> Vec<String> {
        let command = Certificate::augment_args(clap::Command::new("certificate")).no_binary_name(true);
        let matches = command.try_get_matches_from(arguments.split(' ')).unwrap();
        uris_of(&Certificate::from_arg_matches(&matches).unwrap(), &[])
    }

    #[test]
    fn only_a_process_that_may_read_is_named_a_ruler() {
        let ruler = ["ringwood:querier", "ringwood:scraper?ring=_rulers", "urn:ringwood:ruler"];
        for arguments in ["ruler", "querier ruler", "querier --ruler", "ruler --ruler"] {
            assert_eq!(uris(arguments), ruler, "{arguments}");
        }
        assert_eq!(uris("scraper --ruler"), ["ringwood:scraper", "ringwood:scraper?ring=_rulers"]);
    }
}
