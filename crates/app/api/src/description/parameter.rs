//! The parameters of routes.

/// The description of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// Where a request has it.
    pub place: Place,
    /// Whether a request must have it.
    pub is_required: bool,
    /// Whether Ringwood adds it to the route of another program.
    pub is_extension: bool,
    /// Its meaning.
    pub description: &'static str,
}

/// Where a request has a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The path.
    Path,
    /// The query of the URL, or a form.
    Query,
}

/// The type of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A string.
    Text,
    /// One or more strings.
    Texts,
    /// An integer.
    Integer,
    /// A boolean.
    Bool,
    /// Seconds since the epoch, or a time of RFC 3339.
    Time,
    /// Seconds, or a duration such as `5m`.
    Duration,
}

impl Parameter {
    pub(crate) const ID: Self = Self::in_path("id", "Its id.");
    pub(crate) const QUERY: Self = Self::text("query", "A PromQL expression.").required();
    pub(crate) const START: Self = Self::time("start", "The beginning of the range, inclusive.");
    pub(crate) const END: Self = Self::time("end", "The end of the range, inclusive.");
    pub(crate) const MATCH: Self =
        Self::texts("match[]", "Series selectors. The results of several selectors are merged.");
    pub(crate) const LIMIT: Self = Self::integer("limit", "The maximum number of results; 0 means no limit.");
    pub(crate) const SCOPE: Self = Self::text("scope", "process: only targets scraped by this process.").extension();

    const fn new(name: &'static str, kind: Kind, description: &'static str) -> Self {
        Self { name, kind, place: Place::Query, is_required: false, is_extension: false, description }
    }

    pub(crate) const fn text(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Text, description)
    }

    pub(crate) const fn texts(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Texts, description)
    }

    pub(crate) const fn integer(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Integer, description)
    }

    pub(crate) const fn boolean(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Bool, description)
    }

    pub(crate) const fn time(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Time, description)
    }

    pub(crate) const fn duration(name: &'static str, description: &'static str) -> Self {
        Self::new(name, Kind::Duration, description)
    }

    pub(crate) const fn in_path(name: &'static str, description: &'static str) -> Self {
        Self { place: Place::Path, ..Self::text(name, description).required() }
    }

    pub(crate) const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    /// The program that the route comes from does not have this parameter.
    pub(crate) const fn extension(self) -> Self {
        Self { is_extension: true, ..self }
    }
}
