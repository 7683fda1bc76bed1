//! Removes what is beyond the retention, keeps it for an undo, and deletes what has left the catalog.
//!
//! The leader of meta runs [`Retention`]. It stores in meta what flags and files configure, and decides whether retention is on hold.
//! The [`Planner`] says what is due, to the leader and to previews alike. Whole blocks and runs leave the catalog here, and
//! compaction removes parts of them. Their files are deleted when the undo has ended and no query reads them any more. In between, a
//! record in the bucket names them, so that the next leader goes on. It also begins and completes the deletions of series, which
//! compaction applies. `docs/operate/deleting.md` describes all this.
//!
//! Nothing that the retention keeps is deleted before the bucket alone has all samples without it, and nothing is
//! removed during a hold.

mod configure;
mod default_limit;
mod deletions;
mod discard;
mod metrics;
mod pause;
mod plan;
mod records;
mod replaced;
mod retention;
mod sweep;
mod time;

pub use cluster_state::Limits;
pub use default_limit::{DEFAULT_LIMIT_ADVICE, default_limit, wanted_retention};
pub use deletions::{Progress, Stage, progress};
pub use discard::Discarder;
pub use pause::while_paused;
pub use plan::{Loss, LossKind, Planner, TenantPlan};
pub use records::{confirm, is_held, removed_blocks, withdraw_confirmation};
pub use replaced::{replaced_blocks, replaced_keys};
pub use retention::{Retention, RetentionError, Settings};
pub use time::{believed_ms, confirm_time};
