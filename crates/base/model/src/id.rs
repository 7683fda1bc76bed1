//! Identifiers of the parts of a cluster.

use std::fmt;
use std::sync::Arc;

use simd::xxhash::Xxh3_128;

/// The number of slots in the key space. Part of every durable format: it never changes.
pub const SLOT_COUNT: u16 = 4096;

/// A tenant, selected by the `X-Scope-OrgID` header. All data of a single-tenant cluster belong to one tenant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantId(Arc<str>);

impl TenantId {
    /// The tenant of requests without the header.
    pub const DEFAULT: &str = "anonymous";
    /// The longest name, in bytes.
    pub const MAX_LENGTH: usize = 150;

    /// The tenant with this name; `None` if the name is invalid: empty, too long, `.` or `..`, or with characters other than
    /// letters, digits and `! - _ . * ' ( )`, the characters that Mimir accepts and that are safe in object keys.
    pub fn new(name: &str) -> Option<Self> {
        let fine = |byte: u8| byte.is_ascii_alphanumeric() || b"!-_.*'()".contains(&byte);
        let valid = !name.is_empty() && name.len() <= Self::MAX_LENGTH && name.bytes().all(fine);
        (valid && name != "." && name != "..").then(|| Self(name.into()))
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for TenantId {
    fn default() -> Self {
        Self(Self::DEFAULT.into())
    }
}

impl std::borrow::Borrow<str> for TenantId {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TenantId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A ring: scrapers that share a configuration and a network, such as those of one Kubernetes cluster. The default has no name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RingName(Arc<str>);

impl RingName {
    /// The longest name, in bytes.
    pub const MAX_LENGTH: usize = 100;

    /// The ring with this name; empty for the one without a name. `None` if the name is too long, or has characters other than
    /// letters, digits and `- _ .`.
    pub fn new(name: &str) -> Option<Self> {
        let fine = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        (name.len() <= Self::MAX_LENGTH && name.bytes().all(fine)).then(|| Self(name.into()))
    }

    /// The name; empty if it has none.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the ring has a name.
    pub fn is_named(&self) -> bool {
        !self.0.is_empty()
    }
}

impl fmt::Display for RingName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_named() { &self.0 } else { "without a name" })
    }
}

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty), $format:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, $format, self.0)
            }
        }
    };
}

number!(
    /// A 64-bit hash of a label set. May collide: it spreads series, it never identifies one.
    SeriesHash(u64),
    "{:016x}"
);
number!(
    /// A 128-bit hash of what identifies a target: tenant, job, final labels, URL. Decides its slot.
    TargetId(u128),
    "{:032x}"
);
number!(
    /// A 128-bit hash that names a layout: the ordered series of one target's page.
    LayoutHash(u128),
    "{:032x}"
);
number!(
    /// One of the [`SLOT_COUNT`] parts of the key space.
    Slot(u16),
    "{}"
);
number!(
    /// A Raft group that owns slots. Shard 0 is meta, which owns none.
    ShardId(u32),
    "{}"
);
number!(
    /// A process with an identity and a data directory. Assigned by meta, never reused.
    NodeId(u64),
    "{}"
);

impl TargetId {
    /// The id of this target in the whole cluster. Rings may have targets with the same tenant, job, labels and URL, which must
    /// not share anything.
    #[must_use]
    pub fn in_ring(self, ring: &str) -> Self {
        if ring.is_empty() {
            return self;
        }
        let mut hash = Xxh3_128::new();
        hash.update(&self.0.to_le_bytes());
        hash.update(ring.as_bytes());
        Self(hash.digest128())
    }
}

/// Identifies a block: a ULID. All replicas build the blocks of one cut with the same ID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlockId(pub u128);

/// Crockford's base 32.
const ULID_DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

impl BlockId {
    /// The id of a block that ends at `time_ms` and whose origin hashes to `hash`, of which 80 bits are used.
    ///
    /// Times outside the 48 bits that a ULID has for them are clamped: the hash alone makes ids differ.
    pub fn new(time_ms: i64, hash: u128) -> Self {
        let time = time_ms.clamp(0, (1 << 48) - 1) as u128;
        Self(time << 80 | hash & ((1 << 80) - 1))
    }

    /// The time that the id begins with, in ms. For a block, that is the end of its cut.
    pub fn time_ms(self) -> i64 {
        (self.0 >> 80) as i64
    }

    /// Parses an ID: 26 digits, with upper-case letters. `None` if `text` is invalid.
    pub fn parse(text: &str) -> Option<Self> {
        let digit = |of: u8| ULID_DIGITS.iter().position(|digit| *digit == of);
        let fits = text.len() == 26 && text.as_bytes()[0] <= b'7';
        let add = |id: u128, of: u8| Some(id << 5 | digit(of)? as u128);
        fits.then(|| text.bytes().try_fold(0, add)).flatten().map(Self)
    }
}

impl fmt::Display for BlockId {
    /// Writes the 26 digits of a ULID.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (0..26).rev().try_for_each(|digit| {
            let value = (self.0 >> (digit * 5)) as usize & 31;
            fmt::Write::write_char(f, char::from(ULID_DIGITS[value]))
        })
    }
}

impl fmt::Debug for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl ShardId {
    /// The metadata group.
    pub const META: Self = Self(0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_named_by_ulids() {
        let id = BlockId::new(1_602_246_884_162, u128::MAX);
        assert_eq!(id.to_string(), "01EM6NPET2ZZZZZZZZZZZZZZZZ");
        assert_eq!(BlockId::new(-5, 1), BlockId(1));
        for id in [id, BlockId(0), BlockId(u128::MAX)] {
            assert_eq!(BlockId::parse(&id.to_string()), Some(id));
        }
        for text in [
            "",
            "01EM6NPET2ZZZZZZZZZZZZZZZ",
            "8ZZZZZZZZZZZZZZZZZZZZZZZZZ",
            "01em6npet2zzzzzzzzzzzzzzzz",
            "ü1EM6NPET2ZZZZZZZZZZZZZZZ",
        ] {
            assert_eq!(BlockId::parse(text), None, "{text}");
        }
    }

    #[test]
    fn tenant_names_are_safe_in_object_keys() {
        for name in ["anonymous", "team-a", "a.b", "(x)!*'"] {
            assert_eq!(TenantId::new(name).map(|tenant| tenant.to_string()).as_deref(), Some(name));
        }
        for name in ["", ".", "..", "a/b", "a|b", "ü", &"x".repeat(151)] {
            assert_eq!(TenantId::new(name), None, "{name}");
        }
    }
}
