//! Tests of the head through its public interface.

mod arrival;
mod backlog;
mod deltas;
mod golden;
mod model;
mod moves;
mod pushed;
mod references;
mod scrapes;
mod sharing;
