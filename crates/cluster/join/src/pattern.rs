//! The rings that a join token is for.

use std::str::FromStr;

use model::RingName;

use crate::JoinError;

/// The name of a ring, in which `*` stands for any characters.
#[derive(Clone, Debug)]
pub struct RingPattern(String);

impl RingPattern {
    /// The pattern as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The ring, if the pattern has no `*`.
    pub fn only_ring(&self) -> Option<RingName> {
        RingName::new(&self.0)
    }

    pub(crate) fn matches(&self, ring: &RingName) -> bool {
        let parts: Vec<&str> = self.0.split('*').collect();
        let [first, middle @ .., last] = &parts[..] else { return self.0 == ring.as_str() };
        let inner = ring.as_str().strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
        inner.and_then(|inner| middle.iter().try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))).is_some()
    }
}

impl FromStr for RingPattern {
    type Err = JoinError;

    fn from_str(text: &str) -> Result<Self, JoinError> {
        edge_ring(&text.replace('*', "a")).map_err(|_| JoinError::InvalidRing(text.to_owned()))?;
        Ok(Self(text.to_owned()))
    }
}

/// Reads the name of an edge cluster's ring. The rings of rulers and other workers, which have further rights, begin with `_`.
pub(crate) fn edge_ring(name: &str) -> Result<RingName, JoinError> {
    let ring = RingName::new(name).filter(|ring| ring.is_named() && !name.starts_with('_'));
    ring.ok_or_else(|| JoinError::InvalidRing(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        for (pattern, matching, others) in [
            ("eu", "eu", "eu-1 neu"),
            ("eu-*", "eu- eu-west-1", "eu neu-1"),
            ("a*a", "aa aba", "a ab"),
            ("*-prod-*.x", "eu-prod-1.x", "eu-prod.x eu-prod-1-x"),
        ] {
            let matches = |name| pattern.parse::<RingPattern>().unwrap().matches(&edge_ring(name).unwrap());
            assert!(matching.split(' ').all(matches) && !others.split(' ').any(matches), "{pattern}");
        }
        for invalid in ["", "_rulers", "_*", "a&tenant=b", "eu-[12]"] {
            assert!(invalid.parse::<RingPattern>().is_err(), "{invalid}");
        }
    }
}
