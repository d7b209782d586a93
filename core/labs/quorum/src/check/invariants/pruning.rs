//! Forgets the old writes and deletes that no read can bring to light any more.
//!
//! Age alone is no reason to forget. For example, n3 misses a delete and then stays down for an
//! hour. Its value can still come back, so the checker keeps both that write and the delete for as
//! long as its own mirror of the disks contains the value. Once no record or hint has it, only a
//! message that is still in flight can, and the verdict states which delays it covers.

use super::state::{KeyState, MAX_TRACKED_WRITES};
use super::{QuorumChecker, QuorumInvariant};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::number::pluralize;
use shardlab_runtime::metric::retention::{PRUNING, RETENTION};
use shardlab_storage::Key;

impl KeyState {
    /// Drops the writes from before `horizon` that no node holds, and then the old deletes that
    /// remove none of the remaining writes.
    fn prune(&mut self, horizon: Time) {
        let mut writes = core::mem::take(&mut self.recent_writes);
        writes.retain(|write| {
            write.applied_at >= horizon
                || !self.nodes_holding(|cells| cells.contains(write.dot)).is_empty()
        });
        self.first_attempt_contexts
            .retain(|first| writes.iter().any(|write| write.dot == first.dot));
        self.recent_writes = writes;

        // The last delete always stays, because it usually covers the values of all earlier ones.
        let mut deletes = core::mem::take(&mut self.deletes);
        let last = deletes.pop();
        deletes.retain(|delete| {
            delete.acked_at >= horizon || self.known_writes().any(|write| delete.removes(&write))
        });
        deletes.extend(last);
        self.deletes = deletes;

        self.recent_writes.shrink_to_fit();
        self.first_attempt_contexts.shrink_to_fit();
        self.deletes.shrink_to_fit();
        self.hints.shrink_to_fit();
    }
}

impl QuorumChecker {
    /// Prunes the keys that no operation is using. A pending read may carry a value that has left
    /// the disks since, and so may a scan, of any key.
    pub(super) fn prune_if_due(&mut self, now: Time, is_scanning: bool) {
        if is_scanning {
            return;
        }
        if !self.pruning.tick(now, PRUNING) {
            return;
        }
        let horizon = now - RETENTION;
        let busy_keys: BTreeSet<&Key> = self.pending.values().map(|pending| &pending.key).collect();
        let is_prunable = |state: &&KeyState| {
            (state.recent_writes.len() > 1 || state.deletes.len() > 1)
                && !busy_keys.contains(&state.key)
        };
        let keys: Vec<Key> =
            self.keys.iter().filter(is_prunable).map(|state| state.key.clone()).collect();
        for key in keys {
            self.key_state(&key).prune(horizon);
        }
    }

    /// The remarks with which a passing verdict on `invariant` admits what it could not check,
    /// because of pruning or of the limit `MAX_TRACKED_WRITES`.
    pub(super) fn coverage_remarks(&self, invariant: QuorumInvariant) -> Vec<String> {
        let states = self.keys.iter();
        let (untracked, noun): (u64, &str) = match invariant {
            QuorumInvariant::Durability => {
                (states.map(|state| state.untracked_writes).sum(), "concurrent write")
            }
            QuorumInvariant::NoResurrection => {
                (states.map(|state| state.untracked_deletes).sum(), "delete")
            }
            _ => return Vec::new(),
        };
        let mut remarks = Vec::new();
        if untracked > 0 {
            let untracked = pluralize(untracked, noun);
            remarks.push(format!("not checked: {untracked} beyond {MAX_TRACKED_WRITES} per key"));
        }
        if self.pruning.has_ticked() {
            remarks.push(format!("covers the whole run, with message delays up to {RETENTION}"));
        }
        remarks
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::{KnownWrite, StoredRecord};
    use super::*;
    use crate::system::record::{Cell, Cells};
    use crate::system::replication::{Actor, Dot, VersionVector};
    use alloc::rc::Rc;
    use shardlab_base::NodeId;
    use shardlab_storage::{Value, Version};

    #[test]
    fn old_write_is_kept_only_while_a_disk_holds_it() {
        let dot = |counter| Dot { actor: Actor(7), counter };
        let mut state = KeyState::new(&Key::new("x"));
        for number in 1..=10 {
            let (version, applied_at) = (Version(number), Time(number));
            state.remember(KnownWrite { version, dot: dot(number), is_delete: false, applied_at });
        }
        let mut cells = Cells::default();
        let cell = Cell { version: Version(2), value: Value::Text("old".into()) };
        cells.apply(&VersionVector::default(), dot(2), cell);
        state.records_by_node.push(StoredRecord { holder: NodeId(0), cells: Rc::new(cells) });
        state.prune(Time(9));
        let kept: Vec<u64> = state.recent_writes.iter().map(|write| write.version.0).collect();
        assert_eq!(kept, [2, 9, 10]);
    }
}
