//! Formats the steps of two-key ("pair") transactions.
//!
//! As in Percolator, a client locks (prewrites) the primary key and then the secondary, and commits
//! by committing the primary. A *resolution* is a step in which a shard's Raft leader, rather than
//! the client, releases a lock.

use crate::data::{ClientRequest, TxnStatus, TxnStep};
use crate::store::TxnStepResult;
use alloc::format;
use alloc::string::String;
use shardlab_base::description::TimelineLane;

pub(super) fn request(request: &ClientRequest) -> String {
    let key = request.operation.key.text();
    match request.step.as_deref() {
        None => super::format_operation(&request.operation),
        Some(TxnStep::Prewrite { primary, .. }) => {
            format!(
                "prewrite {} (primary {})",
                super::format_operation(&request.operation),
                primary.text()
            )
        }
        Some(TxnStep::Commit(_)) => format!("commit {key}"),
        Some(TxnStep::CheckStatus) => format!("check the transaction status of {key}"),
        Some(TxnStep::RollForward(_)) => format!("roll {key} forward"),
        Some(TxnStep::RollBack) => format!("roll {key} back"),
    }
}

pub(super) fn status(result: &TxnStepResult) -> String {
    let status = match result.status {
        TxnStatus::Locked(_) => "is locked",
        TxnStatus::Committed(..) if result.is_resolved_by_leader() => {
            "is rolled forward because its primary committed"
        }
        TxnStatus::Committed(..) => "is committed",
        TxnStatus::RolledBack if result.is_resolved_by_leader() => "is rolled back",
        TxnStatus::RolledBack => "is not locked; the transaction was rolled back",
        TxnStatus::Forgotten => "is not locked; the transaction record was dropped",
    };
    format!("{} {status}", result.request.operation.key.text())
}

/// The step's event name in a scenario's `when` statement, if it has one.
pub(super) fn trigger(result: &TxnStepResult) -> Option<&'static str> {
    let is_primary = result.lock.as_ref()?.is_primary();
    match (result.status, is_primary) {
        _ if result.is_resolved_by_leader() => Some("lock-resolved"),
        (TxnStatus::Locked(_), false) => Some("pair-locked"),
        (TxnStatus::Committed(..), true) => Some("pair-committed"),
        _ => None,
    }
}

/// The timeline lane, event kind and text of an applied step. Resolutions and rollbacks go in the
/// protocol lane, apart from the routine events of the network lane.
pub(super) fn describe_applied_step(
    group: &str,
    result: &TxnStepResult,
) -> (TimelineLane, &'static str, String) {
    let lane = if result.is_resolved_by_leader() || result.status == TxnStatus::RolledBack {
        TimelineLane::Protocol
    } else {
        TimelineLane::Network
    };
    (
        lane,
        trigger(result).unwrap_or("applied"),
        format!("{group}, s{}: {}", result.shard.0, status(result)),
    )
}
