//! The part of a request that has the matchers of a user.

use model::{MatchOp, Matcher};
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub(super) struct MatcherMessage {
    #[prost(string, tag = "1")]
    name: String,
    /// As in PromQL.
    #[prost(string, tag = "2")]
    op: String,
    #[prost(string, tag = "3")]
    value: String,
}

impl MatcherMessage {
    pub(super) fn of(matcher: &Matcher) -> Self {
        Self {
            name: matcher.name().to_owned(),
            op: matcher.op().as_str().to_owned(),
            value: matcher.value().to_owned(),
        }
    }

    /// `None` if the message is malformed.
    pub(super) fn to_matcher(&self) -> Option<Matcher> {
        let all = [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex];
        Matcher::new(all.into_iter().find(|op| op.as_str() == self.op)?, &self.name, &self.value).ok()
    }
}
