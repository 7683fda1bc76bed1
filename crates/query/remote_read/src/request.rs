//! The request to an endpoint.

use prompb::{LabelMatcher, Operator, Query, ReadHints, ReadRequest, ResponseType};
use series::Select;

/// The request for the series of one selector.
pub(crate) fn request_for(Select { matchers, range, hints }: &Select) -> ReadRequest {
    let start_ms = range.start().as_ms();
    let end_ms = range.end().as_ms().saturating_sub(1);
    let matchers = matchers.iter().map(|matcher| LabelMatcher {
        op: Operator::from(matcher.op()).into(),
        name: matcher.name().to_owned(),
        value: matcher.value().to_owned(),
    });
    let function = hints.function.to_owned();
    let hints = ReadHints { step_ms: hints.step_ms, function, start_ms, end_ms, range_ms: hints.range_ms };
    let query = Query { start_ms, end_ms, matchers: matchers.collect(), hints: Some(hints) };
    let accepted_response_types = vec![ResponseType::StreamedXorChunks.into(), ResponseType::Samples.into()];
    ReadRequest { queries: vec![query], accepted_response_types }
}
