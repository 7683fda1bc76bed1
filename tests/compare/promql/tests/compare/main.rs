//! Comparisons of the engine with recorded and generated results.

mod cases;
mod short;
mod slices;
