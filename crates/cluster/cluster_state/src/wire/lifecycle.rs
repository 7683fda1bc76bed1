//! Converts deletions and retention policies.

use std::sync::Arc;

use model::{MatchOp, Matcher, Selector, TenantId, TimeRange, Timestamp};
use proto::lifecycle::change::Change;
use proto::select::matcher::Op;
use proto::{lifecycle as wire, select};

use super::retention::{pause_kind_from_proto, pause_to_proto, retention_from_proto, retention_to_proto};
use super::{WireError, tenant_from_proto};
use crate::{Deletion, Lifecycle, LifecycleChange, Pause, Policies, Policy, PolicyRule};

pub fn matcher_to_proto(matcher: &Matcher) -> select::Matcher {
    let op = match matcher.op() {
        MatchOp::Equal => Op::Equal,
        MatchOp::NotEqual => Op::NotEqual,
        MatchOp::Regex => Op::Regex,
        MatchOp::NotRegex => Op::NotRegex,
    };
    select::Matcher { op: op.into(), name: matcher.name().to_owned(), value: matcher.value().to_owned() }
}

pub fn match_op_from_proto(op: Op) -> MatchOp {
    match op {
        Op::Equal => MatchOp::Equal,
        Op::NotEqual => MatchOp::NotEqual,
        Op::Regex => MatchOp::Regex,
        Op::NotRegex => MatchOp::NotRegex,
    }
}

fn matcher_from_proto(message: &select::Matcher) -> Result<Matcher, WireError> {
    let op = Op::try_from(message.op).map_err(|error| WireError::Invalid(error.to_string()))?;
    Matcher::new(match_op_from_proto(op), &message.name, &message.value)
        .map_err(|error| WireError::Invalid(error.to_string()))
}

fn selector_to_proto(selector: &Selector) -> select::Selector {
    select::Selector { matchers: selector.0.iter().map(matcher_to_proto).collect() }
}

fn selector_from_proto(message: &select::Selector) -> Result<Selector, WireError> {
    if message.matchers.is_empty() {
        return Err(WireError::Incomplete("a selector has no matchers"));
    }
    message.matchers.iter().map(matcher_from_proto).collect::<Result<_, _>>().map(Selector)
}

pub fn deletion_to_proto(deletion: &Deletion) -> wire::Deletion {
    wire::Deletion {
        id: deletion.id,
        tenant: deletion.tenant.as_str().to_owned(),
        selectors: deletion.selectors.iter().map(selector_to_proto).collect(),
        start_ms: deletion.range.start().as_ms(),
        end_ms: deletion.range.end().as_ms(),
        requested_ms: deletion.requested_ms,
        due_ms: deletion.due_ms,
        has_begun: deletion.has_begun,
    }
}

pub fn deletion_from_proto(message: &wire::Deletion) -> Result<Deletion, WireError> {
    Ok(Deletion {
        id: message.id,
        tenant: tenant_from_proto(&message.tenant)?,
        selectors: message.selectors.iter().map(selector_from_proto).collect::<Result<_, _>>()?,
        range: TimeRange::new(Timestamp(message.start_ms), Timestamp(message.end_ms)),
        requested_ms: message.requested_ms,
        due_ms: message.due_ms,
        has_begun: message.has_begun,
    })
}

pub fn policy_to_proto(policy: &Policy) -> wire::Policy {
    let rule = |it: &PolicyRule| wire::Rule { selector: Some(selector_to_proto(&it.selector)), keep_ms: it.keep_ms };
    let Policy { raw_ms, inherits_raw, hourly_ms, is_approximate, .. } = *policy;
    wire::Policy { raw_ms, inherits_raw, hourly_ms, rules: policy.rules.iter().map(rule).collect(), is_approximate }
}

pub fn policy_from_proto(message: &wire::Policy) -> Result<Policy, WireError> {
    let rule = |rule: &wire::Rule| {
        let selector = selector_from_proto(&rule.selector.clone().unwrap_or_default())?;
        Ok(PolicyRule { selector, keep_ms: rule.keep_ms })
    };
    let wire::Policy { raw_ms, inherits_raw, hourly_ms, is_approximate, .. } = *message;
    Ok(Policy {
        raw_ms,
        inherits_raw,
        hourly_ms,
        rules: message.rules.iter().map(rule).collect::<Result<_, _>>()?,
        is_approximate,
    })
}

fn owner_to_proto(tenant: Option<&TenantId>) -> String {
    tenant.map_or("", TenantId::as_str).to_owned()
}

fn owner_from_proto(name: &str) -> Result<Option<TenantId>, WireError> {
    (!name.is_empty()).then(|| tenant_from_proto(name)).transpose()
}

pub(super) fn policies_to_proto(policies: &Policies) -> Vec<wire::TenantPolicy> {
    let policies = policies.iter().map(|(tenant, policy)| wire::TenantPolicy {
        tenant: owner_to_proto(tenant.as_ref()),
        policy: Some(policy_to_proto(policy)),
    });
    policies.collect()
}

pub(super) fn policies_from_proto(messages: &[wire::TenantPolicy]) -> Result<Policies, WireError> {
    let policy = |it: &wire::TenantPolicy| {
        let policy = it.policy.as_ref().ok_or(WireError::Incomplete("a policy is missing"))?;
        Ok((owner_from_proto(&it.tenant)?, Arc::new(policy_from_proto(policy)?)))
    };
    messages.iter().map(policy).collect()
}

pub fn lifecycle_to_proto(lifecycle: &Lifecycle) -> wire::Lifecycle {
    wire::Lifecycle {
        deletions: lifecycle.deletions.iter().map(|deletion| deletion_to_proto(deletion)).collect(),
        policies: policies_to_proto(&lifecycle.policies),
        retention: lifecycle.retention.as_ref().map(retention_to_proto),
        deletions_version: lifecycle.deletions_version,
        last_completed: lifecycle.last_completed,
    }
}

pub fn lifecycle_from_proto(message: &wire::Lifecycle) -> Result<Lifecycle, WireError> {
    let deletions = message.deletions.iter().map(|deletion| deletion_from_proto(deletion).map(Arc::new));
    Ok(Lifecycle {
        deletions: deletions.collect::<Result<_, _>>()?,
        policies: policies_from_proto(&message.policies)?,
        retention: message.retention.as_ref().map(retention_from_proto).transpose()?,
        deletions_version: message.deletions_version,
        last_completed: message.last_completed,
    })
}

pub fn lifecycle_change_to_proto(change: &LifecycleChange) -> wire::Change {
    let change = match change {
        LifecycleChange::Delete(deletion) => Change::Delete(deletion_to_proto(deletion)),
        LifecycleChange::Cancel(id) => Change::Cancel(*id),
        LifecycleChange::Begin(ids) => Change::Begin(wire::Ids { ids: ids.clone() }),
        LifecycleChange::Complete(id) => Change::Complete(*id),
        LifecycleChange::SetPolicy { tenant, expected, new } => Change::SetPolicy(wire::SetPolicy {
            tenant: owner_to_proto(tenant.as_ref()),
            expected: expected.as_ref().map(policy_to_proto),
            new: new.as_ref().map(policy_to_proto),
        }),
        LifecycleChange::SetRetention { new, policies } => Change::SetRetention(wire::SetRetention {
            new: Some(retention_to_proto(new)),
            policies: policies_to_proto(policies),
        }),
        LifecycleChange::Pause(id, kind) => Change::Pause(pause_to_proto(*id, Pause { kind: *kind, renewals: 0 })),
        LifecycleChange::Resume(id) => Change::Resume(*id),
    };
    wire::Change { change: Some(change) }
}

pub fn lifecycle_change_from_proto(message: &wire::Change) -> Result<LifecycleChange, WireError> {
    Ok(match message.change.as_ref().ok_or(WireError::Incomplete("a change is empty"))? {
        Change::Delete(deletion) => LifecycleChange::Delete(deletion_from_proto(deletion)?),
        Change::Cancel(id) => LifecycleChange::Cancel(*id),
        Change::Begin(begin) => LifecycleChange::Begin(begin.ids.clone()),
        Change::Complete(id) => LifecycleChange::Complete(*id),
        Change::SetPolicy(set) => LifecycleChange::SetPolicy {
            tenant: owner_from_proto(&set.tenant)?,
            expected: set.expected.as_ref().map(policy_from_proto).transpose()?,
            new: set.new.as_ref().map(policy_from_proto).transpose()?,
        },
        Change::SetRetention(set) => LifecycleChange::SetRetention {
            new: retention_from_proto(set.new.as_ref().ok_or(WireError::Incomplete("a retention is missing"))?)?,
            policies: policies_from_proto(&set.policies)?,
        },
        Change::Pause(pause) => LifecycleChange::Pause(pause.id, pause_kind_from_proto(pause.kind())),
        Change::Resume(id) => LifecycleChange::Resume(*id),
    })
}
