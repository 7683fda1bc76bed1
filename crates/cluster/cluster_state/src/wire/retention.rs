//! Converts the state of retention.

use std::time::Duration;

use proto::lifecycle as wire;
use stdx::ByteSize;

use super::WireError;
use super::lifecycle::{policies_from_proto, policies_to_proto};
use crate::{Configured, Hold, Limits, Pause, PauseKind, RetentionState};

pub(super) fn limits_to_proto(limits: Limits) -> wire::Limits {
    let time_ms = limits.time.map(|_| limits.time_ms().unsigned_abs());
    wire::Limits {
        time_ms,
        size_bytes: limits.size.map(ByteSize::bytes),
        total_bytes: limits.total.map(ByteSize::bytes),
    }
}

pub(super) fn limits_from_proto(message: wire::Limits) -> Limits {
    Limits {
        time: message.time_ms.map(Duration::from_millis),
        size: message.size_bytes.map(ByteSize),
        total: message.total_bytes.map(ByteSize),
    }
}

fn configured_to_proto(configured: &Configured) -> wire::Configured {
    wire::Configured {
        limits: Some(limits_to_proto(configured.limits)),
        policies: policies_to_proto(&configured.policies),
    }
}

fn configured_from_proto(message: &wire::Configured) -> Result<Configured, WireError> {
    let limits = limits_from_proto(message.limits.unwrap_or_default());
    Ok(Configured { limits, policies: policies_from_proto(&message.policies)? })
}

pub(super) fn pause_to_proto(id: u64, pause: Pause) -> wire::Pause {
    let kind = match pause.kind {
        PauseKind::Restore => wire::pause::Kind::Restore,
        PauseKind::Undo => wire::pause::Kind::Undo,
    };
    wire::Pause { id, kind: kind.into(), renewals: pause.renewals }
}

pub(super) fn pause_kind_from_proto(kind: wire::pause::Kind) -> PauseKind {
    match kind {
        wire::pause::Kind::Restore => PauseKind::Restore,
        wire::pause::Kind::Undo => PauseKind::Undo,
    }
}

pub(super) fn retention_to_proto(state: &RetentionState) -> wire::Retention {
    let hold = |hold: &Hold| match hold {
        Hold::Recovery => wire::Hold::Recovery,
        Hold::Clock => wire::Hold::Clock,
        Hold::Undo => wire::Hold::Undo,
        Hold::Import => wire::Hold::Import,
    };
    wire::Retention {
        revision: state.revision,
        configured: Some(configured_to_proto(&state.configured)),
        waiting: state.waiting.as_ref().map(configured_to_proto),
        holds: state.holds.iter().map(hold).map(i32::from).collect(),
        pauses: state.pauses.iter().map(|(id, pause)| pause_to_proto(*id, *pause)).collect(),
        before_upgrade: policies_to_proto(&state.before_upgrade),
    }
}

pub(super) fn retention_from_proto(message: &wire::Retention) -> Result<RetentionState, WireError> {
    let hold = |hold| match hold {
        wire::Hold::Recovery => Hold::Recovery,
        wire::Hold::Clock => Hold::Clock,
        wire::Hold::Undo => Hold::Undo,
        wire::Hold::Import => Hold::Import,
    };
    let pause = |it: &wire::Pause| (it.id, Pause { kind: pause_kind_from_proto(it.kind()), renewals: it.renewals });
    Ok(RetentionState {
        revision: message.revision,
        configured: message.configured.as_ref().map(configured_from_proto).transpose()?.unwrap_or_default(),
        waiting: message.waiting.as_ref().map(configured_from_proto).transpose()?,
        holds: message.holds().map(hold).collect(),
        pauses: message.pauses.iter().map(pause).collect(),
        before_upgrade: policies_from_proto(&message.before_upgrade)?,
    })
}
