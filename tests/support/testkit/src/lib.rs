//! Test helpers shared by several crates.

mod cases;
mod generated;
mod page;
mod shared;
mod skip;
mod workspace;

pub use cases::check_cases;
pub use generated::check_generated;
pub use page::Page;
pub use shared::{read_shared, shared_files};
pub use skip::skip;
pub use workspace::{tool, workspace_root};
