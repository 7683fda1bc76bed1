//! The syntax of unquoted names.

/// The names of metrics and labels that need no quotes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NameSyntax {
    /// Names of ASCII letters, digits and underscores.
    #[default]
    Ascii,
    /// Names of letters of any script, digits, underscores and, after the first character, dots.
    Unicode,
}

impl NameSyntax {
    /// Whether a name can start with this character. A metric name can start with a colon as well.
    pub(crate) fn starts(self, c: char) -> bool {
        c == '_' || c.is_ascii_alphabetic() || (self == Self::Unicode && !c.is_ascii() && re2::is_letter(c))
    }

    /// Whether a name can continue with this character. A metric name can contain colons as well.
    pub(crate) fn continues(self, c: char) -> bool {
        self.starts(c) || c.is_ascii_digit() || (self == Self::Unicode && c == '.')
    }

    /// Whether a label name needs no quotes.
    pub(crate) fn has_label(self, name: &str) -> bool {
        name.starts_with(|c| self.starts(c)) && name.chars().all(|c| self.continues(c))
    }
}
