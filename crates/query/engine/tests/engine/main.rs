//! Tests of the results of the engine.

mod hours;
mod push_down;
mod scripts;
mod windows;
