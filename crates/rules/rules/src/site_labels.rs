//! Which recorded series get the external labels of their site: docs/adr/0023-rules-by-site.md.

use std::collections::{BTreeMap, BTreeSet};

use promql::ast::{Aggregation, Binary, Call, Cardinality};
use promql::{AggregateOp, BinaryOp, Descend, Expr};

use crate::group::Rule;

type Names = BTreeSet<String>;

/// The metrics that get the labels of their site, each with the names of all labels that its rules can give it. So any other label
/// of a site is known to be an added one.
#[derive(Debug, Default)]
pub struct SiteLabeled(BTreeMap<String, Names>);

impl SiteLabeled {
    /// Like [`Self::of_rules`], for those rules that have [`Rule::gets_site_labels`].
    pub fn new<'a>(rules: impl IntoIterator<Item = &'a Rule>, label: &str) -> Self {
        Self::of_rules(rules.into_iter().filter(|rule| rule.gets_site_labels), label)
    }

    /// The metrics of the recording rules whose results can name a site by `label`. A rule that passes on all labels of scraped series
    /// is left out: its results have those of the site already.
    pub fn of_rules<'a>(rules: impl IntoIterator<Item = &'a Rule>, label: &str) -> Self {
        let mut open: BTreeMap<&str, Vec<&Rule>> = BTreeMap::new();
        for rule in rules.into_iter().filter(|rule| rule.alerting().is_none()) {
            open.entry(&rule.name).or_default().push(rule);
        }
        let mut known = Self::default();
        // A rule may pass on the labels of a metric that comes later.
        loop {
            let count = open.len();
            open.retain(|metric, rules| {
                let of_rule = |rule: &&Rule| Some(with(known.names_of(&rule.expr)?, rule.labels.keys()));
                let Some(names) = rules.iter().map(of_rule).collect::<Option<Vec<Names>>>() else { return true };
                known.0.insert((*metric).to_owned(), names.into_iter().flatten().collect());
                false
            });
            if open.len() == count {
                known.0.retain(|_, names| names.contains(label));
                return known;
            }
        }
    }

    /// The names of the metrics.
    pub fn metrics(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Whether a metric is one of them.
    pub fn contains(&self, metric: &str) -> bool {
        self.0.contains_key(metric)
    }

    /// Whether the series of a metric get an external label of their site.
    pub fn gets(&self, metric: &str, label: &str) -> bool {
        self.0.get(metric).is_some_and(|own| !own.contains(label))
    }

    /// Whether an expression asks for a label: in `by`, `on`, `group_left` or `group_right`, as the argument of a function, or in a
    /// matcher for one of these metrics.
    pub fn is_asked_for(&self, label: &str, expr: &Expr) -> bool {
        let is_in = |names: &[String]| names.iter().any(|name| name == label);
        let mut is_asked = false;
        expr.walk(&mut |part, _| {
            is_asked |= match part {
                Expr::Aggregation(Aggregation { grouping, .. }) => !grouping.without && is_in(&grouping.labels),
                Expr::Binary(Binary { matching: Some(it), .. }) => it.on && is_in(&it.labels) || is_in(&it.include),
                Expr::String(text) => text.value == label,
                _ => part.selector().is_some_and(|selector| {
                    self.0.contains_key(selector.name()) && selector.matchers.iter().any(|it| it.name() == label)
                }),
            };
            Descend::Into
        });
        is_asked
    }

    /// The labels that the results of an expression can have; `None`: any.
    fn names_of(&self, expr: &Expr) -> Option<Names> {
        match expr {
            Expr::Number(_) | Expr::String(_) => Some(Names::new()),
            Expr::Vector(_) | Expr::Matrix(_) => self.0.get(expr.selector()?.name()).cloned(),
            Expr::Subquery(subquery) => self.names_of(&subquery.expr),
            Expr::Unary(unary) => self.names_of(&unary.expr),
            Expr::Paren(paren) => self.names_of(&paren.expr),
            Expr::Call(call) => self.names_of_call(call),
            Expr::Aggregation(aggregation) => self.names_of_aggregation(aggregation),
            Expr::Binary(binary) => self.names_of_binary(binary),
        }
    }

    fn names_of_call(&self, Call { function, args, .. }: &Call) -> Option<Names> {
        let of_args = || args.iter().try_fold(Names::new(), |names, arg| Some(with(names, &self.names_of(arg)?)));
        match function.name {
            "absent" | "absent_over_time" | "info" => None,
            "scalar" => Some(Names::new()),
            "label_replace" | "label_join" | "histogram_quantiles" => Some(with(of_args()?, [text_of(args.get(1)?)?])),
            _ => of_args(),
        }
    }

    fn names_of_aggregation(&self, Aggregation { op, expr, param, grouping, .. }: &Aggregation) -> Option<Names> {
        let names = match op {
            AggregateOp::Topk | AggregateOp::Bottomk | AggregateOp::Limitk | AggregateOp::LimitRatio => {
                self.names_of(expr)?
            }
            _ if grouping.without => {
                self.names_of(expr)?.into_iter().filter(|it| !grouping.labels.contains(it)).collect()
            }
            _ => grouping.labels.iter().cloned().collect(),
        };
        // That of `count_values`.
        Some(with(names, param.as_deref().and_then(text_of)))
    }

    fn names_of_binary(&self, Binary { op, left, right, matching, .. }: &Binary) -> Option<Names> {
        let of_both = || Some(with(self.names_of(left)?, &self.names_of(right)?));
        match (op, matching.as_deref()) {
            (BinaryOp::And | BinaryOp::Unless, _) => self.names_of(left),
            (BinaryOp::Or, _) | (_, None) => of_both(),
            (_, Some(matching)) => match matching.cardinality {
                Cardinality::OneToOne if matching.on => Some(matching.labels.iter().cloned().collect()),
                _ if matching.fill.is_some() => of_both(),
                Cardinality::ManyToOne => Some(with(self.names_of(left)?, &matching.include)),
                Cardinality::OneToMany => Some(with(self.names_of(right)?, &matching.include)),
                Cardinality::OneToOne | Cardinality::ManyToMany => of_both(),
            },
        }
    }
}

fn with<'a>(mut names: Names, more: impl IntoIterator<Item = &'a String>) -> Names {
    names.extend(more.into_iter().cloned());
    names
}

fn text_of(expr: &Expr) -> Option<&String> {
    if let Expr::String(text) = expr.without_parens() { Some(&text.value) } else { None }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Defaults, FileOptions, Group, read_file};

    /// With the metric `a`, and the metric `later`, which it may read.
    fn labeled(expression: &str) -> SiteLabeled {
        let text = format!(
            "groups: [{{name: g, rules: [{{record: a, expr: '{expression}'}}, \
             {{record: later, expr: 'sum by (cluster, zone) (x)', labels: {{verb: read}}}}]}}]"
        );
        let defaults = Defaults {
            interval: Duration::from_secs(1),
            query_offset: Duration::ZERO,
            syntax: promql::ParseOptions::default(),
            names: model::NameScheme::Utf8,
        };
        let file = read_file(&text, &FileOptions::default()).unwrap();
        let mut group = Group::new("", &file.groups[0], &defaults).unwrap();
        group.rules.iter_mut().for_each(|rule| rule.gets_site_labels = true);
        SiteLabeled::new(&group.rules, "cluster")
    }

    #[test]
    fn a_metric_gets_the_labels_that_its_rules_can_not_give_it() {
        for (expression, expected) in [
            ("sum by (cluster) (x) * 2", "verb zone"),
            ("sum by (cluster, zone) (x) or sum by (cluster) (y)", "verb"),
            ("sum_over_time(later[30d]) / 20", ""),
            ("max without (zone) (later) unless x", "zone"),
            ("x / on (cluster, verb) y", "zone"),
            ("x * on (cluster) group_right (zone) sum by (cluster) (y)", "verb"),
            (r#"label_replace(sum by (cluster) (x), "zone", "a", "", "")"#, "verb"),
            (r#"count_values by (cluster) ("zone", x)"#, "verb"),
            ("x * on (cluster) group_left () later", ""),
            ("topk by (cluster) (1, x)", ""),
            ("(timestamp(x) or a) unless x", ""),
            ("sum(x)", ""),
        ] {
            let labeled = labeled(expression);
            let added: Vec<_> = ["cluster", "verb", "zone"].into_iter().filter(|it| labeled.gets("a", it)).collect();
            assert_eq!(added.join(" "), expected, "{expression}");
        }
        assert!(labeled("sum_over_time(later[30d]) / 20").gets("a", "environment"));
    }

    #[test]
    fn a_rule_asks_for_a_label_by_using_it() {
        for (expression, expected) in [
            ("sum by (env) (later)", true),
            ("later{env='a'}", true),
            ("x / on (env) later", true),
            ("x * on (cluster) group_left (env) later", true),
            ("label_join(later, 'a', '', 'env')", true),
            ("later and on (cluster) up{env='a'}", false),
            ("sum without (env) (later) / ignoring (env) x", false),
        ] {
            let expr = promql::parse(expression, &promql::ParseOptions::default()).unwrap();
            assert_eq!(labeled("x").is_asked_for("env", &expr), expected, "{expression}");
        }
    }
}
