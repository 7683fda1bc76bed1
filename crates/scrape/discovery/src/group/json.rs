//! Lists of groups in JSON, as Prometheus reads them with Go's `encoding/json`.
//!
//! Programs that write these lists rely on its tolerance: keys are case-insensitive, later ones replace earlier ones, null is
//! an empty value, and invalid Unicode becomes replacement characters. Unknown keys and other types are errors.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};

use super::{GroupError, Written};

/// Reads a list of groups; those that are null are `None`.
///
/// Lists with a byte-order mark are read as well, which Go refuses: PowerShell writes them.
pub(super) fn read(text: &[u8]) -> Result<Vec<Option<Written>>, GroupError> {
    let groups: Option<Vec<Option<Group>>> = match stdx::decode_text(text) {
        Ok(text) => serde_json::from_slice(text.as_bytes()).map_err(|error| GroupError::Json(error.to_string()))?,
        // Go takes invalid bytes within strings.
        Err(not_text) => serde_json::from_slice(text).map_err(|_| GroupError::Json(not_text.to_string()))?,
    };
    Ok(groups.unwrap_or_default().into_iter().map(|group| group.map(|group| group.0)).collect())
}

struct Group(Written);

const KEYS: &[&str] = &["targets", "labels"];

impl<'de> Deserialize<'de> for Group {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(GroupVisitor)
    }
}

struct GroupVisitor;

impl<'de> Visitor<'de> for GroupVisitor {
    type Value = Group;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with targets and labels")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Group, A::Error> {
        let mut targets = Vec::new();
        let mut labels = BTreeMap::new();
        while let Some(Text(key)) = entries.next_key()? {
            if key.eq_ignore_ascii_case("targets") {
                let written: Option<Vec<Option<Text>>> = entries.next_value()?;
                targets = written.unwrap_or_default().into_iter().map(text_or_empty).collect();
            } else if key.eq_ignore_ascii_case("labels") {
                let written: Option<BTreeMap<Text, Option<Text>>> = entries.next_value()?;
                labels = written
                    .unwrap_or_default()
                    .into_iter()
                    .map(|(name, value)| (name.0, text_or_empty(value)))
                    .collect();
            } else {
                return Err(A::Error::unknown_field(&key, KEYS));
            }
        }
        Ok(Group((targets, labels)))
    }
}

/// A string, whose bytes may be invalid UTF-8.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Text(String);

fn text_or_empty(text: Option<Text>) -> String {
    text.map(|text| text.0).unwrap_or_default()
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // `serde_json` checks strings for Unicode unless bytes are wanted.
        deserializer.deserialize_bytes(TextVisitor)
    }
}

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Text, E> {
        Ok(Text(text.to_owned()))
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Text, E> {
        Ok(Text(String::from_utf8_lossy(bytes).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(group: &[u8], targets: &[&str], labels: &[(&str, &str)]) {
        let groups = read(&[b"[", group, b"]"].concat()).unwrap();
        let labels = labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        assert_eq!(groups, [Some((targets.iter().map(|target| (*target).to_owned()).collect(), labels))]);
    }

    #[test]
    fn lists_are_read_as_in_go() {
        check(br#"{"Targets": ["a:1"], "LABELS": {"Site": "x"}}"#, &["a:1"], &[("Site", "x")]);
        check(br#"{"targets": ["a", null], "labels": {"site": null}}"#, &["a", ""], &[("site", "")]);
        check(br#"{"targets": null, "labels": null}"#, &[], &[]);
        check(
            br#"{"targets": ["a"], "labels": {"x": "1"}, "Targets": ["b"], "labels": {"y": "2"}}"#,
            &["b"],
            &[("y", "2")],
        );
        check(
            b"{\"labels\": {\"x\": \"M\xfcller\", \"y\": \"\\u00fc\\n\"}}",
            &[],
            &[("x", "M\u{fffd}ller"), ("y", "\u{fc}\n")],
        );
        assert_eq!(read(b"null").unwrap(), []);
        assert_eq!(read(b"[null]").unwrap(), [None]);
    }

    #[test]
    fn byte_order_marks_are_accepted() {
        let text = "\u{feff}[{\"targets\": [\"\u{fc}:1\"]}]\r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16] {
            assert_eq!(read(bytes).unwrap(), [Some((vec!["\u{fc}:1".to_owned()], BTreeMap::new()))]);
        }
        let without_mark = super::read(&utf16[2..]).err().unwrap();
        assert!(without_mark.to_string().ends_with("save the file as UTF-8"), "{without_mark}");
    }

    #[test]
    fn wrong_types_are_errors() {
        for (text, message) in [
            (r#"[{"labels": {"id": 81}}]"#, "invalid type: integer `81`, expected a string at line 1 column 21"),
            (r#"[{"targets": "a"}]"#, "invalid type: string \"a\", expected a sequence at line 1 column 16"),
            (r#"[["a"]]"#, "invalid type: sequence, expected an object with targets and labels at line 1 column 1"),
            (r#"{"targets": []}"#, "invalid type: map, expected a sequence at line 1 column 0"),
            (r#"[{"path": "/x"}]"#, "unknown field `path`, expected `targets` or `labels` at line 1 column 8"),
            ("[] x", "trailing characters at line 1 column 4"),
        ] {
            assert_eq!(read(text.as_bytes()).unwrap_err().to_string(), message, "{text}");
        }
    }
}
