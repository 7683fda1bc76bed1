//! The interface between the API and its process: a trait for each subject, in one file with its types.

mod drops;
mod error;
mod lifecycle;
mod query;
mod rules;
mod scope;
mod sites;
mod status;
mod targets;
mod write;

pub use drops::*;
pub use error::BackendError;
pub use lifecycle::*;
pub use query::*;
pub use receiver::WriteError;
pub use rules::*;
pub use scope::Scope;
pub use sites::*;
pub use status::*;
pub use targets::*;
pub use write::*;

/// The data that a process provides to the API. Some of it may come from other processes.
///
/// A type has this trait if it has those of all subjects. Their methods with a default are optional: by default, the API responds
/// like an empty Prometheus. Where a tenant is optional, `None` stands for an operator, who sees what the process has of all tenants.
pub trait Backend:
    QueryBackend
    + WriteBackend
    + TargetsBackend
    + RulesBackend
    + SitesBackend
    + StatusBackend
    + LifecycleBackend
    + Send
    + Sync
    + 'static
{
}

impl<T> Backend for T where
    T: QueryBackend
        + WriteBackend
        + TargetsBackend
        + RulesBackend
        + SitesBackend
        + StatusBackend
        + LifecycleBackend
        + Send
        + Sync
        + 'static
{
}
