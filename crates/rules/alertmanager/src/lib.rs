//! What Ringwood adds to Alertmanager through its API: silences that are renewed or repeated, and a report of what became of an
//! alert. The crate `notifier` sends the alerts.
//!
//! Any number of rulers may repeat the same operation.

mod client;
mod delivery;
mod prolong;
mod renew;
mod route;
mod schedule;
mod schedules;
mod statuses;

pub use client::ApiError;
pub use delivery::deliveries;
pub use prolong::prolong_alerts;
pub use renew::renew_silences;
pub use schedule::{InvalidSchedule, Schedule};
pub use schedules::{ScheduleError, Schedules};
pub use statuses::statuses;
