//! Why an import fails.

use std::error::Error;
use std::io;

use http::StatusCode;
use http_client::{HttpError, class_of_status};
use model::TenantId;
use stdx::{Classified, ErrorClass};

use crate::text::LineError;

pub(crate) type BoxError = Box<dyn Error + Send + Sync>;

/// Why an import has ended early. The days that it has reported stay imported.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct ImportError(Cause);

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Source(SourceError),
    #[error("{action}: {}", stdx::error_chain(source.as_ref()))]
    Destination { action: String, class: ErrorClass, source: BoxError },
    #[error("use the scratch folder: {0}")]
    ScratchFolder(#[source] io::Error),
}

/// Why the source with this `name` is invalid, or can't be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SourceError {
    #[error("{name}: {source}")]
    Io { name: String, source: io::Error },
    #[error(transparent)]
    Tsdb(#[from] tsdb::Error),
    #[error(
        "{name}: its blocks have changed in each of {attempts} attempts to open them. Try again, or import a snapshot"
    )]
    Changing { name: String, attempts: usize },
    #[error("{name} has neither blocks nor a WAL. To import files, name each of them")]
    NoBlocks { name: String },
    #[error("{name} has blocks of Prometheus in a subfolder. Import {name}/{folder}")]
    Subfolder { name: String, folder: String },
    #[error("{name}: {source}")]
    Tenants { name: String, source: TenantsError },
    #[error("{name} is empty")]
    Empty { name: String },
    #[error(
        "{name} is neither OpenMetrics nor JSON lines of VictoriaMetrics' /api/v1/export, plain or in gzip. Unpack an archive, and name a block by its folder"
    )]
    UnknownFormat { name: String },
    #[error("{name}, line {number}: {source}")]
    Line { name: String, number: u64, source: LineError },
    #[error("the URL of the source is invalid: {0}")]
    Url(#[source] url::ParseError),
    #[error("{name}: {source}")]
    Uri { name: String, source: http::uri::InvalidUri },
    #[error("{name}: remote read can't tell when the samples begin, so --start is needed")]
    NoStart { name: String },
    /// The server has sent no response.
    #[error("{name}: {source}")]
    Unreachable { name: String, source: Box<HttpError> },
    #[error("{name} returned {status}: {first_line}")]
    Status { name: String, status: StatusCode, first_line: String },
    #[error("{name} is no endpoint of remote read: its response has the type {content_type:?}")]
    NotRemoteRead { name: String, content_type: String },
    #[error("the response of {name}: {source}")]
    Response { name: String, source: BoxError },
    /// The runtime shuts down.
    #[error(transparent)]
    Stopped(io::Error),
}

/// Why the tenants of a bucket can't be chosen.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TenantsError {
    #[error("it has no blocks of the tenant {0}")]
    Missing(String),
    #[error("the blocks in the subfolders {} are not read. Name such a folder as the source", .0.join(", "))]
    Unread(Vec<String>),
    #[error("it has the tenants {}, whose samples would be mixed in the tenant {into}. Choose one by --source.tenant, or leave out --tenant to keep their names", tenants.join(", "))]
    Mixed { tenants: Vec<String>, into: TenantId },
}

impl ImportError {
    pub(crate) fn scratch_folder(error: io::Error) -> Self {
        Self(Cause::ScratchFolder(error))
    }
}

/// Adds the action to an error of the scratch folder, the bucket or the cluster.
pub(crate) fn failed<E: Classified + Send + Sync + 'static>(action: &str) -> impl FnOnce(E) -> ImportError {
    move |error| {
        ImportError(Cause::Destination { action: action.to_owned(), class: error.class(), source: error.into() })
    }
}

impl From<SourceError> for ImportError {
    fn from(error: SourceError) -> Self {
        Self(Cause::Source(error))
    }
}

impl Classified for ImportError {
    fn class(&self) -> ErrorClass {
        match &self.0 {
            Cause::Source(error) => error.class(),
            Cause::Destination { class, .. } => *class,
            Cause::ScratchFolder(_) => ErrorClass::Setup,
        }
    }
}

impl Classified for SourceError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Io { source, .. }
            | Self::Tsdb(tsdb::Error::Io { cause: source, .. })
            | Self::Line { source: LineError::Io(source), .. } => class_of(source),
            Self::Tsdb(_) => ErrorClass::Corrupt,
            Self::Changing { .. } | Self::Stopped(_) => ErrorClass::Unavailable,
            Self::Unreachable { source, .. } => source.class(),
            Self::Status { status, .. } => class_of_status(*status),
            Self::Response { source, .. } => source.downcast_ref().map_or(ErrorClass::Protocol, class_of),
            _ => ErrorClass::Input,
        }
    }
}

/// Blocking readers pass on the errors of buckets and responses inside an [`io::Error`].
fn class_of(error: &io::Error) -> ErrorClass {
    if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<bucket::BucketError>()) {
        return error.class();
    }
    match error.kind() {
        io::ErrorKind::Other => ErrorClass::Unavailable,
        io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput | io::ErrorKind::UnexpectedEof => ErrorClass::Corrupt,
        _ => ErrorClass::Setup,
    }
}
