//! The labels that a ring enforces. A series' own value for one is stored as `exported_NAME`, and the ring's rules see it as `NAME`.

use model::{Labels, LabelsBuilder, MatchOp, Matcher};

pub(crate) const PREFIX: &str = "exported_";

/// The labels of a ring whose original values a rule sees. The default has none.
#[derive(Clone, Debug, Default)]
pub struct Exported(pub(crate) Labels);

impl Exported {
    /// Whether an expression may name one of them. Otherwise it has the same results under both names.
    pub fn is_named_in(&self, expression: &str) -> bool {
        self.0.iter().any(|(name, _)| expression.contains(name))
    }

    /// Whether a label is one of them.
    pub fn has(&self, name: &str) -> bool {
        self.0.get(name).is_some()
    }

    /// The original labels of a series, whose ring's labels are hidden.
    pub fn restore(&self, labels: Labels) -> Labels {
        self.0.iter().fold(labels, |labels, (name, _)| {
            // The scraper has taken the first of these names that was free.
            match exported_names(name).take_while(|it| labels.get(it).is_some()).last() {
                Some(exported) => {
                    LabelsBuilder::from(&labels).set(name, labels.value(&exported)).remove(&exported).build()
                }
                None => labels,
            }
        })
    }

    /// Whether a matcher for one of them allows these original labels. A value that equals the ring's is not stored twice, so any
    /// series without another one may have had it.
    pub fn matches(&self, matcher: &Matcher, original: &Labels) -> bool {
        match (original.get(matcher.name()), matcher.op()) {
            (Some(own), _) => matcher.matches(own),
            (None, MatchOp::Equal | MatchOp::Regex) => matcher.matches("") || matcher.matches_labels(&self.0),
            (None, MatchOp::NotEqual | MatchOp::NotRegex) => matcher.matches_labels(&self.0),
        }
    }

    /// Gives a result the labels of the ring, as the scraper does.
    pub(crate) fn enforce(&self, labels: &mut LabelsBuilder) {
        for (name, value) in self.0.iter() {
            if let Some(own) = labels.get(name).filter(|own| *own != value).map(str::to_owned)
                && let Some(free) = exported_names(name).find(|it| labels.get(it).is_none())
            {
                labels.set(&free, &own);
            }
            labels.set(name, value);
        }
    }
}

fn exported_names(name: &str) -> impl Iterator<Item = String> {
    (1..).map(move |count| PREFIX.repeat(count) + name)
}

/// The actions of a template, without the text around them.
pub(crate) fn actions(template: &str) -> impl Iterator<Item = &str> {
    template.split("{{").skip(1).map(|rest| rest.rsplit_once("}}").map_or(rest, |(action, _)| action))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_without_another_value_matches_like_one_with_that_of_the_ring() {
        let exported = Exported(Labels::from_pairs([("cluster", "eu")]));
        let series = [Labels::default(), Labels::from_pairs([("cluster", "rook")])];
        for (matcher, expected) in [
            ("='eu'", [true, false]),
            ("=~'eu|us'", [true, false]),
            ("=''", [true, false]),
            ("!=''", [true, true]),
            ("!='eu'", [false, true]),
            ("='rook'", [false, true]),
        ] {
            let selector = format!("{{cluster{matcher}, job='a'}}");
            let matchers = promql::parse_selector(&selector, &promql::ParseOptions::default()).unwrap();
            assert_eq!(series.each_ref().map(|it| exported.matches(&matchers[0], it)), expected, "{matcher}");
        }
    }

    #[test]
    fn plain_text_is_no_action() {
        assert_eq!(Vec::from_iter(actions("see a: {{ .b }} or c {{.d}}")), [" .b ", ".d"]);
    }
}
