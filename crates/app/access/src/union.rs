//! Combines the matchers of several entries, for `combine_matchers`.

use std::sync::Arc;

use model::{MatchOp, Matcher};

use crate::Grant;

/// A grant for the series of the first one, and of each further one with which one selector can be formed. There must be a first.
pub(crate) fn union_of<'a>(grants: impl Iterator<Item = &'a Arc<Grant>>) -> Arc<Grant> {
    let widen = |all: Arc<Grant>, next: Arc<Grant>| match union(&all.matchers, &next.matchers) {
        Some(matchers) => Arc::new(Grant { matchers: matchers.into(), ..Grant::clone(&all) }),
        None => all,
    };
    grants.cloned().reduce(widen).expect("the user has a grant for the request")
}

/// The selector for exactly the series of two others; `None` if they differ in more than the values of one label.
fn union(first: &[Matcher], second: &[Matcher]) -> Option<Vec<Matcher>> {
    let (mut common, only_first): (Vec<_>, Vec<_>) = first.iter().cloned().partition(|it| second.contains(it));
    let only_second: Vec<_> = second.iter().filter(|it| !first.contains(it)).collect();
    match (&only_first[..], &only_second[..]) {
        ([], _) | (_, []) => {}
        ([one], [other]) if one.name() == other.name() => {
            let pattern = format!("{}|{}", pattern_of(one)?, pattern_of(other)?);
            common.push(Matcher::new(MatchOp::Regex, one.name(), &pattern).ok()?);
        }
        _ => return None,
    }
    Some(common)
}

fn pattern_of(matcher: &Matcher) -> Option<String> {
    match matcher.op() {
        MatchOp::Equal => Some(regex_syntax::escape(matcher.value())),
        // Flags and quotations would otherwise reach into the next alternative.
        MatchOp::Regex if matcher.value().contains(['(', '\\']) => Some(format!("(?:{})", matcher.value())),
        MatchOp::Regex => Some(matcher.value().to_owned()),
        MatchOp::NotEqual | MatchOp::NotRegex => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::parse_matchers;

    #[test]
    fn a_union_has_no_series_that_both_selectors_lack() {
        for (first, second, expected) in [
            (r#"{c="1",n="a.b"}"#, r#"{n=~"x|y",c="1"}"#, Some(r#"{c="1",n=~"a\\.b|x|y"}"#)),
            (r#"{n=~"(?i)a"}"#, r#"{n="b"}"#, Some(r#"{n=~"(?:(?i)a)|b"}"#)),
            (r#"{c="1",n="a"}"#, r#"{c="1"}"#, Some(r#"{c="1"}"#)),
            (r#"{c="1",n="a"}"#, r#"{c="2",n="b"}"#, None),
            (r#"{n!="a"}"#, r#"{n="b"}"#, None),
        ] {
            let parse = |text| parse_matchers(text).unwrap();
            assert_eq!(union(&parse(first), &parse(second)), expected.map(parse), "{first} or {second}");
        }
    }
}
