//! The configuration of an Alertmanager from AlertmanagerConfig objects.
//!
//! [`follow`] runs beside one Alertmanager. It translates each object to a [`Part`], and a [`Loader`] adds the parts to a [`Base`].
//! Only the structure of an object is checked here. Alertmanager judges its values, because what is valid depends on its version.
//!
//! If Alertmanager refuses an object, only that object is skipped.

mod base;
mod convert;
mod follow;
mod invalid;
mod loader;
mod part;
mod references;
mod schema;
mod settings;

pub use base::{Base, BaseError};
pub use follow::follow;
pub use invalid::{Invalid, Mistake};
pub use loader::{LoadError, Loader, Parts, Refusals};
pub use part::Part;
pub use references::{References, Source, SourceKind};
pub use settings::{Root, Settings};
