//! TLS settings.

use yaml::{At, Text, as_text, record};

use super::given;
use crate::InvalidText;
use crate::values::{FilePath, Secret};

record! {
    /// TLS settings. Each certificate and key is inline PEM, in a file, or from a secret manager.
    pub struct TlsSettings: plain "config.TLSConfig", check = validate {
        /// Certificates of the authorities to trust.
        pub ca: String,
        /// The client's own certificate.
        pub cert: String,
        /// The key of that certificate.
        pub key: Secret,
        /// The file with authorities.
        pub ca_file: FilePath,
        /// The file with the client's certificate.
        pub cert_file: FilePath,
        /// The file with its key.
        pub key_file: FilePath,
        /// The reference to the authorities in a secret manager.
        pub ca_ref: String,
        /// The reference to the certificate in a secret manager.
        pub cert_ref: String,
        /// The reference to the key in a secret manager.
        pub key_ref: String,
        /// The name to expect in the server's certificate.
        pub server_name: String,
        /// Whether any certificate is accepted.
        pub insecure_skip_verify: bool => always,
        /// The minimum TLS version.
        pub min_version: TlsVersion,
        /// The maximum TLS version.
        pub max_version: TlsVersion,
    }
}

impl TlsSettings {
    fn validate(&mut self, at: &mut At<'_>) {
        let ca = given(&[!self.ca.is_empty(), !self.ca_file.is_empty(), !self.ca_ref.is_empty()]);
        let cert = given(&[!self.cert.is_empty(), !self.cert_file.is_empty(), !self.cert_ref.is_empty()]);
        let key = given(&[!self.key.is_empty(), !self.key_file.is_empty(), !self.key_ref.is_empty()]);
        if ca > 1 {
            at.invalid("at most one of ca, ca_file & ca_ref must be configured");
        }
        if cert > 1 {
            at.invalid("at most one of cert, cert_file & cert_ref must be configured");
        }
        if key > 1 {
            at.invalid("at most one of key and key_file must be configured");
        }
        if cert > 0 && key == 0 {
            at.invalid("exactly one of key or key_file must be configured when a client certificate is configured");
        }
        if key > 0 && cert == 0 {
            at.invalid("exactly one of cert or cert_file must be configured when a client key is configured");
        }
    }
}

/// A version of TLS, written `TLS12`; none for the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TlsVersion(pub Option<http_client::TlsVersion>);

const VERSIONS: [(&str, http_client::TlsVersion); 4] = [
    ("TLS10", http_client::TlsVersion::Tls10),
    ("TLS11", http_client::TlsVersion::Tls11),
    ("TLS12", http_client::TlsVersion::Tls12),
    ("TLS13", http_client::TlsVersion::Tls13),
];

impl Text for TlsVersion {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let found = VERSIONS.iter().find(|(name, _)| *name == text);
        found.map(|(_, version)| Self(Some(*version))).ok_or_else(|| InvalidText::TlsVersion(text.to_owned()))
    }

    fn print(&self) -> String {
        let found = VERSIONS.iter().find(|(_, version)| Some(*version) == self.0);
        found.map(|(name, _)| (*name).to_owned()).unwrap_or_default()
    }

    fn empty() -> Self {
        Self(None)
    }
}

as_text!(TlsVersion);
