//! Access control.

mod changes;
mod fixture;
mod login;
mod provider;
mod routes;
mod sites;
mod tokens;
