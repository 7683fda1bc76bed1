//! Sends spans to an OTLP receiver. The exporter of the SDK does not take Prometheus' `tls_config`.

use std::io::Read;
use std::time::Duration;

use config::tracing::{ClientType, Tracing};
use flate2::Compression;
use flate2::read::GzEncoder;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, TE};
use http::{HeaderName, HeaderValue, Method, StatusCode};
use http_body_util::{BodyExt, Limited};
use http_client::{HttpClient, HttpClientConfig, HttpError, Request, parse_headers};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message;
use stdx::Clock;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
const REPLY_BYTES: usize = 1 << 20;

/// Why spans can't be sent.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The setting is invalid.
    #[error("tracing.endpoint: {0:?} is not of the form host:port")]
    Endpoint(String),
    /// The client can't be made, or got no response.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The response is incomplete.
    #[error("read the response of the receiver")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The response has not ended in time.
    #[error("the receiver has not answered within {0:?}")]
    Timeout(Duration),
    /// The receiver refuses them.
    #[error("the receiver has answered with status {0}")]
    Status(StatusCode),
    /// The same by gRPC.
    #[error("the receiver has answered with gRPC status {code:?}: {message}")]
    Grpc {
        /// `grpc-status`.
        code: String,
        /// `grpc-message`.
        message: String,
    },
}

/// The client for the receiver of `tracing`.
#[derive(Clone)]
pub struct Exporter {
    pub(crate) sampling_fraction: f64,
    client: HttpClient,
    request: Request,
    is_grpc: bool,
    compresses: bool,
    clock: Clock,
}

impl Exporter {
    /// `None` if the settings have no endpoint.
    ///
    /// # Errors
    /// If they are invalid.
    pub fn new(settings: &Tracing, clock: &Clock) -> Result<Option<Self>, ExportError> {
        if settings.endpoint.is_empty() {
            return Ok(None);
        }
        let is_grpc = settings.client_type != ClientType::Http;
        let scheme = if settings.insecure { "http" } else { "https" };
        let path = if is_grpc { "opentelemetry.proto.collector.trace.v1.TraceService/Export" } else { "v1/traces" };
        let host = settings.endpoint.trim_start_matches("dns:///");
        let uri = format!("{scheme}://{host}/{path}").parse().ok().filter(|_| !host.contains('/'));
        let uri = uri.ok_or_else(|| ExportError::Endpoint(settings.endpoint.clone()))?;
        let mut headers = parse_headers(&settings.headers)?;
        let media_type = if is_grpc { "application/grpc" } else { "application/x-protobuf" };
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        headers.insert(TE, HeaderValue::from_static("trailers"));
        let compresses = !settings.compression.is_empty();
        if compresses {
            let name = if is_grpc { HeaderName::from_static("grpc-encoding") } else { CONTENT_ENCODING };
            headers.insert(name, HeaderValue::from_static("gzip"));
        }
        let timeout = if settings.timeout.is_zero() { DEFAULT_TIMEOUT } else { settings.timeout };
        let config = HttpClientConfig { tls: settings.tls_config.client(), ..HttpClientConfig::default() };
        Ok(Some(Self {
            sampling_fraction: settings.sampling_fraction,
            client: HttpClient::new(config, clock.clone())?,
            request: Request { method: Method::POST, headers, ..Request::get(uri, timeout) },
            is_grpc,
            compresses,
            clock: clock.clone(),
        }))
    }

    pub(crate) async fn send(&self, spans: &ExportTraceServiceRequest) -> Result<(), ExportError> {
        let request = Request { body: self.body(spans).into(), ..self.request.clone() };
        let limit = request.timeout;
        let (head, body) = self.client.open(request).await?.into_parts();
        let body = self.clock.timeout(limit, Limited::new(body, REPLY_BYTES).collect()).await;
        let body = body.ok_or(ExportError::Timeout(limit))?.map_err(ExportError::Body)?;
        if !head.status.is_success() {
            return Err(ExportError::Status(head.status));
        }
        let trailers = body.trailers().unwrap_or(&head.headers);
        let text = |name| trailers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default().to_owned();
        match text("grpc-status") {
            code if self.is_grpc && code != "0" => Err(ExportError::Grpc { code, message: text("grpc-message") }),
            _ => Ok(()),
        }
    }

    fn body(&self, spans: &ExportTraceServiceRequest) -> Vec<u8> {
        let mut message = spans.encode_to_vec();
        if self.compresses {
            let plain = std::mem::take(&mut message);
            GzEncoder::new(&*plain, Compression::fast()).read_to_end(&mut message).expect("memory can be read");
        }
        if !self.is_grpc {
            return message;
        }
        [&[u8::from(self.compresses)][..], &(message.len() as u32).to_be_bytes(), &message].concat()
    }
}
