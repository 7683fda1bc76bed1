//! Relabelling rules that users write.

use model::NameScheme;
use relabel::{Action, RuleConfig};
use yaml::Output;

use crate::context::Context;
use crate::invalid::{At, Invalid, ensure};
use crate::json::object;
use crate::output::{Section, Shown};
use crate::sharding;

object! {
    /// A relabelling rule.
    pub(crate) struct Relabeling {
        pub(crate) source_labels: Vec<String> = "sourceLabels",
        pub(crate) separator: Option<String> = "separator",
        pub(crate) target_label: String = "targetLabel",
        pub(crate) regex: String = "regex",
        pub(crate) modulus: i64 = "modulus",
        pub(crate) replacement: Option<String> = "replacement",
        pub(crate) action: String = "action",
    }
}

/// Since when some actions exist.
const NEW_ACTIONS: [(Action, [u64; 3]); 4] = [
    (Action::Lowercase, [2, 36, 0]),
    (Action::Uppercase, [2, 36, 0]),
    (Action::KeepEqual, [2, 41, 0]),
    (Action::DropEqual, [2, 41, 0]),
];

/// Checks rules of a list.
pub(crate) fn check(rules: &[Relabeling], context: &Context<'_>) -> Result<(), Invalid> {
    rules.iter().enumerate().try_for_each(|(index, rule)| rule.check(context).at_item(index))
}

/// Rules as they are written, without those that choose a shard if there are none.
pub(crate) fn written(rules: &[Relabeling], context: &Context<'_>) -> Vec<Output> {
    let mut written = rules.iter().map(|rule| rule.written(context)).collect();
    sharding::remove_own(&mut written, context);
    written
}

impl Relabeling {
    /// Checks the rule as Prometheus does, except that defaults may be written out.
    fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
        let invalid = |error: relabel::Error| Invalid::new(error.to_string());
        let action = if self.action.is_empty() { Ok(Action::Replace) } else { self.action.to_lowercase().parse() };
        let action = action.map_err(invalid).at("action")?;
        let since = NEW_ACTIONS.iter().find(|(new, _)| *new == action);
        ensure(since.is_none_or(|(_, since)| context.since(*since)), "needs a newer version of Prometheus")
            .at("action")?;
        // Before version 3 the operator allows no references to groups here, although Prometheus does.
        let names = context.names();
        let is_fixed = action != Action::Replace || names == NameScheme::Utf8 || !self.target_label.contains('$');
        ensure(is_fixed, "must be the name of a label").at("targetLabel")?;
        let written = |text: &str, default: &str| (!text.is_empty() && text != default).then(|| text.to_owned());
        let config = RuleConfig {
            source_labels: Some(self.source_labels.clone()).filter(|labels| !labels.is_empty()),
            separator: self.separator.clone().unwrap_or_else(|| RuleConfig::DEFAULT_SEPARATOR.to_owned()),
            regex: written(&self.regex, RuleConfig::DEFAULT_REGEX),
            modulus: u64::try_from(self.modulus).map_err(|error| Invalid::new(error.to_string())).at("modulus")?,
            target_label: self.target_label.clone(),
            replacement: self.replacement.clone().unwrap_or_else(|| RuleConfig::DEFAULT_REPLACEMENT.to_owned()),
            action: Some(action),
        };
        config.check(names).map_err(invalid)
    }

    fn written(&self, context: &Context<'_>) -> Output {
        let action = self.action.to_lowercase();
        // Prometheus refuses an expression here, even if it is the default.
        let compares = matches!(action.as_str(), "keepequal" | "dropequal");
        let has_regex = !self.regex.is_empty() && (context.is_for_operator() || !compares);
        let mut rule = Section::default();
        rule.put_some("source_labels", Some(&self.source_labels).filter(|labels| !labels.is_empty()));
        rule.put_some("separator", self.separator.as_ref());
        rule.put_some("target_label", Some(&self.target_label).filter(|label| !label.is_empty()));
        rule.put_some("regex", has_regex.then_some(&self.regex));
        rule.put_some("modulus", Some(self.modulus).filter(|modulus| *modulus != 0));
        rule.put_some("replacement", self.replacement.as_ref());
        rule.put_some("action", Some(action).filter(|action| !action.is_empty()));
        rule.output()
    }
}
