//! The time at which a test starts.

use go_compat::{parse_rfc3339, quote};
use yaml::{Text, as_text};

/// A time in ms since the Unix epoch, written as seconds or as in RFC 3339.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StartTime(pub i64);

/// A text that is not a [`StartTime`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot parse {} to a valid timestamp", quote(.0))]
pub struct InvalidStartTime(String);

impl Text for StartTime {
    type Error = InvalidStartTime;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let seconds = text.parse().ok().filter(|seconds: &f64| seconds.is_finite());
        let ms = seconds.map(|seconds| (seconds * 1000.0).round() as i64).or_else(|| parse_rfc3339(text));
        ms.map(Self).ok_or_else(|| InvalidStartTime(text.to_owned()))
    }

    fn print(&self) -> String {
        (self.0 as f64 / 1000.0).to_string()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(StartTime);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_seconds_or_rfc_3339() {
        for (text, expected) in [
            ("0", 0),
            ("1435781451.781", 1_435_781_451_781),
            ("1970-01-01T00:00:00Z", 0),
            ("2015-06-03T13:21:58.555Z", 1_433_337_718_555),
            ("2015-06-03T14:21:58.555999+01:00", 1_433_337_718_555),
            ("2024-02-29T00:00:00-00:30", 1_709_166_600_000),
            ("1969-12-31T23:59:59Z", -1000),
            ("2000-03-01T00:00:00Z", 951_868_800_000),
        ] {
            assert_eq!(StartTime::parse(text), Ok(StartTime(expected)), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in [
            "",
            "NaN",
            "30s",
            "2015-02-29T00:00:00Z",
            "2015-13-01T00:00:00Z",
            "2015-06-03T13:21:58",
            "2015-06-03 13:21:58Z",
        ] {
            assert!(StartTime::parse(text).is_err(), "{text}");
        }
    }
}
