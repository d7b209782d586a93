//! Tracks disk contents to check durability and convergence.
//!
//! An acknowledged write must stay on some disk until a later write replaces it. No store can
//! ensure that if enough disks fail, so the checker must tell the store's losses from those that
//! the scenario forced. It mirrors the records and hints on every disk, and counts the copies of
//! each write that faults destroy.
//!
//! For example, suppose that a write was acknowledged with two copies and is now on no disk. If two
//! disks that held it were wiped, the loss is *excused*, and `no-lost-writes` is untested. If only
//! one was wiped, the store itself dropped the other copy, which is a violation.
//!
//! `seq` is the sequence number of the trace event being checked. The [crate documentation](crate)
//! defines the other terms.

use super::overlap::DiskCounts;
use super::state::{
    AckedWrite, KeyState, MAX_REPLICATION_LAG, PendingOp, StoredHint, StoredRecord,
    has_acked_write, is_on_any_disk, record_losses,
};
use super::{QuorumChecker, QuorumInvariant};
use crate::system::message::RecoveredHint;
use crate::system::record::{Cells, Record, newest};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{CowMap, Key, Version};

/// The contents of a node's disk, at startup or after a fault.
#[derive(Clone, Copy)]
pub(super) struct DiskContents<'d> {
    pub(super) records: &'d [Record],
    pub(super) hints: &'d [RecoveredHint],
    /// The node can tell that it has lost data.
    pub(super) needs_rebuild: bool,
}

/// For each of the key's acknowledged writes, the disks that hold it.
fn acked_write_disks(state: &KeyState) -> Vec<Vec<NodeId>> {
    let disks_with_write = |acked: &AckedWrite| {
        state.nodes_holding(|cells| has_acked_write(cells, acked, &state.superseded_dots))
    };
    state.acked_writes.iter().map(disks_with_write).collect()
}

/// Counts the copies of the key's last write, if it has one, followed by those of each delete.
fn quorum_disk_counts(state: &KeyState) -> Vec<DiskCounts> {
    let records = &state.records_by_node;
    let mut counts = Vec::new();
    if let Some(last) = &state.last_write {
        counts.push(last.quorum.count_on_disks(records, last.dot));
    }
    for delete in &state.deletes {
        counts.push(delete.quorum.count_on_disks(records, delete.dot));
    }
    counts
}

impl QuorumChecker {
    pub(super) fn on_stored(&mut self, node: NodeId, record: &Record, at: Time, seq: u32) {
        let state = self.key_state(&record.key);
        let cells = record.cells.clone();
        match state.records_by_node.iter_mut().find(|stored| stored.holder == node) {
            Some(stored) => stored.cells = cells,
            None => state.records_by_node.push(StoredRecord { holder: node, cells }),
        }
        state.corrupt_on.retain(|holder| *holder != node);
        // If `node` had lost any of these writes, that copy no longer counts as lost.
        state.mark_restored(node, &record.cells);
        // Only a stored record repairs a divergence. Replicas that agree because a fault erased
        // the difference are no evidence of convergence.
        let has_diverged =
            state.divergent_since.is_some_and(|since| at.since(since) >= MAX_REPLICATION_LAG);
        let is_repaired = has_diverged && state.is_converged();
        self.coverage.reconverged += u64::from(is_repaired);
        self.check_durability(&record.key, seq);
        self.update_divergence(&record.key, at);
    }

    pub(super) fn on_tombstone_purged(&mut self, node: NodeId, record: &Record, at: Time) {
        let state = self.key_state(&record.key);
        state.remove_record(node);
        state.purged_dots.join(record.cells.context());
        let purged_version = newest(&record.cells).map_or(Version(0), |cell| cell.version);
        state.max_purged_version = state.max_purged_version.max(purged_version);
        // The delete and the writes that it superseded may now vanish from disk legitimately.
        let superseded_dots = &state.superseded_dots;
        state.acked_writes.retain(|acked| !has_acked_write(&record.cells, acked, superseded_dots));
        state.lost_write.take_if(|lost| has_acked_write(&record.cells, lost, superseded_dots));
        state.lost_delete.take_if(|lost| has_acked_write(&record.cells, lost, superseded_dots));
        if state.records_by_node.is_empty() {
            // Nothing is left that could outrank the next write.
            state.max_acked_version = Version(0);
        }
        self.update_sibling_status(&record.key);
        self.update_divergence(&record.key, at);
    }

    /// An expired hint may have been the last copy of an acknowledged write. That is a violation,
    /// because only losses to disk faults are excused.
    pub(super) fn on_hints_expired(&mut self, node: NodeId, hint_ids: &[u64], seq: u32) {
        let mut affected_keys = Vec::new();
        self.keys.for_each_mut(|state| {
            let previous_len = state.hints.len();
            state.hints.retain(|hint| hint.holder != node || !hint_ids.contains(&hint.id));
            if state.hints.len() < previous_len {
                affected_keys.push(state.key.clone());
            }
        });
        for key in affected_keys {
            self.check_durability(&key, seq);
        }
    }

    /// Notes which records of the running `node` are no longer among those `on_disk`.
    pub(super) fn on_corrupted(&mut self, node: NodeId, on_disk: &CowMap<Record>) {
        let is_corrupt = |state: &&KeyState| {
            state.cells_on(node).is_some()
                && on_disk.get(&state.key).is_none()
                && !state.corrupt_on.contains(&node)
        };
        let keys: Vec<Key> =
            self.keys.iter().filter(is_corrupt).map(|state| state.key.clone()).collect();
        for key in keys {
            self.key_state(&key).corrupt_on.push(node);
            self.update_sibling_status(&key);
        }
    }

    /// Whether an acknowledged write survives only in the memory of nodes with corrupt disks.
    pub(super) fn has_write_only_in_memory(&self) -> bool {
        self.keys
            .iter()
            .any(|state| state.acked_writes.iter().any(|acked| state.is_only_in_memory(acked)))
    }

    /// Applies a destructive `change` to every key, and records which copies of acknowledged and
    /// pending writes it destroyed.
    ///
    /// `loss_detected` is true if the node knows that it lost data, as after a wipe or corruption.
    /// It then refuses reads until it has rebuilt, so quorums still intersect while one copy
    /// survives. An undetected loss is worse, because the node answers reads without the write. It
    /// therefore shrinks the write's `quorum`: the checker's record of the copies that reads can
    /// rely on.
    fn apply_loss(&mut self, seq: u32, loss_detected: bool, change: impl Fn(&mut KeyState)) {
        let (mut lost_keys, mut lost_copies) = (Vec::new(), 0);
        let pending_disks_before = self.pending_write_disks();
        self.keys.for_each_mut(|state| {
            let disks_before = acked_write_disks(state);
            let counts_before = quorum_disk_counts(state);
            change(state);

            // Shrink the quorums on which reads rely, in the order of `quorum_disk_counts`.
            let counts_after = quorum_disk_counts(state);
            let last = state.last_write.iter_mut().map(|last| &mut last.quorum);
            let quorums = last.chain(state.deletes.iter_mut().map(|deleted| &mut deleted.quorum));
            for ((quorum, before), after) in quorums.zip(counts_before).zip(counts_after) {
                if before.overall as usize >= state.replicas.len() {
                    quorum.record_full_replication();
                }
                quorum.record_loss(before, after, loss_detected);
            }

            // Note which nodes lost each acknowledged write.
            let disks_after = acked_write_disks(state);
            let disk_changes = disks_before.into_iter().zip(disks_after);
            for (acked, (before, after)) in state.acked_writes.iter_mut().zip(disk_changes) {
                let newly_lost = record_losses(&mut acked.lost_on, &before, &after);
                lost_copies += newly_lost;
                if newly_lost > 0 && after.is_empty() {
                    lost_keys.push(state.key.clone());
                }
            }
        });
        self.coverage.lost_copies += lost_copies;

        // A write can also lose copies before it is acknowledged.
        let disk_changes = pending_disks_before.into_iter().zip(self.pending_write_disks());
        for (pending, (before, after)) in self.pending.values_mut().zip(disk_changes) {
            record_losses(&mut pending.lost_on, &before, &after);
        }
        for key in lost_keys {
            self.check_durability(&key, seq);
        }
    }

    /// For each pending operation, the disks that hold its write.
    fn pending_write_disks(&self) -> Vec<Vec<NodeId>> {
        let disks_of = |pending: &PendingOp| {
            let state = self.keys.get(&pending.key)?;
            // Each coordinator that applies the write makes an attempt, and any of them counts.
            let covers = |cells: &Cells| {
                pending.attempts.iter().any(|attempt| cells.context().covers(attempt.dot))
            };
            Some(state.nodes_holding(covers))
        };
        self.pending.values().map(|pending| disks_of(pending).unwrap_or_default()).collect()
    }

    /// Records each key's replicas and treats records that no client wrote as preloaded.
    pub(super) fn register_preloaded(&mut self, records: &[Record], replicas: &[Rc<[NodeId]>]) {
        for (record, replicas) in records.iter().zip(replicas) {
            let state = self.key_state(&record.key);
            state.replicas = replicas.clone();
            if state.writes_started == 0 && state.records_by_node.is_empty() {
                state.register_preloaded(replicas, &record.cells);
            }
        }
    }

    /// Reconciles the checker's state with a node's disk. Anything missing counts as lost.
    pub(super) fn reconcile_with_disk(
        &mut self,
        node: NodeId,
        disk: DiskContents<'_>,
        at: Time,
        seq: u32,
    ) {
        let DiskContents { records, hints, needs_rebuild: loss_detected } = disk;
        let recovered: BTreeMap<&str, &Rc<Cells>> =
            records.iter().map(|record| (record.key.text(), &record.cells)).collect();
        self.apply_loss(seq, loss_detected, |state| {
            state.remove_record(node);
            state.corrupt_on.retain(|holder| *holder != node);
            if let Some(cells) = recovered.get(state.key.text()) {
                state.records_by_node.push(StoredRecord { holder: node, cells: (*cells).clone() });
            }
            // A disk that lied about removing a hint has it again after a crash.
            state.hints.retain(|hint| hint.holder != node);
            for RecoveredHint { id, record } in
                hints.iter().filter(|hint| hint.record.key == state.key)
            {
                state.hints.push(StoredHint { holder: node, id: *id, cells: record.cells.clone() });
            }
        });
        let keys: Vec<Key> = self.keys.iter().map(|state| state.key.clone()).collect();
        for key in keys {
            self.update_sibling_status(&key);
            self.update_divergence(&key, at);
        }
    }

    /// Reports acknowledged writes that are on no disk. A loss is *excused* if disk faults
    /// destroyed at least as many copies as were acknowledged.
    pub(super) fn check_durability(&mut self, key: &Key, seq: u32) {
        let state = self.key_state(key);
        let is_lost = |acked: &AckedWrite| !is_on_any_disk(state, acked);
        let lost: Vec<AckedWrite> =
            state.acked_writes.iter().filter(|acked| is_lost(acked)).cloned().collect();
        if let Some(value) = lost.iter().find(|acked| !acked.is_delete) {
            state.lost_write = Some(value.clone());
        }
        if let Some(delete) = lost.iter().find(|acked| acked.is_delete) {
            state.lost_delete = Some(delete.clone());
        }
        state.acked_writes.retain(|acked| !lost.iter().any(|lost| lost.dot == acked.dot));
        let (unexcused, excused): (Vec<_>, Vec<_>) =
            lost.iter().partition(|acked| (acked.lost_on.len() as u32) < acked.copies);
        self.coverage.excused_lost_writes += excused.len() as u64;
        for acked in unexcused {
            let message = format!(
                "a write of {} acknowledged with {} is on no disk, although disk faults \
                 destroyed only {}",
                key.text(),
                pluralize(acked.copies, "copy"),
                acked.lost_on.len()
            );
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        self.update_sibling_status(key);
    }

    /// Queues the key's status for the ledger, if it has changed.
    pub(super) fn update_sibling_status(&mut self, key: &Key) {
        let state = self.key_state(key);
        let status = state.sibling_status();
        if core::mem::replace(&mut state.reported_sibling_status, status) != status {
            self.sibling_changes.insert(key.clone(), status);
        }
    }

    /// Tracks since when the key's replicas have disagreed.
    pub(super) fn update_divergence(&mut self, key: &Key, at: Time) {
        let state = self.key_state(key);
        let is_divergent = !state.is_converged();
        if is_divergent && state.divergent_since.is_none() {
            state.divergent_since = Some(at);
            self.divergences.insert((at, key.clone()));
        } else if !is_divergent && let Some(since) = state.divergent_since.take() {
            self.divergences.remove(&(since, key.clone()));
        }
    }
}
