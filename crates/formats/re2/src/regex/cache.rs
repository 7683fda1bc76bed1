//! Recently compiled expressions. Rules and dashboards repeat theirs, and compiling one can cost more than the rest of a query.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::{Compiled, Plan, Regex};
use crate::error::Error;

/// The size at which a generation ends. Expressions that were not used during it are then dropped.
const GENERATION_BYTES: usize = 4 << 20;
/// Larger expressions are not kept.
const MAX_ENTRY_BYTES: usize = 128 << 10;

/// Compiled expressions by their patterns.
pub(super) struct Cache(Mutex<Generations>);

struct Generations {
    current: BTreeMap<Box<str>, Regex>,
    current_bytes: usize,
    previous: BTreeMap<Box<str>, Regex>,
}

impl Cache {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(Generations { current: BTreeMap::new(), current_bytes: 0, previous: BTreeMap::new() }))
    }

    pub(super) fn get(&self, pattern: &str, compile: impl FnOnce() -> Result<Regex, Error>) -> Result<Regex, Error> {
        let found = self.0.lock().find(pattern);
        let regex = match found {
            Some(regex) => regex,
            None => compile().inspect(|regex| self.0.lock().insert(regex))?,
        };
        // The scratch memory of an engine grows as it searches. A clone has its own, so that of the cached engine stays empty.
        Ok(match regex.0.plan {
            Plan::Shape { engine: None, .. } => regex,
            _ => Regex(Arc::new(Compiled::clone(&regex.0))),
        })
    }
}

impl Generations {
    fn find(&mut self, pattern: &str) -> Option<Regex> {
        let current = self.current.get(pattern).cloned();
        current.or_else(|| self.previous.remove(pattern).inspect(|regex| self.insert(regex)))
    }

    fn insert(&mut self, regex: &Regex) {
        let bytes = size_bytes(regex);
        if bytes > MAX_ENTRY_BYTES {
            return;
        }
        if self.current_bytes + bytes > GENERATION_BYTES {
            self.previous = std::mem::take(&mut self.current);
            self.current_bytes = 0;
        }
        self.current_bytes += bytes;
        self.current.insert(regex.as_str().into(), regex.clone());
    }
}

fn size_bytes(regex: &Regex) -> usize {
    /// About what an entry takes beside its expression and its key.
    const OVERHEAD: usize = 1024;
    OVERHEAD + regex.as_str().len() + regex.size_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_are_kept_while_they_are_used() {
        let cache = Cache::new();
        let is_compiled = |pattern: &str| {
            let mut is_compiled = false;
            let regex = cache.get(pattern, || Regex::anchored(pattern).inspect(|_| is_compiled = true)).unwrap();
            assert_eq!(regex.as_str(), pattern);
            is_compiled
        };
        assert!(is_compiled("used[0-9]+") && is_compiled("unused"));
        assert!((0..12_000).all(|number| is_compiled(&format!("x{number}")) && !is_compiled("used[0-9]+")));
        assert!(is_compiled("unused"));
    }
}
