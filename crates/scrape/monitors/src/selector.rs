//! Label selectors, in their form as objects.

mod names;
mod text;

use std::collections::BTreeMap;

use crate::invalid::{At, Invalid, ensure};
use crate::json::object;

pub(crate) use text::{check_field_selector, check_label_selector};

object! {
    /// A label selector, which matches if all its conditions do. An empty one matches everything.
    pub(crate) struct LabelSelector {
        pub(crate) match_labels: BTreeMap<String, String> = "matchLabels",
        pub(crate) match_expressions: Vec<Expression> = "matchExpressions",
    }
}

object! {
    /// A condition of a selector.
    pub(crate) struct Expression {
        pub(crate) key: String = "key",
        /// See [`Operator`].
        operator: String = "operator",
        pub(crate) values: Vec<String> = "values",
    }
}

/// How an expression compares a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
}

impl Expression {
    /// The operator, if it is a known one.
    pub(crate) fn operator(&self) -> Option<Operator> {
        match self.operator.as_str() {
            "In" => Some(Operator::In),
            "NotIn" => Some(Operator::NotIn),
            "Exists" => Some(Operator::Exists),
            "DoesNotExist" => Some(Operator::DoesNotExist),
            _ => None,
        }
    }

    fn check(&self) -> Result<(), Invalid> {
        let Some(operator) = self.operator() else {
            return Err(Invalid::new(format!("{:?} is not one of In, NotIn, Exists and DoesNotExist", self.operator)))
                .at("operator");
        };
        names::check_key(&self.key).at("key")?;
        match operator {
            Operator::In | Operator::NotIn => ensure(!self.values.is_empty(), "must not be empty").at("values")?,
            Operator::Exists | Operator::DoesNotExist => {
                ensure(self.values.is_empty(), "must be empty").at("values")?
            }
        }
        for (index, value) in self.values.iter().enumerate() {
            names::check_value(value).at_item(index).at("values")?;
        }
        Ok(())
    }

    fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let value = labels.get(&self.key);
        match self.operator() {
            Some(Operator::In) => value.is_some_and(|value| self.values.contains(value)),
            Some(Operator::NotIn) => !value.is_some_and(|value| self.values.contains(value)),
            Some(Operator::Exists) => value.is_some(),
            Some(Operator::DoesNotExist) => value.is_none(),
            None => false,
        }
    }
}

impl LabelSelector {
    /// Checks names, values and operators.
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        for (key, value) in &self.match_labels {
            names::check_key(key).and_then(|()| names::check_value(value)).at(key).at("matchLabels")?;
        }
        for (index, expression) in self.match_expressions.iter().enumerate() {
            expression.check().at_item(index).at("matchExpressions")?;
        }
        Ok(())
    }

    /// Whether the selector, which was checked, matches an object with these labels.
    pub(crate) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.match_expressions.iter().all(|expression| expression.matches(labels))
    }

    /// The selector as text, in order of the keys: `app=web,tier in (a,b)`.
    pub(crate) fn to_text(&self) -> String {
        let mut terms: Vec<_> =
            self.match_labels.iter().map(|(key, value)| (key.as_str(), format!("{key}={value}"))).collect();
        for expression in &self.match_expressions {
            let key = expression.key.as_str();
            let mut values = expression.values.clone();
            values.sort();
            let values = values.join(",");
            terms.push((
                key,
                match expression.operator() {
                    Some(Operator::In) => format!("{key} in ({values})"),
                    Some(Operator::NotIn) => format!("{key} notin ({values})"),
                    Some(Operator::DoesNotExist) => format!("!{key}"),
                    Some(Operator::Exists) | None => key.to_owned(),
                },
            ));
        }
        terms.sort_by_key(|(key, _)| *key);
        terms.into_iter().map(|(_, term)| term).collect::<Vec<_>>().join(",")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::json::Json;

    fn selector() -> LabelSelector {
        LabelSelector::read(&json!({
            "matchLabels": {"tier": "web"},
            "matchExpressions": [
                {"key": "zone", "operator": "In", "values": ["b", "a"]},
                {"key": "app.kubernetes.io/name", "operator": "Exists"},
                {"key": "old", "operator": "DoesNotExist"},
                {"key": "env", "operator": "NotIn", "values": ["test"]},
            ],
        }))
        .unwrap()
    }

    #[test]
    fn conditions_must_all_match() {
        let labels = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect::<BTreeMap<_, _>>()
        };
        let good = labels(&[("tier", "web"), ("zone", "a"), ("app.kubernetes.io/name", "")]);
        assert!(selector().check().is_ok() && selector().matches(&good));
        for (name, value) in [("tier", "db"), ("zone", "c"), ("old", ""), ("env", "test")] {
            let mut bad = good.clone();
            bad.insert(name.to_owned(), value.to_owned());
            assert!(!selector().matches(&bad), "{name}={value}");
        }
        assert!(LabelSelector::default().matches(&labels(&[])));
    }

    #[test]
    fn text_is_in_order_of_keys() {
        assert_eq!(selector().to_text(), "app.kubernetes.io/name,env notin (test),!old,tier=web,zone in (a,b)");
    }

    #[test]
    fn wrong_conditions_are_named() {
        for (selector, message) in [
            (json!({"matchLabels": {"a b": ""}}), "matchLabels.a b: \"a b\" is no name of a label"),
            (json!({"matchLabels": {"a": "-"}}), "matchLabels.a: \"-\" is no value of a label"),
            (
                json!({"matchExpressions": [{"key": "a", "operator": "Is"}]}),
                "matchExpressions[0].operator: \"Is\" is not one of In, NotIn, Exists and DoesNotExist",
            ),
            (
                json!({"matchExpressions": [{"key": "a", "operator": "In"}]}),
                "matchExpressions[0].values: must not be empty",
            ),
            (
                json!({"matchExpressions": [{"key": "a", "operator": "Exists", "values": ["b"]}]}),
                "matchExpressions[0].values: must be empty",
            ),
        ] {
            let error = LabelSelector::read(&selector).unwrap().check().unwrap_err();
            assert_eq!(error.to_string(), message);
        }
    }
}
