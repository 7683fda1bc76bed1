//! What the routes declare about themselves. The OpenAPI document and `docs/reference/http-api.md` are generated from it.

pub use crate::description::*;
pub use crate::routes::subjects;
