//! Formats transaction steps.

use crate::data::{ClientRequest, TxnStatus, TxnStep};
use crate::store::TxnStepResult;
use alloc::format;
use alloc::string::String;
use shardlab_base::description::TimelineLane;

pub(super) fn request(request: &ClientRequest) -> String {
    let key = request.operation.key.text();
    match request.step.as_deref() {
        None => super::op(&request.operation),
        Some(TxnStep::Prewrite(primary, _)) => {
            format!("lock for {}, the primary is {}", super::op(&request.operation), primary.text())
        }
        Some(TxnStep::Commit(_)) => format!("commit {key}"),
        Some(TxnStep::CheckStatus) => format!("what became of the lock on {key}?"),
        Some(TxnStep::RollForward(_)) => format!("roll {key} forward"),
        Some(TxnStep::RollBack) => format!("roll {key} back"),
    }
}

pub(super) fn status(it: &TxnStepResult) -> String {
    let status = match it.status {
        TxnStatus::Locked(_) => "is locked",
        TxnStatus::Committed(..) if it.is_resolution() => {
            "is rolled forward, as its primary is committed"
        }
        TxnStatus::Committed(..) => "is committed",
        TxnStatus::RolledBack if it.is_resolution() => "is rolled back",
        TxnStatus::RolledBack => "has no lock, and is not written",
        TxnStatus::Forgotten => "has no lock, and its client has gone on",
    };
    format!("{} {status}", it.request.operation.key.text())
}

/// The `when` keyword that a step triggers.
pub(super) fn trigger(it: &TxnStepResult) -> Option<&'static str> {
    match (it.status, it.lock.as_ref()?.is_primary()) {
        _ if it.is_resolution() => Some("lock-resolved"),
        (TxnStatus::Locked(_), false) => Some("pair-locked"),
        (TxnStatus::Committed(..), true) => Some("pair-committed"),
        _ => None,
    }
}

/// Only resolutions and rollbacks are highlighted.
pub(super) fn applied(group: &str, it: &TxnStepResult) -> (TimelineLane, &'static str, String) {
    let lane = if it.is_resolution() || it.status == TxnStatus::RolledBack {
        TimelineLane::Protocol
    } else {
        TimelineLane::Network
    };
    (lane, trigger(it).unwrap_or("applied"), format!("{group}, s{}: {}", it.shard.0, status(it)))
}
