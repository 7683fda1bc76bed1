//! The commands of `docs/start`, read from the pages. `docs/internals/testing.md` lists what is substituted, and what is not run.

mod binaries;
mod first_steps;
mod several_machines;
mod shell;
