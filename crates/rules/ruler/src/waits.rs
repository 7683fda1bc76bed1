//! Why an evaluation may have to wait: for an [`outage`] of storage, for the [`backlog`] of senders after it, for the [`receivers`],
//! for the import of history ([`import_wait`]), or for its turn ([`permits`]).

pub(crate) mod backlog;
pub(crate) mod import_wait;
pub(crate) mod outage;
pub(crate) mod permits;
pub(crate) mod receivers;
