//! What the routes declare about themselves.

mod parameter;

use http::Method;

pub use access::Right;
pub use parameter::{Kind, Parameter, Place};

/// The path below which the API is.
pub(crate) const API: &str = "/api/v1";

/// The routes of one subject, such as queries.
#[derive(Clone, Debug)]
pub struct Subject {
    /// Its heading in the reference.
    pub title: &'static str,
    /// Its routes, including those that a flag has to enable.
    pub endpoints: Vec<Endpoint>,
}

/// The description of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The path without the route prefix. Its parameters are in braces.
    pub path: String,
    /// The methods that have a handler.
    pub methods: Vec<Method>,
    /// Its purpose.
    pub summary: &'static str,
    /// Further facts for the reference.
    pub notes: Vec<&'static str>,
    /// Its parameters.
    pub parameters: Vec<Parameter>,
    /// The body of a successful response. The OpenAPI document needs it for each of its routes.
    pub returns: Option<Returns>,
    /// Whose data it shows or changes.
    pub scope: RouteScope,
    /// Who may use it under access control.
    pub admits: Admits,
    /// Whether its handlers apply the matchers of a user. Otherwise users with matchers are refused, unless it is public.
    pub applies_matchers: bool,
    /// The program whose API has this route.
    pub origin: Origin,
    /// The flag that enables it, such as `--enable-feature=search-api`.
    pub flag: Option<&'static str>,
    /// Whether it is in the OpenAPI document, answers cross-origin requests, and also exists below `/prometheus`.
    pub is_in_api: bool,
    /// What its methods other than `GET` change; `None` if they only read.
    pub effect: Option<Effect>,
    /// Whether it answers with status 503 while the process starts or stops.
    pub needs_readiness: bool,
}

impl Endpoint {
    /// Whether the route changes something, which web pages of other origins may not.
    pub fn is_changing(&self) -> bool {
        self.effect.is_some()
    }

    /// The path relative to [`API`]; `None` for a route that is no part of the API.
    pub(crate) fn path_in_api(&self) -> Option<&str> {
        self.path.strip_prefix(API).filter(|_| self.is_in_api)
    }
}

/// What a route changes. That decides what keeps a client without credentials from making the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The operation of the process or of its Alertmanagers. The router refuses requests that are not local.
    Control(Control),
    /// Samples, snapshots or stored rules. The route is off for all clients without its [`Endpoint::flag`].
    Data,
    /// The short links. Every client may add one, up to a limit on their total size.
    ShortLinks,
    /// The cookies of the client itself.
    Session,
}

/// A change that only local requests may make, unless the process has the flag of the change or an access file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// Creating and ending silences and their schedules.
    Silences,
    /// Reloading the configuration.
    Reloads,
    /// Changing the log level.
    LogLevels,
    /// Ending a query by its id. A client ends its own query by closing the request, which needs no flag.
    EndingQueries,
}

impl Control {
    /// All controls.
    pub const ALL: [Self; 4] = [Self::Silences, Self::Reloads, Self::LogLevels, Self::EndingQueries];

    /// The flag that allows the change to all clients.
    pub fn flag(self) -> &'static str {
        match self {
            Self::Silences => "--web.enable-silences",
            Self::Reloads => "--web.enable-lifecycle",
            Self::LogLevels => "--web.enable-log-levels",
            Self::EndingQueries => "--web.enable-ending-queries",
        }
    }
}

/// Whose data a route shows or changes. A request without the header `X-Scope-OrgID` is that of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteScope {
    /// Those of the tenants in the header, and of no others.
    Tenant,
    /// Those of the cluster, which may be about any tenant. A request with the header is refused.
    Cluster,
    /// No data: the answer is the same for all callers, such as a web page.
    Public,
}

/// Who may use a route under access control.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admits {
    /// Also requests without credentials.
    Anyone,
    /// All users.
    Users,
    /// Users with a right.
    Holders {
        /// The right for the method `GET`.
        to_get: Right,
        /// The right for other methods.
        otherwise: Right,
    },
}

impl Admits {
    pub(crate) fn holders(right: Right) -> Self {
        Self::Holders { to_get: right, otherwise: right }
    }

    /// The right that a request needs.
    pub fn right_for(self, method: &Method) -> Option<Right> {
        match self {
            Self::Anyone | Self::Users => None,
            Self::Holders { to_get, otherwise } => Some(if method == Method::GET { to_get } else { otherwise }),
        }
    }
}

/// The program whose API has a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Only Ringwood.
    Ringwood,
    /// Prometheus.
    Prometheus,
    /// Prometheus' Pushgateway.
    Pushgateway,
    /// InfluxDB.
    InfluxDb,
    /// Mimir.
    Mimir,
}

/// The body of a successful response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returns {
    /// The usual JSON, with this description of its data.
    Json(&'static str),
    /// No content, with this meaning.
    Nothing(&'static str),
    /// Another content type.
    Other {
        /// The media type.
        media_type: &'static str,
        /// What the body has.
        description: &'static str,
    },
}
