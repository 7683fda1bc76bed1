//! Restricts a rule file to a namespace of Kubernetes, as `enforcedNamespaceLabel` of prometheus-operator does.

use model::Matcher;
use promql::{Expr, ParseOptions};
use yaml::{At, record};

use crate::file::{FileOptions, GroupSpec, RuleFile, read_file};
use crate::mistake::Mistake;
use crate::restriction::Restriction;

/// The function that reads series for which its expression has no selector.
const INFO: &str = "info";

record! {
    /// The namespace whose series the rules of a file read and write.
    pub struct EnforcedNamespace: "ringwood.EnforcedNamespace", check = check_complete {
        /// The label that has the namespace of a series.
        pub label: String,
        /// The namespace.
        pub namespace: String,
    }
}

impl EnforcedNamespace {
    /// Binds the queries that [`Self::rewrite`] does not reach: those of `info` and of templates.
    pub(crate) fn restriction(&self) -> Restriction {
        Restriction::new(&[self.matcher()])
    }

    /// Gives each selector and each rule the namespace, in place of its own matchers and values for the label.
    pub(crate) fn rewrite(&self, group: &GroupSpec, syntax: &ParseOptions) -> Result<GroupSpec, Mistake> {
        let mut group = group.clone();
        for rule in &mut group.rules {
            let parsed = promql::parse(&rule.expr, syntax);
            let mut expr = parsed.map_err(|error| Mistake { line: 0, column: 0, message: error.to_string() })?;
            self.restrict_selectors(&mut expr);
            rule.expr = expr.to_string();
            rule.labels.insert(self.label.clone(), self.namespace.clone());
        }
        Ok(group)
    }

    fn restrict_selectors(&self, expr: &mut Expr) {
        let selector = match expr {
            Expr::Vector(selector) => selector,
            Expr::Matrix(matrix) => &mut matrix.selector,
            // The matchers of the second argument choose the labels that the function adds.
            Expr::Call(call) if call.function.name == INFO => return self.restrict_selectors(&mut call.args[0]),
            other => return other.children_mut().for_each(|child| self.restrict_selectors(child)),
        };
        selector.matchers.retain(|matcher| matcher.name() != self.label);
        selector.matchers.insert(0, self.matcher());
    }

    fn matcher(&self) -> Matcher {
        Matcher::equal(&self.label, &self.namespace)
    }

    fn check_complete(&mut self, at: &mut At<'_>) {
        if self.label.is_empty() || self.namespace.is_empty() {
            at.invalid_key("label", "enforced_namespace needs a label and a namespace");
        }
    }
}

/// A rule file that is as restricted as `text`, but lacks the field `enforced_namespace`, for which rulers of 0.6 refuse a file.
///
/// `None` if `text` has no such field, is invalid, or may read series that no selector names.
pub fn without_enforced_namespace(text: &str) -> Option<String> {
    let syntax = ParseOptions::ALL;
    let file = read_file(text, &FileOptions { syntax, ..FileOptions::default() }).ok()?;
    let enforced = file.enforced_namespace?;
    let groups = file.groups.iter().map(|group| enforced.rewrite(group, &syntax).ok()).collect::<Option<Vec<_>>>()?;
    let reads_only_selectors = |group: &GroupSpec| {
        let of_rules = group.rules.iter().flat_map(|rule| rule.labels.values().chain(rule.annotations.values()));
        !group.labels.values().chain(of_rules).any(|template| may_query(template))
            && !group.rules.iter().any(|rule| rule.expr.contains(&format!("{INFO}(")))
    };
    groups.iter().all(reads_only_selectors).then(|| yaml::to_text(&RuleFile { groups, enforced_namespace: None }))
}

/// A template can call a function only by its name, within an action.
fn may_query(template: &str) -> bool {
    template.split_once("{{").is_some_and(|(_, actions)| actions.contains("query"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::NameScheme;

    use super::*;
    use crate::{Defaults, Group};

    fn file(rule: &str) -> String {
        format!(
            "enforced_namespace: {{label: ns, namespace: shop}}\ngroups:\n- name: g\n  query_offset: 0s\n  labels: {{ns: bank}}\n  \
             rules:\n  - {{alert: A, for: 1m, {rule}}}\n"
        )
    }

    fn group(text: &str) -> Group {
        let (syntax, interval) = (ParseOptions::ALL, Duration::from_secs(30));
        let defaults = Defaults { interval, query_offset: interval, syntax, names: NameScheme::Utf8 };
        let file = read_file(text, &FileOptions { syntax, ..FileOptions::default() }).unwrap();
        file.prepare("f", &defaults, None).unwrap().remove(0)
    }

    #[test]
    fn selectors_and_labels_get_the_namespace() {
        for (expr, expected) in [
            ("1", "1"),
            (r#"a{ns="bank",x="y"} / {ns=~".+"}"#, r#"a{ns="shop",x="y"} / {ns="shop"}"#),
            (r#"max_over_time(rate(a{ns!="shop"}[5m])[1h:])"#, r#"max_over_time(rate(a{ns="shop"}[5m])[1h:])"#),
            ("topk(scalar(a), -absent(b offset 1m))", r#"topk(scalar(a{ns="shop"}), -absent(b{ns="shop"} offset 1m))"#),
            (r#"info(a, {k=~".+"})"#, r#"info(a{ns="shop"}, {k=~".+"})"#),
        ] {
            let rule = group(&file(&format!("expr: '{expr}', labels: {{ns: '{{{{ $labels.x }}}}'}}"))).rules.remove(0);
            assert_eq!((&*rule.query, &*rule.labels["ns"]), (expected, "shop"));
            assert_eq!(rule.restriction.to_string(), r#"{ns="shop"}"#);
        }
    }

    #[test]
    fn the_field_is_left_out_only_if_selectors_are_all_that_rules_read() {
        let text = file("expr: 'kube_pod_info > 0', annotations: {a: 'A slow query: {{ $value }}'}");
        let plain = without_enforced_namespace(&text).unwrap();
        assert!(!plain.contains("enforced_namespace"), "{plain}");
        let Group { query_offset, rules, .. } = group(&plain);
        assert_eq!((&*rules[0].query, &*rules[0].labels["ns"]), (r#"kube_pod_info{ns="shop"} > 0"#, "shop"));
        assert_eq!((query_offset, rules[0].alerting().unwrap().hold), (Duration::ZERO, Duration::from_secs(60)));
        for rule in [
            "expr: 'sum(info (a))'",
            "expr: a, annotations: {a: '{{ `b` | query }}'}",
            "expr: a, labels: {a: '{{ query `b` }}'}",
            "expr: 'a('",
        ] {
            assert_eq!(without_enforced_namespace(&file(rule)), None, "{rule}");
        }
    }

    #[test]
    fn an_incomplete_field_is_refused() {
        let mistakes = read_file("enforced_namespace: {label: ns}", &FileOptions::default()).unwrap_err();
        assert!(mistakes[0].message.contains("needs a label and a namespace"), "{mistakes:?}");
    }
}
