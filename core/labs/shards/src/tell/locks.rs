//! Formats transaction steps.

use crate::data::{Call, Fate, Step};
use crate::store::Stepped;
use alloc::format;
use alloc::string::String;
use shardlab_base::told::Lane;

pub(super) fn call(call: &Call) -> String {
    let key = call.what.key.text();
    match call.step.as_deref() {
        None => super::op(&call.what),
        Some(Step::Lock(primary, _)) => {
            format!("lock for {}, the primary is {}", super::op(&call.what), primary.text())
        }
        Some(Step::Commit(_)) => format!("commit {key}"),
        Some(Step::Check) => format!("what became of the lock on {key}?"),
        Some(Step::RollForward(_)) => format!("roll {key} forward"),
        Some(Step::RollBack) => format!("roll {key} back"),
    }
}

pub(super) fn fate(it: &Stepped) -> String {
    let fate = match it.fate {
        Fate::Locked(_) => "is locked",
        Fate::Committed(..) if it.resolves() => "is rolled forward, as its primary is committed",
        Fate::Committed(..) => "is committed",
        Fate::RolledBack if it.resolves() => "is rolled back",
        Fate::RolledBack => "has no lock, and is not written",
        Fate::Forgotten => "has no lock, and its client has gone on",
    };
    format!("{} {fate}", it.call.what.key.text())
}

/// The `when` keyword that a step triggers.
pub(super) fn happening(it: &Stepped) -> Option<&'static str> {
    match (it.fate, it.lock.as_ref()?.is_primary()) {
        _ if it.resolves() => Some("lock-resolved"),
        (Fate::Locked(_), false) => Some("pair-locked"),
        (Fate::Committed(..), true) => Some("pair-committed"),
        _ => None,
    }
}

/// Only resolutions and rollbacks are highlighted.
pub(super) fn applied(group: &str, it: &Stepped) -> (Lane, &'static str, String) {
    let lane = if it.resolves() || it.fate == Fate::RolledBack { Lane::Note } else { Lane::Wire };
    (lane, happening(it).unwrap_or("applied"), format!("{group}, s{}: {}", it.shard.0, fate(it)))
}
