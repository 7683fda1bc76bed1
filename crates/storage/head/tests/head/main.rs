//! Tests of the head through its public interface.

mod backlog;
mod deltas;
mod golden;
mod model;
mod moves;
mod pushed;
mod scrapes;
