//! The body of a request: the JSON of Alertmanager's API version 2, byte for byte as Prometheus writes it.

use std::fmt::Write;
use std::sync::Arc;

use go_compat::{Decimals, format_rfc3339};
use model::Labels;

use crate::alert::Alert;

/// The JSON array of these alerts.
pub(crate) fn body(alerts: &[Arc<Alert>]) -> String {
    let mut json = String::from("[");
    for (at, alert) in alerts.iter().enumerate() {
        json.push_str(if at == 0 { "{" } else { ",{" });
        if !alert.annotations.is_empty() {
            json.push_str("\"annotations\":");
            push_labels(&mut json, &alert.annotations);
            json.push(',');
        }
        push_member(&mut json, "endsAt", &format_rfc3339(alert.ends_at_ms, Decimals::Three));
        push_member(&mut json, "startsAt", &format_rfc3339(alert.starts_at_ms, Decimals::Three));
        if !alert.generator_url.is_empty() {
            push_member(&mut json, "generatorURL", &alert.generator_url);
        }
        json.push_str("\"labels\":");
        push_labels(&mut json, &alert.labels);
        json.push('}');
    }
    json.push(']');
    json
}

/// Writes a member of an object and the comma behind it.
fn push_member(json: &mut String, name: &str, value: &str) {
    push_text(json, name);
    json.push(':');
    push_text(json, value);
    json.push(',');
}

fn push_labels(json: &mut String, labels: &Labels) {
    json.push('{');
    for (at, (name, value)) in labels.iter().enumerate() {
        if at > 0 {
            json.push(',');
        }
        push_text(json, name);
        json.push(':');
        push_text(json, value);
    }
    json.push('}');
}

/// Writes a string. As in Go, characters with a meaning in HTML and JavaScript's line ends are escaped.
fn push_text(json: &mut String, text: &str) {
    json.push('"');
    for character in text.chars() {
        match character {
            '"' => json.push_str("\\\""),
            '\\' => json.push_str("\\\\"),
            '\u{8}' => json.push_str("\\b"),
            '\u{c}' => json.push_str("\\f"),
            '\n' => json.push_str("\\n"),
            '\r' => json.push_str("\\r"),
            '\t' => json.push_str("\\t"),
            '\0'..='\u{1f}' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                write!(json, "\\u{:04x}", u32::from(character)).expect("writing to a string succeeds");
            }
            _ => json.push(character),
        }
    }
    json.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::Precedence;

    fn alert(
        annotations: &[(&str, &str)],
        starts_at_ms: i64,
        ends_at_ms: i64,
        generator_url: &str,
        labels: &[(&str, &str)],
    ) -> Arc<Alert> {
        let set = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        Arc::new(Alert {
            labels: set(labels),
            annotations: set(annotations),
            starts_at_ms,
            ends_at_ms,
            is_firing: false,
            precedence: Precedence::Overrides,
            generator_url: generator_url.to_owned(),
        })
    }

    /// The expected texts are the output of Alertmanager's Go types, which Prometheus uses.
    #[test]
    fn json_is_that_of_prometheus() {
        let odd = "<a href=\"x\">&'</a> \\ / \u{8}\u{c}\n\r\t\0\u{1f}\u{7f} \u{2028}\u{2029} ü 😀";
        let alerts = [
            alert(
                &[("summary", odd), ("<b>", "1")],
                1_783_944_000_123,
                1_783_944_240_000,
                "http://localhost:9090/graph?g0.expr=up+%3D%3D+0&g0.tab=1",
                &[("b", "2"), ("alertname", "Down"), ("Z", "3")],
            ),
            alert(&[], 0, -1, "", &[("alertname", "Plain")]),
            alert(&[], 951_827_696_789, 253_402_300_799_999, "", &[]),
        ];
        let expected = [
            r#"[{"annotations":{"\u003cb\u003e":"1","summary":"\u003ca href=\"x\"\u003e\u0026'\u003c/a\u003e \\ / \b\f\n\r\t\u0000\u001f"#,
            "\u{7f}",
            r#" \u2028\u2029 ü 😀"},"endsAt":"2026-07-13T12:04:00.000Z","startsAt":"2026-07-13T12:00:00.123Z","#,
            r#""generatorURL":"http://localhost:9090/graph?g0.expr=up+%3D%3D+0\u0026g0.tab=1","labels":{"Z":"3","alertname":"Down","b":"2"}},"#,
            r#"{"endsAt":"1969-12-31T23:59:59.999Z","startsAt":"1970-01-01T00:00:00.000Z","labels":{"alertname":"Plain"}},"#,
            r#"{"endsAt":"9999-12-31T23:59:59.999Z","startsAt":"2000-02-29T12:34:56.789Z","labels":{}}]"#,
        ];
        assert_eq!(body(&alerts), expected.concat());
        assert_eq!(body(&[]), "[]");
    }
}
