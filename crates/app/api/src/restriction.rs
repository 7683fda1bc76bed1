//! What the matchers of a user mean for all that is not read from storage. Without matchers, nothing here has an effect.

pub(crate) mod metadata;
pub(crate) mod rules;
pub(crate) mod silences;
pub(crate) mod sites;
pub(crate) mod targets;
pub(crate) mod writes;

use model::{MatchOp, Matcher};

/// Whether the labels of a series or an alert pass the matchers.
fn passes<'a>(matchers: &[Matcher], value_of: impl Fn(&str) -> Option<&'a str>) -> bool {
    matchers.iter().all(|matcher| matcher.matches(value_of(matcher.name()).unwrap_or_default()))
}

/// Whether something that stands for many series, such as a target, has all labels of the matchers and passes them. Where it lacks
/// a label, its series may have any value.
fn covers<'a>(matchers: &[Matcher], value_of: impl Fn(&str) -> Option<&'a str>) -> bool {
    matchers
        .iter()
        .all(|matcher| value_of(matcher.name()).is_some_and(|value| !value.is_empty() && matcher.matches(value)))
}

/// Whether everything that passes `all` passes `matcher`, as far as that is plain to see.
pub(crate) fn implies(all: &[Matcher], matcher: &Matcher) -> bool {
    let has_passing_values = |own: &Matcher| match (own.op(), own.regex().and_then(|regex| regex.set_matches())) {
        (MatchOp::Equal, _) => matcher.matches(own.value()),
        (MatchOp::Regex, Some(values)) => values.iter().all(|value| matcher.matches(value)),
        _ => false,
    };
    all.iter().any(|own| own == matcher || (own.name() == matcher.name() && has_passing_values(own)))
}

/// Removes from the message of a series limit what has grown most, which may be the series of others.
pub(crate) fn hide_growth(matchers: &[Matcher], message: &mut String) {
    if let Some(at) = message.find(tenant_settings::GROWTH_CLAUSE).filter(|_| !matchers.is_empty()) {
        message.truncate(at);
    }
}

/// The matchers as a selector.
fn shown(matchers: &[Matcher]) -> String {
    format!("{{{}}}", matchers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
}
