//! The list of certificates that are refused although their authority is trusted.
//!
//! ```text
//! ring eu-west-1     # all certificates for this ring
//! serial 3f:a2:09    # one certificate
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::Certified;

/// Why the list cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InvalidList {
    #[error(transparent)]
    Encoding(#[from] stdx::NotText),
    #[error("line {0} is neither `ring NAME` nor `serial HEXADECIMAL`")]
    Line(usize),
}

#[derive(Debug, Default)]
pub(super) struct Revoked {
    rings: BTreeSet<String>,
    serials: BTreeSet<String>,
}

impl Revoked {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, InvalidList> {
        let mut revoked = Self::default();
        for (at, line) in stdx::decode_text(bytes)?.lines().enumerate() {
            let line = line.split_once('#').map_or(line, |(entry, _)| entry);
            // `openssl x509 -serial` prints an equals sign.
            let words = line.split(|it: char| it.is_whitespace() || it == '=').filter(|word| !word.is_empty());
            let is_serial = |text: &str| text.chars().all(|it| it.is_ascii_hexdigit() || it == ':');
            match words.collect::<Vec<_>>()[..] {
                [] => continue,
                [kind, name] if kind.eq_ignore_ascii_case("ring") && model::RingName::new(name).is_some() => {
                    revoked.rings.insert(name.to_owned())
                }
                [kind, serial] if kind.eq_ignore_ascii_case("serial") && is_serial(serial) => {
                    revoked.serials.insert(digits(serial))
                }
                _ => return Err(InvalidList::Line(at + 1)),
            };
        }
        Ok(revoked)
    }

    pub(super) fn has(&self, owner: &Certified, serial: &str) -> bool {
        self.serials.contains(&digits(serial)) || owner.rings().any(|ring| self.rings.contains(ring))
    }
}

/// The rings that meta has restricted, each with the hash of its only valid key, or `None` if it is revoked. Clones share them.
#[derive(Clone, Default)]
pub(super) struct RevokedRings(Arc<Mutex<BTreeMap<String, Option<String>>>>);

impl RevokedRings {
    pub(super) fn set(&self, revoked: &[String], only_keys: &BTreeMap<String, String>) {
        let replaced = only_keys.iter().map(|(ring, key)| (ring.clone(), Some(key.clone())));
        *self.0.lock() = replaced.chain(revoked.iter().map(|ring| (ring.clone(), None))).collect();
    }

    /// A process with further roles stays connected, and meta refuses only its lease. Otherwise an order that can't be undone
    /// could separate the ingesters from each other.
    pub(super) fn has(&self, owner: &Certified) -> bool {
        let rings = self.0.lock();
        let is_refused = |ring| rings.get(ring).is_some_and(|valid| valid.as_deref() != Some(owner.key_hash()));
        owner.is_only_scraper() && owner.rings().any(is_refused)
    }
}

fn digits(serial: &str) -> String {
    serial.replace(':', "").trim_start_matches('0').to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serials_are_read_as_tools_print_them() {
        let revoked =
            Revoked::parse("\u{feff}# lost\r\nRing\teast\r\n\r\nserial=0A3F # laptop\r\n".as_bytes()).unwrap();
        let has = |uri, serial| revoked.has(&Certified::from_uris([uri].into_iter()).unwrap(), serial);
        assert!(has("ringwood:scraper?ring=east", "01") && has("ringwood:querier", "00:0a:3f"));
        assert!(!has("ringwood:scraper?ring=west", "a3:f0"));
        assert_eq!(Revoked::parse(b"ring a\neast").unwrap_err(), InvalidList::Line(2));
    }
}
