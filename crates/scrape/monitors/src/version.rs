//! Versions of Prometheus, on which the settings that it understands depend.

use crate::invalid::Invalid;

/// A version. One with a pre-release, such as `3.0.0-rc.1`, is older than the same without.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    numbers: [u64; 3],
    pre_release: Option<String>,
}

/// The version that prometheus-operator 0.93 deploys if none is given.
const DEFAULT: [u64; 3] = [3, 13, 1];

impl Default for Version {
    fn default() -> Self {
        Self { numbers: DEFAULT, pre_release: None }
    }
}

impl Version {
    /// Reads a version such as `v2.45.0`, of which the last numbers may be missing. An empty text is the default version.
    pub(crate) fn parse(text: &str) -> Result<Self, Invalid> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(Self::default());
        }
        let invalid = || Invalid::new(format!("{text:?} is no version"));
        let bare = text.strip_prefix('v').unwrap_or(text);
        let (bare, _build) = bare.split_once('+').unwrap_or((bare, ""));
        let (release, pre_release) = match bare.split_once('-') {
            Some((release, pre_release)) => (release, Some(pre_release.to_owned())),
            None => (bare, None),
        };
        let mut numbers = [0; 3];
        let parts: Vec<_> = release.split('.').collect();
        if parts.len() > numbers.len() || (parts.len() < numbers.len() && pre_release.is_some()) {
            return Err(invalid());
        }
        for (number, part) in numbers.iter_mut().zip(parts) {
            *number = part.parse().map_err(|_| invalid())?;
        }
        match numbers[0] {
            2 | 3 => Ok(Self { numbers, pre_release }),
            _ => Err(Invalid::new(format!("Prometheus {text} is not supported, only versions 2 and 3 are"))),
        }
    }

    /// Whether this is the given release or a newer version.
    pub(crate) fn is_since(&self, release: [u64; 3]) -> bool {
        self.numbers > release || (self.numbers == release && self.pre_release.is_none())
    }

    /// Whether this is the first release candidate of a release, or a newer version.
    pub(crate) fn is_since_candidate_of(&self, release: [u64; 3]) -> bool {
        let is_candidate = self.pre_release.as_deref().is_some_and(|name| name >= "rc.0");
        self.is_since(release) || (self.numbers == release && is_candidate)
    }

    /// The first number.
    pub(crate) fn major(&self) -> u64 {
        self.numbers[0]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_read_and_compared() {
        let version = |text| Version::parse(text).unwrap();
        assert_eq!(version(" "), version("3.13.1"));
        assert!(version("v2.45").is_since([2, 45, 0]) && !version("2.44.9").is_since([2, 45, 0]));
        let candidate = version("v3.0.0-rc.1");
        assert!(candidate.is_since([2, 55, 0]) && !candidate.is_since([3, 0, 0]));
        assert!(candidate.is_since_candidate_of([3, 0, 0]));
        assert!(!version("3.0.0-beta.1").is_since_candidate_of([3, 0, 0]));
        for wrong in ["v", "2.x", "2.1.2.3", "2.1-rc.0"] {
            assert_eq!(Version::parse(wrong).unwrap_err().reason, format!("{wrong:?} is no version"));
        }
        assert!(Version::parse("1.8.2").unwrap_err().reason.contains("only versions 2 and 3"));
    }
}
