//! Decides which series of a tenant are dropped, relabelled or summed before they are stored.
//!
//! An operator runs `ringwood ctl drop add '{__name__="logins_total"}'`, which adds an [`Entry`] to the settings of a tenant. Each
//! scraper and receiver compiles these settings into a [`SeriesFilter`], and asks the filter about each series.
//! `docs/adr/0028-dropping-from-the-centre.md` has the design.

mod dropped_pushes;
mod entry;
mod filter;
mod index;
mod merging;
mod operation;
mod safety;

pub use dropped_pushes::{DroppedPushes, SeriesSample, estimate_series};
pub use entry::{Entry, EntryId, INSTANCE, UNREMOVABLE_LABELS, matches_everything};
pub use filter::{Context, Relabelling, SENT_PAIR_LABEL, SeriesFilter, Verdict};
pub use merging::common_value;
pub use operation::{Doubt, Operation, SUMMED_VALUE, UnknownOperation};
pub use safety::{Hazard, Summing, find_hazard};
