//! Errors as one line of text.

use std::error::Error;

use crate::without_url_secrets;

/// An error with its sources: `open the log: permission denied`.
///
/// A source that the message already quotes is not repeated. The secrets of URLs are [hidden](without_url_secrets).
pub fn error_chain(error: &dyn Error) -> String {
    let mut text = without_url_secrets(&error.to_string());
    let mut source = error.source();
    while let Some(cause) = source {
        let message = without_url_secrets(&cause.to_string());
        if !text.contains(&message) {
            text.push_str(": ");
            text.push_str(&message);
        }
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[derive(Debug)]
    struct Outer(io::Error);

    impl std::fmt::Display for Outer {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("open the log")
        }
    }

    impl Error for Outer {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(&self.0)
        }
    }

    #[test]
    fn sources_follow_the_error() {
        assert_eq!(error_chain(&Outer(io::Error::other("no space"))), "open the log: no space");
    }

    #[test]
    fn a_quoted_source_is_not_repeated() {
        assert_eq!(error_chain(&Outer(io::Error::other("the log"))), "open the log");
    }
}
