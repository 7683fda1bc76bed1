//! Test results in the format of JUnit.

use std::fmt::Write;

/// The results of a test file.
#[derive(Clone, Debug, Default)]
pub struct JunitSuite {
    /// The file.
    pub name: String,
    /// The time of the run, such as `2026-08-21T16:53:52`.
    pub timestamp: String,
    /// Why no test could run; empty if they did.
    pub error: String,
    /// The name of each test, and its failures.
    pub cases: Vec<(String, Vec<String>)>,
}

impl JunitSuite {
    /// Whether all tests could run and have passed.
    pub fn has_passed(&self) -> bool {
        self.error.is_empty() && self.cases.iter().all(|(_, failures)| failures.is_empty())
    }
}

/// The results of test files as XML.
pub fn junit_xml(suites: &[JunitSuite]) -> String {
    let mut xml = "<testsuites>".to_owned();
    for suite in suites {
        // As in promtool, an error belongs to a case of its own.
        let errors = usize::from(!suite.error.is_empty());
        let failures: usize = suite.cases.iter().map(|(_, failures)| failures.len()).sum();
        let _ = write!(
            xml,
            r#"<testsuite name="{}" tests="{}" failures="{failures}" errors="{errors}" skipped="0" timestamp="{}">"#,
            escaped(&suite.name),
            suite.cases.len() + errors,
            escaped(&suite.timestamp)
        );
        for (name, failures) in &suite.cases {
            let _ = write!(xml, r#"<testcase name="{}">"#, escaped(name));
            for failure in failures {
                let _ = write!(xml, "<failure>{}</failure>", escaped(failure));
            }
            xml.push_str("</testcase>");
        }
        if errors > 0 {
            let _ = write!(xml, r#"<testcase name="unknown"><error>{}</error></testcase>"#, escaped(&suite.error));
        }
        xml.push_str("</testsuite>");
    }
    xml.push_str("</testsuites>\n");
    xml
}

fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&#34;"),
            '\t' | '\n' | '\r' => {
                let _ = write!(escaped, "&#{};", u32::from(character));
            }
            // XML has no form for these.
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            _ => escaped.push(character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_escaped_and_counted() {
        let case =
            |name: &str, failures: &[&str]| (name.to_owned(), failures.iter().map(ToString::to_string).collect());
        let suites = [
            JunitSuite {
                name: "a.yml".into(),
                timestamp: "2026-01-01T00:00:00".into(),
                cases: vec![case("good", &[]), case("<bad>", &["a\n\"b\"", "\u{1}"])],
                ..JunitSuite::default()
            },
            JunitSuite { name: "b.yml".into(), error: "no such file".into(), ..JunitSuite::default() },
        ];
        let expected = "<testsuites><testsuite name=\"a.yml\" tests=\"2\" failures=\"2\" errors=\"0\" skipped=\"0\" \
                        timestamp=\"2026-01-01T00:00:00\"><testcase name=\"good\"></testcase><testcase name=\"&lt;bad&gt;\">\
                        <failure>a&#10;&#34;b&#34;</failure><failure>\u{fffd}</failure></testcase></testsuite>\
                        <testsuite name=\"b.yml\" tests=\"1\" failures=\"0\" errors=\"1\" skipped=\"0\" timestamp=\"\">\
                        <testcase name=\"unknown\"><error>no such file</error></testcase></testsuite></testsuites>\n";
        assert_eq!(junit_xml(&suites), expected);
    }
}
