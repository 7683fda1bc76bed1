//! Names of metrics and labels: the rules of Prometheus' `otlptranslator` 1.0.

use go_compat::quote;

/// Units whose names differ from their symbols.
const UNITS: [(&str, &str); 26] = [
    ("d", "days"),
    ("h", "hours"),
    ("min", "minutes"),
    ("s", "seconds"),
    ("ms", "milliseconds"),
    ("us", "microseconds"),
    ("ns", "nanoseconds"),
    ("By", "bytes"),
    ("KiBy", "kibibytes"),
    ("MiBy", "mebibytes"),
    ("GiBy", "gibibytes"),
    ("TiBy", "tibibytes"),
    ("KBy", "kilobytes"),
    ("MBy", "megabytes"),
    ("GBy", "gigabytes"),
    ("TBy", "terabytes"),
    ("m", "meters"),
    ("V", "volts"),
    ("A", "amperes"),
    ("J", "joules"),
    ("W", "watts"),
    ("g", "grams"),
    ("Cel", "celsius"),
    ("Hz", "hertz"),
    ("1", ""),
    ("%", "percent"),
];

/// Units after a slash.
const PER_UNITS: [(&str, &str); 7] =
    [("s", "second"), ("m", "minute"), ("h", "hour"), ("d", "day"), ("w", "week"), ("mo", "month"), ("y", "year")];

/// What a metric's suffixes depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Suffix {
    /// `_total`
    Total,
    /// `_ratio`, if the unit is 1.
    Ratio,
    None,
}

/// How names are translated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Naming {
    /// Whether metrics get suffixes for their unit and type.
    pub(super) adds_suffixes: bool,
    /// Whether all characters are kept.
    pub(super) allows_utf8: bool,
    /// Whether a label that starts with one underscore gets `key` in front.
    pub(super) prefixes_underscores: bool,
    /// Whether consecutive underscores are kept in labels.
    pub(super) keeps_underscores: bool,
}

/// Why the name of a metric or of a label can't be translated.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidName {
    #[error("a metric has no name")]
    EmptyMetric,
    #[error("normalization for metric {} resulted in empty name", quote(.0))]
    NothingLeft(String),
    #[error("normalization for metric {} resulted in invalid name {}", quote(.name), quote(.built))]
    NormalizedMetric { name: String, built: String },
    #[error("label name is empty")]
    EmptyLabel,
    #[error("label name {} contains only underscores", quote(.0))]
    OnlyUnderscores(String),
    #[error("normalization for label name {} resulted in invalid name {}", quote(.name), quote(.built))]
    NormalizedLabel { name: String, built: String },
}

impl Naming {
    /// The name of a metric.
    ///
    /// # Errors
    /// If nothing valid is left of it.
    pub(super) fn metric(self, name: &str, unit: &str, suffix: Suffix) -> Result<String, InvalidName> {
        if self.allows_utf8 {
            let built = if self.adds_suffixes { with_suffixes(name, unit, suffix) } else { name.to_owned() };
            return if built.is_empty() { Err(InvalidName::EmptyMetric) } else { Ok(built) };
        }
        let mut built = if self.adds_suffixes {
            normalized(name, unit, suffix)
        } else {
            let is_invalid = |character: char| !is_metric_character(character) && character != '_';
            tokens(name, is_invalid).join("_")
        };
        if built.starts_with(|character: char| character.is_ascii_digit()) {
            built.insert(0, '_');
        }
        if built.is_empty() {
            return Err(InvalidName::NothingLeft(name.to_owned()));
        }
        if built != name && built.bytes().all(|byte| byte == b'_') {
            return Err(InvalidName::NormalizedMetric { name: name.to_owned(), built });
        }
        Ok(built)
    }

    /// The name of a label.
    ///
    /// # Errors
    /// If nothing valid is left of it.
    pub(super) fn label(self, name: &str) -> Result<String, InvalidName> {
        let has_underscores_only = |name: &str| name.bytes().all(|byte| byte == b'_');
        if name.is_empty() {
            return Err(InvalidName::EmptyLabel);
        }
        if self.allows_utf8 {
            let fault = || InvalidName::OnlyUnderscores(name.to_owned());
            return if has_underscores_only(name) { Err(fault()) } else { Ok(name.to_owned()) };
        }
        let mut built = sanitized(name, self.keeps_underscores);
        if built.starts_with(|character: char| character.is_ascii_digit()) {
            built.insert_str(0, "key_");
        } else if self.prefixes_underscores && built.starts_with('_') && !built.starts_with("__") {
            built.insert_str(0, "key");
        }
        if has_underscores_only(&built) {
            return Err(InvalidName::NormalizedLabel { name: name.to_owned(), built });
        }
        Ok(built)
    }

    /// The name of a unit, as the label `__unit__` has it.
    pub(super) fn unit(self, unit: &str) -> String {
        let (main, per) = unit_suffixes(unit);
        let clean = |unit: String| if self.allows_utf8 { unit } else { cleaned(&unit) };
        let parts: Vec<String> = [clean(main), clean(per)].into_iter().filter(|part| !part.is_empty()).collect();
        let joined = parts.join("_");
        let trimmed = joined.strip_prefix('_').unwrap_or(&joined);
        trimmed.strip_suffix('_').unwrap_or(trimmed).to_owned()
    }
}

fn is_metric_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == ':'
}

fn tokens(name: &str, is_separator: impl Fn(char) -> bool) -> Vec<&str> {
    name.split(is_separator).filter(|token| !token.is_empty()).collect()
}

/// A name of valid characters, with suffixes that are not in it yet.
fn normalized(name: &str, unit: &str, suffix: Suffix) -> String {
    let mut tokens = tokens(name, |character| !is_metric_character(character));
    let (main, per) = unit_suffixes(unit);
    let main = cleaned(&main);
    let per = cleaned(&per);
    let mut main = if tokens.contains(&main.as_str()) { "" } else { main.as_str() };
    let mut per = if per == "per_" { "" } else { per.strip_suffix('_').unwrap_or(&per) };
    if tokens.contains(&per) {
        per = "";
    }
    if !per.is_empty() {
        main = main.strip_suffix('_').unwrap_or(main);
    }
    tokens.extend([main, per].into_iter().filter(|token| !token.is_empty()));
    let last = match suffix {
        Suffix::Total => Some("total"),
        Suffix::Ratio if unit == "1" => Some("ratio"),
        Suffix::Ratio | Suffix::None => None,
    };
    if let Some(last) = last {
        tokens.retain(|token| *token != last);
        tokens.push(last);
    }
    tokens.join("_")
}

/// A name with all its characters, and with suffixes that it does not end with yet.
fn with_suffixes(name: &str, unit: &str, suffix: Suffix) -> String {
    let mut name = name;
    let last = match suffix {
        Suffix::Total => "total",
        Suffix::Ratio if unit == "1" => "ratio",
        Suffix::Ratio | Suffix::None => "",
    };
    let (main, per) = unit_suffixes(unit);
    for suffix in [last, &per] {
        name = without_suffix(name, suffix);
    }
    let mut built = name.to_owned();
    let main = if name.ends_with(&main) { "" } else { &main };
    for suffix in [main, &per, last].into_iter().filter(|suffix| !suffix.is_empty()) {
        built.push('_');
        built.push_str(suffix);
    }
    built
}

/// The name without a suffix and the character before that.
fn without_suffix<'a>(name: &'a str, suffix: &str) -> &'a str {
    let Some(rest) = name.strip_suffix(suffix).filter(|_| !suffix.is_empty()) else { return name };
    let mut characters = rest.chars();
    characters.next_back();
    if characters.as_str().is_empty() { name } else { characters.as_str() }
}

/// The names of a unit and of the one after its slash, which begins with `per_`.
fn unit_suffixes(unit: &str) -> (String, String) {
    let (main, per) = unit.split_once('/').unwrap_or((unit, ""));
    let find = |units: &[(&str, &str)], unit: &str| {
        let unit = unit.trim();
        // An annotation, such as `{request}`.
        if unit.contains(['{', '}']) || unit.is_empty() {
            return String::new();
        }
        units.iter().find(|(symbol, _)| *symbol == unit).map_or(unit, |(_, name)| *name).to_owned()
    };
    let per = find(&PER_UNITS, per);
    (find(&UNITS, main), if per.is_empty() { per } else { format!("per_{per}") })
}

/// A unit of valid characters, without consecutive underscores or one at the beginning.
fn cleaned(unit: &str) -> String {
    let mut clean = String::with_capacity(unit.len());
    for character in unit.chars() {
        let character = if is_metric_character(character) { character } else { '_' };
        if character != '_' || !clean.ends_with('_') {
            clean.push(character);
        }
    }
    clean.strip_prefix('_').map_or(clean.clone(), str::to_owned)
}

/// A label name of valid characters.
fn sanitized(name: &str, keeps_underscores: bool) -> String {
    let valid = |character: char| if character.is_ascii_alphanumeric() { character } else { '_' };
    if keeps_underscores {
        return name.chars().map(valid).collect();
    }
    let reserved = name.strip_prefix("__").and_then(|rest| rest.strip_suffix("__"));
    let mut built = String::with_capacity(name.len());
    for character in reserved.unwrap_or(name).chars().map(valid) {
        if character != '_' || !built.ends_with('_') {
            built.push(character);
        }
    }
    if reserved.is_some() { format!("__{built}__") } else { built }
}
