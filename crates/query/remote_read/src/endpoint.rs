//! One entry of `remote_read`.

use config::remote_read::RemoteRead;
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use http_client::{HttpClient, HttpError, Method, Request, parse_headers, parse_url};
use model::{Labels, MatchOp, Matcher, TimeRange, Timestamp};
use prost::Message;
use series::{Budget, QueryError, Select, SeriesStream, Source};

use crate::error::{ReadError, SettingError};
use crate::request::request_for;
use crate::response::Found;
use crate::storage::Reader;

/// How much of a response is shown in an error.
const SHOWN_BYTES: usize = 1024;

pub(crate) struct Endpoint {
    settings: RemoteRead,
    /// Its name, or else its URL without a password.
    name: String,
    /// The labels that its series must have.
    external_labels: Labels,
    pub(crate) client: HttpClient,
    /// A request without a body.
    request: Request,
    reader: Reader,
}

impl Endpoint {
    pub(crate) fn new(settings: &RemoteRead, external_labels: &Labels, reader: Reader) -> Result<Self, SettingError> {
        let url = settings.url.as_ref().ok_or(SettingError::NoUrl)?;
        let uri = parse_url(url.as_str())?;
        let mut headers = parse_headers(&settings.headers)?;
        for (name, value) in [
            ("accept-encoding", "snappy"),
            ("content-encoding", "snappy"),
            ("content-type", "application/x-protobuf"),
            ("user-agent", concat!("Ringwood/", env!("CARGO_PKG_VERSION"))),
            ("x-prometheus-remote-read-version", "0.1.0"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
        Ok(Self {
            name: if settings.name.is_empty() { url.redacted() } else { settings.name.clone() },
            external_labels: if settings.filter_external_labels { external_labels.clone() } else { Labels::empty() },
            client: HttpClient::new(settings.http.client(), reader.clock.clone())?,
            request: Request { method: Method::POST, headers, ..Request::get(uri, settings.remote_timeout) },
            settings: settings.clone(),
            reader,
        })
    }

    /// The part of a request that is for this endpoint, if any.
    pub(crate) fn part_of(&self, select: &Select, local_from: Timestamp) -> Option<Select> {
        let has = |name: &str, value: &str| {
            select.matchers.iter().any(|own| (own.op(), own.name(), own.value()) == (MatchOp::Equal, name, value))
        };
        let range = match self.settings.read_recent {
            true => select.range,
            false => select.range.intersection(TimeRange::new(Timestamp(i64::MIN), local_from)),
        };
        let is_wanted = self.settings.required_matchers.iter().all(|(name, value)| has(&name.0, value));
        (is_wanted && !range.is_empty()).then(|| Select { range, ..select.clone() })
    }

    /// Its series; `None` if it fails, with a warning in the trace of the query.
    pub(crate) async fn select(&self, select: Select, budget: &Budget) -> Result<Option<SeriesStream>, QueryError> {
        let clock = &self.reader.clock;
        let started = clock.now();
        let read = clock.timeout(self.settings.remote_timeout, self.read(select, budget)).await;
        let read = read.unwrap_or_else(|| Err(HttpError::Timeout.into()));
        let count = read.as_ref().map_or(0, Found::len);
        budget.trace().add_read(&Source::Remote(self.name.clone()), clock.now() - started, count);
        self.reader.count(&self.name, if read.is_ok() { "success" } else { "error" });
        match read {
            Ok(found) => Ok(Some(found.into_stream())),
            Err(ReadError::Query(error)) => Err(error),
            Err(why) => {
                budget.trace().warn(stdx::without_url_secrets(&format!("remote_read: {}: {why}", self.name)));
                Ok(None)
            }
        }
    }

    async fn read(&self, mut select: Select, budget: &Budget) -> Result<Found, ReadError> {
        let added = self.external_labels.without(&select.matchers.iter().map(Matcher::name).collect::<Vec<_>>());
        let external = added.iter().map(|(name, value)| Matcher::equal(name, value));
        select.matchers = select.matchers.iter().cloned().chain(external).collect();
        let body = snap::raw::Encoder::new().compress_vec(&request_for(&select).encode_to_vec());
        let body = body.expect("a selector has far less than 4 GiB").into();
        let (head, mut frames) = self.client.open(Request { body, ..self.request.clone() }).await?.into_parts();
        let mut found = Found::new(select, added, budget.charge(0, String::new).map_err(ReadError::Query)?);
        let mut body = Vec::new();
        while (head.status.is_success() || body.len() < SHOWN_BYTES)
            && let Some(frame) = frames.frame().await
        {
            let bytes = frame?.into_data().unwrap_or_default();
            found.charge(bytes.len())?;
            body.extend_from_slice(&bytes);
        }
        if !head.status.is_success() {
            let text = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES)]);
            return Err(ReadError::Status { status: head.status, body: text.trim_end().to_owned() });
        }
        let max_frame_bytes = self.settings.chunked_read_limit;
        let decode = move || {
            let content_type = head.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
            match content_type.split(';').next().unwrap_or_default().trim() {
                "application/x-protobuf" => found.read_samples(&body)?,
                "application/x-streamed-protobuf" => found.read_frames(body.into(), max_frame_bytes)?,
                _ => return Err(ReadError::ContentType(content_type.to_owned())),
            }
            Ok(found)
        };
        self.reader.cpu.run(decode).await
    }
}
