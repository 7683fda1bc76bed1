//! Bounds how often a line is logged between two calls of [`log_repeats`].

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::LazyLock;

use parking_lot::Mutex;
use tracing::callsite::Identifier;
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata};
use tracing_subscriber::Registry;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, Filter};

use super::fields::Fields;

/// The most warnings or errors with the same text and fields.
const MAX_EQUAL: u32 = 3;
/// The most lines of one statement.
const MAX_ALIKE: u32 = 200;

/// The name of the line that counts omitted ones.
pub(super) const OMISSIONS: &str = "omissions";

static STATEMENTS: LazyLock<Mutex<HashMap<Identifier, Statement>>> = LazyLock::new(Mutex::default);

#[derive(Default)]
struct Statement {
    logged: u32,
    /// How often each line was logged, by its hash.
    equal: HashMap<u64, u32>,
    omitted: u64,
    last_omitted: Fields,
}

/// Logs how many lines were omitted, and lets them through again.
pub fn log_repeats() {
    let statements = std::mem::take(&mut *STATEMENTS.lock());
    for Statement { omitted, last_omitted, .. } in statements.into_values().filter(|it| it.omitted > 0) {
        let last = last_omitted.message + &last_omitted.pairs;
        tracing::warn!(name: OMISSIONS, count = omitted, last, "repeated lines were omitted from the log");
    }
}

pub(super) struct Bound;

impl Filter<Registry> for Bound {
    fn enabled(&self, _: &Metadata<'_>, _: &Context<'_, Registry>) -> bool {
        true
    }

    fn callsite_enabled(&self, _: &'static Metadata<'static>) -> Interest {
        // `always` skips `enabled`, and tracing-subscriber asserts that it has run before `event_enabled` drops a line.
        Interest::sometimes()
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::TRACE)
    }

    fn event_enabled(&self, line: &Event<'_>, context: &Context<'_, Registry>) -> bool {
        let about = line.metadata();
        if *about.level() > Level::INFO || about.target() == "audit" {
            return true;
        }
        let fields = Fields::of(line);
        let mut statements = STATEMENTS.lock();
        let statement = statements.entry(about.callsite()).or_default();
        let hash = statement.equal.hasher().hash_one((&fields, context.current_span().id()));
        let is_repeated = *about.level() < Level::INFO && statement.equal.get(&hash) == Some(&MAX_EQUAL);
        if is_repeated || statement.logged == MAX_ALIKE {
            statement.omitted += 1;
            statement.last_omitted = fields;
            return false;
        }
        statement.logged += 1;
        *statement.equal.entry(hash).or_default() += 1;
        true
    }
}
