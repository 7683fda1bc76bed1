//! Go templates between `<<` and `>>`, and the queries that they make.

use std::collections::BTreeMap;
use std::sync::Arc;

use template::{Answers, Environment, Expansion, Struct, Template, Value};

use crate::selector::Condition;

/// A template of a rule.
#[derive(Clone, Debug)]
pub(crate) struct RuleTemplate(Template);

/// What a query is made of.
pub(crate) struct Arguments<'a> {
    pub(crate) series: &'a str,
    pub(crate) conditions: &'a [Condition],
    pub(crate) group_by: &'a [&'a str],
}

/// Why a template can't be parsed or expanded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TemplateError {
    /// It is no source, because its own message would repeat the detail.
    #[error("{}", .0.detail())]
    Invalid(template::Error),
    #[error(transparent)]
    Condition(#[from] re2::Error),
    #[error("the function query is not available in rules")]
    QueryFunction,
}

impl RuleTemplate {
    pub(crate) fn parse(name: &str, text: &str) -> Result<Self, TemplateError> {
        Template::parse(name, &with_braces(text)).map(Self).map_err(TemplateError::Invalid)
    }

    /// The label for a resource, which is named in the singular.
    pub(crate) fn label(&self, group: &str, resource: &str) -> Result<String, TemplateError> {
        self.expand(vec![("Group", group.replace(['.', '-'], "_").into()), ("Resource", resource.into())])
    }

    /// A query. All values are escaped.
    pub(crate) fn query(&self, arguments: &Arguments<'_>) -> Result<String, TemplateError> {
        let Arguments { series, conditions, group_by } = *arguments;
        let matchers = conditions.iter().map(|condition| condition.matcher().map(|matcher| matcher.to_string()));
        let matchers: Vec<String> = matchers.collect::<Result<_, _>>()?;
        // Of two conditions for a label, the later one counts: that for the namespace or the objects.
        let values: BTreeMap<&str, String> = conditions
            .iter()
            .filter(|condition| !condition.is_negated)
            .map(|condition| (condition.label.as_str(), inside_string(&condition.pattern())))
            .collect();
        let values = model::Labels::from_pairs(values.iter().map(|(label, values)| (*label, values.as_str())));
        let name = |label: &&str| match model::is_legacy_label_name(label) {
            true => (*label).to_owned(),
            false => go_compat::quote(label),
        };
        let group_by: Vec<String> = group_by.iter().map(name).collect();
        self.expand(vec![
            ("Series", series.into()),
            ("LabelMatchers", matchers.join(",").into()),
            ("LabelValuesByName", Value::Labels(values)),
            ("GroupBy", group_by.join(",").into()),
            ("GroupBySlice", Value::List(group_by.into_iter().map(Value::from).collect())),
        ])
    }

    fn expand(&self, fields: Vec<(&'static str, Value)>) -> Result<String, TemplateError> {
        let data = Value::Struct(Arc::new(Struct { type_name: "arguments", fields }));
        match self.0.expand(&data, &Environment::default(), &Answers::new()).map_err(TemplateError::Invalid)? {
            Expansion::Text(text) => Ok(text),
            Expansion::Query(_) => Err(TemplateError::QueryFunction),
        }
    }
}

/// Text for the inside of a PromQL string, which ends no string, whichever quotes the template has put around it.
fn inside_string(text: &str) -> String {
    let quoted = go_compat::quote(text);
    quoted[1..quoted.len() - 1].replace("\\\"", r"\x22").replace('\'', r"\x27").replace('`', r"\x60")
}

/// The same template with `{{` and `}}`. The braces of PromQL become actions that print them.
fn with_braces(mut text: &str) -> String {
    let mut converted = String::new();
    loop {
        let (plain, action) = text.split_once("<<").map_or((text, None), |(plain, rest)| (plain, Some(rest)));
        converted.push_str(&plain.replace('{', "{{\"{\"}}"));
        let Some(action) = action else { return converted };
        converted.push_str("{{");
        let Some(length) = action_length(action) else { return converted + action };
        converted.push_str(&action[..length]);
        converted.push_str("}}");
        text = &action[length + ">>".len()..];
    }
}

/// Where the first `>>` is that is neither in a string nor in a comment.
fn action_length(action: &str) -> Option<usize> {
    let bytes = action.as_bytes();
    let mut at = 0;
    let mut quote = None;
    loop {
        match (quote, bytes.get(at..)?) {
            (_, []) => return None,
            (None, [b'>', b'>', ..]) => return Some(at),
            (None, [b'/', b'*', ..]) => at += action[at..].find("*/")? + 1,
            (None, [c @ (b'"' | b'\'' | b'`'), ..]) => quote = Some(*c),
            (Some(b'"' | b'\''), [b'\\', ..]) => at += 1,
            (Some(open), [c, ..]) if open == *c => quote = None,
            _ => {}
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(template: &str, pods: &[&str]) -> Result<String, TemplateError> {
        let pods: Vec<String> = pods.iter().map(ToString::to_string).collect();
        let conditions = &[Condition::one_of("pod", &pods)];
        RuleTemplate::parse("t", template)?.query(&Arguments { series: "x", conditions, group_by: &["pod", "k8s.c"] })
    }

    #[test]
    fn templates_have_the_fields_of_prometheus_adapter() {
        for (template, expected) in [
            ("sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)", r#"sum(x{pod=~"a\\.b|c"}) by (pod,"k8s.c")"#),
            (r#"y{p=~"<< index .LabelValuesByName "pod" >>"} > 1"#, r#"y{p=~"a\\.b|c"} > 1"#),
            ("<<range .GroupBySlice>>{<<.>>} <<end ->> !", r#"{pod} {"k8s.c"} !"#),
            (r#"<</* it's >> */>><<print ">>\"">>"#, ">>\""),
        ] {
            assert_eq!(query(template, &["a.b", "c"]).unwrap(), expected);
        }
        assert!(query("<<.Series", &["a"]).unwrap_err().to_string().contains("unclosed action"));
        assert!(query("<<.Serie>>", &["a"]).unwrap_err().to_string().contains("Serie"));
    }

    #[test]
    fn a_value_stays_one_string() {
        let name = "a\"} or up{b='`\\\n";
        for template in
            ["{<<.LabelMatchers>>}", "{pod=\"<<.LabelValuesByName.pod>>\"}", "{pod='<<.LabelValuesByName.pod>>'}"]
        {
            let matchers = promql::parse_selector(&query(template, &[name]).unwrap(), &Default::default()).unwrap();
            assert_eq!(matchers.iter().map(model::Matcher::value).collect::<Vec<_>>(), [name], "{template}");
        }
    }
}
