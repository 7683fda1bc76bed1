//! What a request asks for.

use std::str::FromStr;

use http::Uri;
use percent_encoding::percent_decode_str;

use crate::status::Status;

/// A metrics API of Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Api {
    /// Metrics that describe objects.
    Custom,
    /// Metrics that describe no object.
    External,
    /// CPU and memory of nodes and pods.
    Resource,
}

impl Api {
    pub(crate) const ALL: [Self; 3] = [Self::Custom, Self::External, Self::Resource];

    /// Its name in flags.
    pub fn name(self) -> &'static str {
        match self {
            Self::Custom => "custom",
            Self::External => "external",
            Self::Resource => "resource",
        }
    }

    /// Its API group.
    pub fn group(self) -> &'static str {
        match self {
            Self::Custom => "custom.metrics.k8s.io",
            Self::External => "external.metrics.k8s.io",
            Self::Resource => "metrics.k8s.io",
        }
    }

    /// Its versions, the preferred one first.
    pub fn versions(self) -> &'static [&'static str] {
        match self {
            Self::Custom => &["v1beta2", "v1beta1"],
            Self::External | Self::Resource => &["v1beta1"],
        }
    }
}

/// A text is not the name of an [`Api`].
#[derive(Debug, thiserror::Error)]
#[error("the APIs are custom, external and resource")]
pub struct UnknownApi;

impl FromStr for Api {
    type Err = UnknownApi;

    fn from_str(name: &str) -> Result<Self, UnknownApi> {
        Self::ALL.into_iter().find(|api| api.name() == name).ok_or(UnknownApi)
    }
}

/// What a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The list of all APIs.
    Groups,
    /// The versions of an API.
    Group(Api),
    /// The resources of a version.
    Version(Api, &'static str),
    /// Values.
    Values(ValuesRequest),
}

/// A request for values, in the parts by which the API server authorizes it. A missing part is empty.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ValuesRequest {
    pub(crate) api: Api,
    pub(crate) version: &'static str,
    pub(crate) namespace: String,
    pub(crate) resource: String,
    pub(crate) name: String,
    pub(crate) subresource: String,
    parameters: Vec<(String, String)>,
}

impl ValuesRequest {
    /// A parameter of the URL; empty if it is missing.
    pub(crate) fn parameter(&self, name: &str) -> &str {
        self.parameters.iter().find(|(own, _)| own == name).map_or("", |(_, value)| value)
    }

    pub(crate) fn api_version(&self) -> String {
        format!("{}/{}", self.api.group(), self.version)
    }
}

impl Target {
    /// Reads a URL for one of these APIs.
    pub(crate) fn parse(uri: &Uri, apis: &[Api]) -> Result<Self, Status> {
        let unknown = || Status::not_found(format!("there is nothing at {}", uri.path()));
        let decode = |part| {
            let part = percent_decode_str(part).decode_utf8().ok()?;
            (!matches!(&*part, "" | "." | "..") && !part.contains('/')).then_some(part)
        };
        let parts: Vec<_> =
            uri.path().trim_matches('/').split('/').map(decode).collect::<Option<_>>().ok_or_else(unknown)?;
        let parts: Vec<&str> = parts.iter().map(|part| &**part).collect();
        let (group, rest) = match parts[..] {
            ["apis"] => return Ok(Self::Groups),
            ["apis", group, ref rest @ ..] => (group, rest),
            _ => return Err(unknown()),
        };
        let api = *apis.iter().find(|api| api.group() == group).ok_or_else(unknown)?;
        let [version, rest @ ..] = rest else { return Ok(Self::Group(api)) };
        let version = *api.versions().iter().find(|known| *known == version).ok_or_else(unknown)?;
        let (namespace, rest) = match rest {
            [] => return Ok(Self::Version(api, version)),
            ["namespaces", namespace, rest @ ..] => (*namespace, rest),
            _ => ("", rest),
        };
        if !(1..=3).contains(&rest.len()) {
            return Err(unknown());
        }
        let part = |at: usize| rest.get(at).copied().unwrap_or_default().to_owned();
        Ok(Self::Values(ValuesRequest {
            api,
            version,
            namespace: namespace.to_owned(),
            resource: part(0),
            name: part(1),
            subresource: part(2),
            parameters: url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect(),
        }))
    }
}
