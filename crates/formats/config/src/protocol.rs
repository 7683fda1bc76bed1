//! Checks of scrape protocols and escaping schemes.

use exposition::{EscapingScheme, ScrapeProtocol, UnknownProtocol};
use model::NameScheme;

const ESCAPING_SCHEMES: [EscapingScheme; 4] =
    [EscapingScheme::AllowUtf8, EscapingScheme::Underscores, EscapingScheme::Dots, EscapingScheme::Values];

/// Why a list of protocols is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtocolsError {
    #[error("scrape_protocols cannot be empty")]
    Empty,
    #[error("duplicated protocol in scrape_protocols, got [{}]", .0.join(" "))]
    Duplicate(Vec<String>),
    #[error("scrape_protocols: {0}")]
    Unknown(#[from] UnknownProtocol),
}

/// Checks a list of protocols: it must not be empty, and have no unknown or duplicate ones.
pub(crate) fn check_protocols(names: &[String]) -> Result<(), ProtocolsError> {
    if names.is_empty() {
        return Err(ProtocolsError::Empty);
    }
    for (at, name) in names.iter().enumerate() {
        if names[..at].iter().any(|earlier| earlier.eq_ignore_ascii_case(name)) {
            return Err(ProtocolsError::Duplicate(names.to_vec()));
        }
        check_protocol(name)?;
    }
    Ok(())
}

/// Checks that a protocol is known.
pub(crate) fn check_protocol(name: &str) -> Result<(), UnknownProtocol> {
    name.parse::<ScrapeProtocol>().map(drop)
}

/// The escaping scheme of this name.
pub(crate) fn escaping_scheme(name: &str) -> Option<EscapingScheme> {
    ESCAPING_SCHEMES.into_iter().find(|scheme| scheme.as_str() == name)
}

/// The default escaping scheme.
pub(crate) fn default_escaping(names: NameScheme) -> EscapingScheme {
    match names {
        NameScheme::Legacy => EscapingScheme::Underscores,
        NameScheme::Utf8 => EscapingScheme::AllowUtf8,
    }
}
