//! Results of queries.

use std::sync::Arc;

use crate::error::CallError;
use crate::limits::{MAX_VALUE_DEPTH, MAX_VALUE_NODES};
use crate::parameter::Arguments;
use crate::value::{Sample, Value};

/// What Go says when a function reads a sample that is `nil`.
const NIL_SAMPLE: &str = "runtime error: invalid memory address or nil pointer dereference";

fn sample(arguments: Arguments<'_>, at: usize) -> Result<&Sample, CallError> {
    if let Value::Sample(sample) = arguments.any(at) { Ok(sample) } else { Err(CallError::Missing(NIL_SAMPLE)) }
}

fn samples(arguments: Arguments<'_>, at: usize) -> &[Arc<Sample>] {
    if let Value::Samples(samples) = arguments.any(at) { samples } else { &[] }
}

/// `first`: the first sample.
pub(super) fn first(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let first = samples(arguments, 0).first().cloned().map(Value::Sample);
    first.ok_or(CallError::Missing("first() called on vector with no elements"))
}

/// `label "name" sample`: the value of a label, empty if the sample does not have it.
pub(super) fn label(arguments: Arguments<'_>) -> Result<Value, CallError> {
    Ok(sample(arguments, 1)?.labels.value(arguments.text(0)).into())
}

/// `strvalue`: the label `__value__`.
pub(super) fn string_value(arguments: Arguments<'_>) -> Result<Value, CallError> {
    Ok(sample(arguments, 0)?.labels.value("__value__").into())
}

/// `value`: the number or histogram.
pub(super) fn value(arguments: Arguments<'_>) -> Result<Value, CallError> {
    Ok(sample(arguments, 0)?.value.clone().into())
}

/// `sortByLabel "name" samples`: the samples in the order of a label. Equal ones keep their order.
pub(super) fn sort_by_label(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let name = arguments.text(0);
    let mut samples = samples(arguments, 1).to_vec();
    samples.sort_by(|a, b| a.labels.value(name).cmp(b.labels.value(name)));
    Ok(Value::Samples(samples.into()))
}

/// `args a b`: a map of `arg0`, `arg1` and so on, the data for a template that needs several values.
pub(super) fn arguments_by_name(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let mut nodes = 0;
    if !is_small(arguments.0, MAX_VALUE_DEPTH, &mut nodes) {
        return Err(CallError::TooManyValues);
    }
    let entries = arguments.0.iter().enumerate().map(|(at, value)| (format!("arg{at}"), value.clone()));
    Ok(Value::Map(Arc::new(entries.collect())))
}

/// Whether values contain few others. Maps in maps could grow without end.
fn is_small<'v>(values: impl IntoIterator<Item = &'v Value>, depth: usize, nodes: &mut usize) -> bool {
    values.into_iter().all(|value| {
        *nodes += 1;
        let is_within_limits = depth > 0 && *nodes <= MAX_VALUE_NODES;
        is_within_limits
            && match value {
                Value::Map(entries) => is_small(entries.values(), depth - 1, nodes),
                _ => true,
            }
    })
}
