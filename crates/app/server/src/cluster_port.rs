//! Who may use `--grpc.listen-address`. A client in plain text has every role there, so it can read, write and delete all data.

use anyhow::{Result, bail};
use transport::Role;

use crate::flags::ServerFlags;

/// Refuses a port that other hosts could use without a certificate, unless the operator has asked for that.
///
/// # Errors
/// The refusal, with both ways out.
pub(crate) fn check(flags: &ServerFlags) -> Result<()> {
    if !is_open_to_other_hosts(flags) || flags.cluster.insecure_full_access {
        return Ok(());
    }
    let remedy = match flags.tls.is_on() {
        true => "Remove --cluster.tls=optional once all processes have certificates",
        false => {
            "Set --cluster.tls-cert, --cluster.tls-key and --cluster.tls-ca to the files of `ringwood tool certificate`"
        }
    };
    bail!(
        "--grpc.listen-address: every host that reaches {} could read, write and delete all data without a certificate. {remedy}, or \
         allow that access with --cluster.insecure-full-access. To upgrade a running cluster that uses plain text, set \
         RINGWOOD_CLUSTER_INSECURE_FULL_ACCESS=true on its ingesters and gateways, and introduce certificates \
         afterwards (SECURITY.md)",
        flags.cluster.grpc_listen_address
    )
}

/// Whether the process takes calls in plain text from other hosts.
pub(crate) fn is_open_to_other_hosts(flags: &ServerFlags) -> bool {
    accepts_plain_text(flags) && !flags.cluster.grpc_listen_address.ip().to_canonical().is_loopback()
}

/// Whether the process takes calls in plain text from other hosts, or although it has a certificate.
pub(crate) fn is_unprotected(flags: &ServerFlags) -> bool {
    is_open_to_other_hosts(flags) || accepts_plain_text(flags) && flags.tls.is_on()
}

/// Whether the process has the port, and takes calls in plain text there.
fn accepts_plain_text(flags: &ServerFlags) -> bool {
    (flags.has(Role::Ingester) || flags.has(Role::Gateway)) && plain_text_warning(flags).is_some()
}

/// Why the connections of this process may be plain text; `None` if they never are.
pub(crate) fn plain_text_warning(flags: &ServerFlags) -> Option<&'static str> {
    if flags.is_single_process() || flags.tls.is_required() {
        None
    } else if flags.tls.is_on() {
        Some(
            "this process has --cluster.tls=optional, so it uses plain text with processes and clients without a certificate",
        )
    } else {
        Some("this process has no certificate, so its connections to other processes are plain text")
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    const CERTIFICATE: &str = "--cluster.tls-cert=a --cluster.tls-key=b --cluster.tls-ca=c";

    fn flags(arguments: &str) -> ServerFlags {
        ServerFlags::parse_from(["ringwood"].into_iter().chain(arguments.split_whitespace()))
    }

    #[test]
    fn plain_text_from_other_hosts_needs_the_flag() {
        for open in [
            "--role=ingester",
            "--role=gateway --cluster.peers=a:1",
            "--cluster.peers=a:1 --grpc.listen-address=192.0.2.1:9095",
            "--role=ingester --grpc.listen-address=[::]:9095",
            &format!("--role=ingester {CERTIFICATE} --cluster.tls=optional"),
        ] {
            let refusal = check(&flags(open)).unwrap_err().to_string();
            assert!(refusal.contains("--cluster.tls") && refusal.contains("--cluster.insecure-full-access"), "{open}");
            check(&flags(&format!("{open} --cluster.insecure-full-access"))).unwrap();
        }
    }

    #[test]
    fn a_port_that_is_absent_local_or_protected_needs_no_flag() {
        for (closed, may_be_plain_text) in [
            ("", false),
            ("--role=querier --cluster.peers=a:1", true),
            ("--role=ingester --grpc.listen-address=127.0.0.1:9095", true),
            (&format!("--role=gateway --grpc.listen-address=[::1]:9095 {CERTIFICATE} --cluster.tls=optional"), true),
            (&format!("--role=ingester {CERTIFICATE}"), false),
        ] {
            check(&flags(closed)).unwrap();
            assert_eq!(plain_text_warning(&flags(closed)).is_some(), may_be_plain_text, "{closed}");
        }
    }
}
