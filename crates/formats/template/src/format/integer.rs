//! Integers.

use super::Flags;

/// An integer as its size and sign.
#[derive(Clone, Copy, Debug)]
pub(super) struct Integer {
    pub(super) size: u64,
    pub(super) is_negative: bool,
}

impl From<i64> for Integer {
    fn from(value: i64) -> Self {
        Self { size: value.unsigned_abs(), is_negative: value < 0 }
    }
}

impl From<u64> for Integer {
    fn from(value: u64) -> Self {
        Self { size: value, is_negative: false }
    }
}

impl Integer {
    /// As the character with this code; the replacement character if there is none.
    pub(super) fn character(self) -> char {
        let code = u32::try_from(self.size).ok().filter(|_| !self.is_negative);
        code.and_then(char::from_u32).unwrap_or(char::REPLACEMENT_CHARACTER)
    }

    /// Digits with sign, prefix and leading zeros, for one of the verbs `d`, `b`, `o`, `O`, `x` and `X`. `None` if nothing but
    /// padding is written.
    pub(super) fn format(self, verb: char, flags: &Flags) -> Option<String> {
        if flags.precision == Some(0) && self.size == 0 {
            return None;
        }
        let digits = match verb {
            'b' => format!("{:b}", self.size),
            'o' | 'O' => format!("{:o}", self.size),
            'x' => format!("{:x}", self.size),
            'X' => format!("{:X}", self.size),
            _ => self.size.to_string(),
        };
        let sign = match self.is_negative {
            true => "-",
            false if flags.plus => "+",
            false if flags.space => " ",
            false => "",
        };
        let width = flags.width.filter(|_| flags.zero && !flags.minus).map(|width| width.saturating_sub(sign.len()));
        let length = flags.precision.or(width).unwrap_or(0);
        let zeros = "0".repeat(length.saturating_sub(digits.len()));
        let prefix = match verb {
            'O' if flags.sharp && zeros.is_empty() && !digits.starts_with('0') => "0o0",
            'O' => "0o",
            'b' if flags.sharp => "0b",
            'o' if flags.sharp && zeros.is_empty() && !digits.starts_with('0') => "0",
            'x' if flags.sharp => "0x",
            'X' if flags.sharp => "0X",
            _ => "",
        };
        Some(format!("{sign}{prefix}{zeros}{digits}"))
    }

    /// `U+0041`, or `U+0041 'A'`.
    pub(super) fn unicode(self, flags: &Flags) -> String {
        let size = if self.is_negative { self.size.wrapping_neg() } else { self.size };
        let digits = flags.precision.unwrap_or(4).max(4);
        let code = format!("U+{}{size:X}", "0".repeat(digits.saturating_sub(format!("{size:X}").len())));
        let character = u32::try_from(size).ok().and_then(char::from_u32);
        match character.filter(|c| flags.sharp && go_compat::is_printable(*c)) {
            Some(character) => format!("{code} '{character}'"),
            None => code,
        }
    }
}
