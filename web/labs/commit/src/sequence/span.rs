//! Decides which rows begin and end the bars along a lifeline.

use shardlab_lab_commit::view::sequence::{LockChange, RowKind};

/// A period during which a node holds locks, is down or is paused.
pub(super) struct Span {
    pub(super) class: &'static str,
    pub(super) is_ended_by: fn(RowKind) -> bool,
}

pub(super) fn span_started_by(kind: RowKind) -> Option<Span> {
    let releases_locks: fn(RowKind) -> bool =
        |kind| matches!(kind, RowKind::Step { lock: Some(LockChange::Released), .. });
    match kind {
        // A lock that was never logged does not survive a crash.
        RowKind::Step { lock: Some(LockChange::Acquired), is_logged: false } => Some(Span {
            class: "box waiting lock-span",
            is_ended_by: |kind| {
                matches!(
                    kind,
                    RowKind::Crash | RowKind::Step { lock: Some(LockChange::Released), .. }
                )
            },
        }),
        RowKind::Step { lock: Some(LockChange::Acquired), .. } => {
            Some(Span { class: "box waiting lock-span", is_ended_by: releases_locks })
        }
        RowKind::Step { lock: Some(LockChange::InDoubt), .. } => {
            Some(Span { class: "box waiting lock-span in-doubt", is_ended_by: releases_locks })
        }
        RowKind::Crash => {
            Some(Span { class: "outage", is_ended_by: |kind| kind == RowKind::Restart })
        }
        RowKind::Pause => Some(Span {
            class: "outage frozen",
            is_ended_by: |kind| matches!(kind, RowKind::Resume | RowKind::Crash),
        }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_a_logged_lock_survives_a_crash() {
        for is_logged in [false, true] {
            let step = RowKind::Step { lock: Some(LockChange::Acquired), is_logged };
            let survives = span_started_by(step).map(|span| !(span.is_ended_by)(RowKind::Crash));
            assert_eq!(survives, Some(is_logged));
        }
    }
}
