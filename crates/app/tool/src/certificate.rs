//! `ringwood tool certificate`.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use join::generate_key;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, SanType,
};
use stdx::Clock;
use transport::{Certified, RULERS, Role, certificate_params, process_params};
use x509_parser::extensions::GeneralName;

use crate::flags::Certificate;

/// How long an authority is valid.
const AUTHORITY_DAYS: u32 = 3650;

/// Makes a certificate, and the authority if there is none.
pub(crate) fn run(options: &Certificate) -> Result<ExitCode> {
    let authority = options.authority.join("ca.pem");
    let authority_key = options.authority.join("ca-key.pem");
    if !exists(&authority)? {
        ensure!(
            !exists(&authority_key)?,
            "{} is missing beside its key {}: put it back, or move the key away to make a new authority",
            authority.display(),
            authority_key.display()
        );
        std::fs::create_dir_all(&options.authority)
            .with_context(|| format!("create {}", options.authority.display()))?;
        let made = self::authority()?;
        write(&authority_key, &made.key, true)?;
        write(&authority, &made.certificate, false)?;
        println!("made the authority {}; keep {} secret", authority.display(), authority_key.display());
    }
    let issuer = Pair { certificate: read(&authority)?, key: read(&authority_key)? };
    let tenants: Vec<String> = options.tenants.iter().map(|tenant| tenant.as_str().to_owned()).collect();
    let uris = uris_of(options, &tenants);
    let names: Vec<String> = options.roles.iter().map(ToString::to_string).collect();
    let path = options.out.clone().unwrap_or_else(|| options.authority.join(&names[0]));
    let certificate_file = with_ending(&path, ".pem");
    let key_file = with_ending(&path, "-key.pem");
    let former_key = exists(&key_file)?.then(|| read(&key_file)).transpose()?;
    ensure!(former_key.as_ref() != Some(&issuer.key), "--out: {} is the key of the authority", key_file.display());
    let kept_key = former_key.filter(|_| !options.force);
    if kept_key.is_some() && !(exists(&certificate_file)? && has_uris(&read(&certificate_file)?, &uris)) {
        bail!(
            "{} exists, and is not the key of a certificate with these roles, ring and tenants: choose another --out, or replace it \
             with --force",
            key_file.display()
        );
    }
    let key = kept_key.as_deref().map_or_else(generate_key, KeyPair::from_pem).map_err(failed)?;
    let params = params_of_process(&names.join(" and "), &uris, options.days)?;
    let made = sign_key(&issuer, &params, &key).with_context(|| authority.display().to_string())?;
    if kept_key.is_none() {
        write(&key_file, &made.key, true)?;
    }
    write(&certificate_file, &made.certificate, false)?;
    match kept_key {
        Some(_) => {
            println!("renewed {}, and kept {}; --force makes a new key", certificate_file.display(), key_file.display())
        }
        None => println!("made {} and {}", certificate_file.display(), key_file.display()),
    }
    Ok(ExitCode::SUCCESS)
}

/// Whether a certificate has just these URIs.
fn has_uris(pem: &str, uris: &[String]) -> bool {
    let Ok((_, pem)) = x509_parser::pem::parse_x509_pem(pem.as_bytes()) else { return false };
    let Ok(certificate) = pem.parse_x509() else { return false };
    let Ok(Some(names)) = certificate.subject_alternative_name() else { return false };
    let own = names.value.general_names.iter().map(|name| match name {
        GeneralName::URI(uri) => Some(*uri),
        _ => None,
    });
    own.collect::<Option<Vec<_>>>().is_some_and(|own| are_same_uris(&own, uris))
}

/// Whether the URIs of a certificate are the wanted ones. A certificate of release 0.6.0 or earlier may have `urn:` before a URI, and
/// has `urn:ringwood:ruler` beside the two URIs that grant the same.
fn are_same_uris(own: &[&str], wanted: &[String]) -> bool {
    let granting = own.iter().filter(|uri| !uri.starts_with("urn:ringwood:ruler"));
    let granting: BTreeSet<&str> = granting.map(|uri| uri.strip_prefix("urn:").unwrap_or(uri)).collect();
    granting == wanted.iter().map(String::as_str).collect()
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
    let key = generate_key().map_err(failed)?;
    let certificate = params.self_signed(&key).map_err(failed)?;
    Ok(Pair { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// Makes a certificate for a process, which may do what the URIs say.
pub(crate) fn issue(authority: &Pair, name: &str, uris: &[String], days: u32) -> Result<Pair> {
    sign(authority, &params_of_process(name, uris, days)?)
}

fn params_of_process(name: &str, uris: &[String], days: u32) -> Result<CertificateParams> {
    process_params(params_of(name, days), uris).map_err(failed)
}

/// Makes a certificate for a server with this DNS name.
pub(crate) fn issue_for_host(authority: &Pair, host: &str, days: u32) -> Result<Pair> {
    let mut params = params_of("Ringwood server", days);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.subject_alt_names.push(SanType::DnsName(host.try_into().map_err(failed)?));
    sign(authority, &params)
}

fn sign(authority: &Pair, params: &CertificateParams) -> Result<Pair> {
    sign_key(authority, params, &generate_key().map_err(failed)?)
}

fn sign_key(authority: &Pair, params: &CertificateParams, key: &KeyPair) -> Result<Pair> {
    let authority_key = KeyPair::from_pem(&authority.key).map_err(failed)?;
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate, authority_key).map_err(failed)?;
    let certificate = params.signed_by(key, &issuer).map_err(failed)?;
    Ok(Pair { certificate: certificate.pem(), key: key.serialize_pem() })
}

fn params_of(name: &str, days: u32) -> CertificateParams {
    certificate_params(name, Clock::system().wall_ms(), Duration::from_secs(u64::from(days) * 24 * 3600))
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn exists(path: &Path) -> Result<bool> {
    path.try_exists().with_context(|| format!("look for {}", path.display()))
}

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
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
    fn the_flag_ruler_does_not_allow_reading() {
        let ruler = ["ringwood:querier", "ringwood:scraper?ring=_rulers"];
        for arguments in ["ruler", "querier ruler", "querier --ruler", "ruler --ruler"] {
            assert_eq!(uris(arguments), ruler, "{arguments}");
        }
        assert_eq!(uris("scraper --ruler"), ["ringwood:scraper", "ringwood:scraper?ring=_rulers"]);
    }

    #[test]
    fn a_certificate_with_optional_uris_is_one_for_the_same_roles() {
        let ruler = ["ringwood:querier", "ringwood:scraper?ring=_rulers", "urn:ringwood:ruler"];
        assert!(are_same_uris(&ruler, &uris("ruler")) && !are_same_uris(&ruler, &uris("querier")));
        assert!(are_same_uris(&["urn:ringwood:compactor"], &uris("compactor")));
    }
}
