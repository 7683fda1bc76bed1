//! Settings for the traces that Ringwood sends.

use std::collections::BTreeMap;
use std::time::Duration;

use yaml::{At, Text, as_text, record};

use crate::InvalidText;
use crate::http::TlsSettings;
use crate::remote_write::check_headers;

record! {
    /// Settings for the traces that Ringwood sends; none are sent without an endpoint.
    pub struct Tracing: plain "config.TracingConfig", check = validate {
        /// The protocol.
        pub client_type: ClientType,
        /// Host and port.
        pub endpoint: String,
        /// The share of traces to send, from 0 to 1.
        pub sampling_fraction: f64,
        /// Whether to connect without TLS.
        pub insecure: bool,
        /// TLS settings.
        pub tls_config: TlsSettings,
        /// Headers of each request.
        pub headers: BTreeMap<String, String>,
        /// `gzip`, or empty for none.
        pub compression: String,
        /// The timeout of a request.
        pub timeout: Duration,
    }
}

/// A protocol for traces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientType {
    /// Not set; replaced by gRPC when a configuration is loaded.
    #[default]
    Unset,
    /// gRPC.
    Grpc,
    /// HTTP.
    Http,
}

impl Text for ClientType {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        match text {
            "grpc" => Ok(Self::Grpc),
            "http" => Ok(Self::Http),
            _ => Err(InvalidText::TracingClient(text.to_owned())),
        }
    }

    fn print(&self) -> String {
        match self {
            Self::Unset => "",
            Self::Grpc => "grpc",
            Self::Http => "http",
        }
        .to_owned()
    }

    fn empty() -> Self {
        Self::Unset
    }
}

as_text!(ClientType);

impl Tracing {
    fn validate(&mut self, at: &mut At<'_>) {
        if at.node().get("client_type").is_none() {
            self.client_type = ClientType::Grpc;
        }
        check_headers(&self.headers, "custom authorization header configuration is not yet supported", at);
        if self.endpoint.is_empty() {
            at.invalid_key("endpoint", "tracing endpoint must be set");
        }
        if !matches!(self.compression.as_str(), "" | "gzip") {
            let message = format!("invalid compression type {} provided, valid options: gzip", self.compression);
            at.invalid_key("compression", message);
        }
    }
}
