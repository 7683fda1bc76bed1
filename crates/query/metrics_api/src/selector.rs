//! Label selectors of Kubernetes, as conditions for the labels of series.

use model::{MatchOp, Matcher};
use serde_json::{Value, json};

use crate::status::Status;

/// A label has one of some values, or none of them. The empty value stands for a missing label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) label: String,
    pub(crate) values: Vec<String>,
    pub(crate) is_negated: bool,
}

impl Condition {
    pub(crate) fn one_of(label: &str, values: &[String]) -> Self {
        Self { label: label.to_owned(), values: values.to_vec(), is_negated: false }
    }

    /// The only value, or a regular expression for all of them.
    pub(crate) fn pattern(&self) -> String {
        if let [only] = &self.values[..] {
            return only.clone();
        }
        let escape = |c: char| r"\.+*?()|[]{}^$".contains(c).then_some('\\').into_iter().chain([c]);
        self.values.iter().map(|value| value.chars().flat_map(escape).collect()).collect::<Vec<String>>().join("|")
    }

    pub(crate) fn matcher(&self) -> Result<Matcher, re2::Error> {
        let op = match (self.values.len() == 1, self.is_negated) {
            (true, false) => MatchOp::Equal,
            (true, true) => MatchOp::NotEqual,
            (false, false) => MatchOp::Regex,
            (false, true) => MatchOp::NotRegex,
        };
        Matcher::new(op, &self.label, &self.pattern())
    }

    /// The same as an item of `matchExpressions`.
    pub(crate) fn to_json(&self) -> Value {
        json!({"key": self.label, "operator": if self.is_negated { "NotIn" } else { "In" }, "values": self.values})
    }
}

/// Reads a selector such as `queue=orders,state in (new,retried),!test`.
pub(crate) fn parse(text: &str) -> Result<Vec<Condition>, Status> {
    if text.trim().is_empty() {
        return Ok(Vec::new());
    }
    let mut is_in_list = false;
    let separates = |c| {
        is_in_list = c == '(' || is_in_list && c != ')';
        c == ',' && !is_in_list
    };
    let invalid = |part: &str| {
        let forms = "label, !label, label=value, label!=value, label in (values) or label notin (values)";
        Status::bad_request(format!("the selector {text:?} has {part:?} instead of {forms}"))
    };
    text.split(separates).map(|part| condition(part.trim()).ok_or_else(|| invalid(part))).collect()
}

fn condition(text: &str) -> Option<Condition> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
    let (is_absent, text) = text.strip_prefix('!').map_or((false, text), |rest| (true, rest.trim_start()));
    let (label, rest) = text.split_at(text.find(|c| !is_plain(c)).unwrap_or(text.len()));
    let rest = rest.trim_start();
    let list = |word| rest.strip_prefix(word)?.trim_start().strip_prefix('(')?.strip_suffix(')');
    let (is_negated, values) = if rest.is_empty() {
        (!is_absent, "")
    } else if is_absent {
        return None;
    } else if let Some(value) = rest.strip_prefix("!=") {
        (true, value)
    } else if let Some(value) = rest.strip_prefix("==").or_else(|| rest.strip_prefix('=')) {
        (false, value)
    } else {
        list("in").map(|values| (false, values)).or_else(|| Some((true, list("notin")?)))?
    };
    let values: Vec<String> = values.split(',').map(|value| value.trim().to_owned()).collect();
    // The rule decides the metric: Kubernetes has no labels that begin with an underscore.
    let is_valid = label.starts_with(|c: char| c.is_ascii_alphanumeric())
        && values.iter().all(|value| value.chars().all(is_plain));
    is_valid.then(|| Condition { label: label.to_owned(), values, is_negated })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_operator_becomes_a_matcher() {
        let conditions = parse("a=1, b==2,c!=3,d in (x.y, z),e notin(u,v),f,!g,app.io/name=").unwrap();
        let matchers: Vec<String> = conditions.iter().map(|it| it.matcher().unwrap().to_string()).collect();
        let expected = r#"a="1" b="2" c!="3" d=~"x\\.y|z" e!~"u|v" f!="" g="" "app.io/name"="""#;
        assert_eq!(matchers.join(" "), expected);
    }

    #[test]
    fn other_text_is_refused() {
        for text in ["a>1", "a=\"}", "a in (b", "a=b,", "!a=b", "=b", "__name__=up", "a=b c", "a=(b,c)"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
