//! Checks that the acknowledgement of a write tells the truth.
//!
//! A coordinator with a bug may acknowledge a write that too few replicas have stored. The checker
//! therefore compares the number of copies that an acknowledgement claims with the quorum that the
//! client asked for, and with the copies that exist in `records_by_node` or in hints. A *hint* is a
//! write that another node holds for an unreachable replica.
//!
//! An acknowledged write also creates obligations, which this module records for later checks:
//!
//! - The write joins `acked_writes`. It must stay on some disk until a later write replaces it or
//!   its tombstone is purged.
//! - It becomes the key's `last_write` if no other write overlapped it. Until another write is
//!   applied, a read whose quorum intersects this write's quorum must return it.
//! - A delete also joins `deletes`, so that `reads` can notice if a deleted value comes back.
//!
//! A `Dot` (client, counter) identifies a write. `Cells` are a key's sibling values with their
//! causal context. A write's `replaces` is the set of dots that it supersedes, or `None` under last
//! write wins (`lww`). `seq` is the trace event at which a violation is reported.

use super::overlap::WriteQuorum;
use super::state::{
    AckedDelete, AckedWrite, KnownWrite, LastWrite, PendingOp, WriteAttempt, has_write,
    push_bounded,
};
use super::{OpId, QuorumChecker, QuorumInvariant};
use crate::message::CoordinatedWrite;
use crate::record::{Cells, is_tombstone, newest};
use crate::replication::Dot;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Version};

impl QuorumChecker {
    /// Registers an operation; `write_version` is `None` for a read. `counts_hints` is whether
    /// hints count toward `requested_quorum`, the R or W that the client asked for.
    pub(super) fn on_invoke(
        &mut self,
        op_id: OpId,
        key: &Key,
        write_version: Option<Version>,
        (requested_quorum, counts_hints): (u32, bool),
    ) {
        let started_seq = self.last_seq;
        let state = self.key_state(key);
        if write_version.is_some() {
            state.pending_writes += 1;
            state.writes_started = state.writes_started.wrapping_add(1);
        }
        let (uncontended, writes_at_start) = (state.pending_writes <= 1, state.writes_started);
        let max_acked_at_start = state.max_acked_version;
        let max_stored_at_start =
            if write_version.is_some() && uncontended { state.max_stored_version() } else { None };
        let (key, attempts, local_replicas, lost_on) = (key.clone(), Vec::new(), None, Vec::new());
        let pending = PendingOp {
            key,
            write_version,
            requested_quorum,
            counts_hints,
            uncontended,
            writes_at_start,
            started_seq,
            max_acked_at_start,
            max_stored_at_start,
            attempts,
            local_replicas,
            lost_on,
        };
        self.pending.insert(op_id, pending);
    }

    /// Records that a coordinator applied a write, which may happen again for each retry.
    pub(super) fn on_coordinated(&mut self, write: &CoordinatedWrite, at: Time, seq: u32) {
        let CoordinatedWrite {
            client,
            op,
            key,
            version,
            dot,
            superseded_writes,
            is_delete,
            replicas,
        } = write;
        let pending = self.pending.get_mut(&(*client, *op));
        let pending = pending.filter(|pending| pending.write_version == Some(*version));
        // A *late* write takes effect after its client has stopped waiting. Reads may return it
        // instead of `last_write`, so it is treated as a newly started write, unless the checks
        // below show that it has been applied before.
        let is_awaited = pending.is_some();
        let mut is_late_write = !is_awaited;
        if let Some(pending) = pending {
            pending.attempts.push(WriteAttempt {
                dot: *dot,
                replaces: superseded_writes.clone(),
                is_delete: *is_delete,
            });
        }
        let state = self.key_state(key);
        state.replicas = replicas.clone();
        state.remember(KnownWrite {
            version: *version,
            dot: *dot,
            is_delete: *is_delete,
            applied_at: at,
        });
        // A retry must not supersede more than the first attempt did, or it would erase concurrent
        // writes.
        let mut context_grew = false;
        match superseded_writes {
            Some(context) => {
                let first =
                    state.first_attempt_contexts.iter().find(|(known_dot, _)| known_dot == dot);
                context_grew = first.is_some_and(|(_, first)| !first.includes(context));
                if first.is_none() {
                    push_bounded(&mut state.first_attempt_contexts, (*dot, context.clone()));
                }
                // A write supersedes all earlier writes of its client, observed or not.
                let previous_dot = Dot { actor: dot.actor, counter: dot.counter.saturating_sub(1) };
                state.superseded_dots.join(context);
                state.superseded_dots.observe(previous_dot);
            }
            // The store uses LWW. Preloaded writes were recorded before the checker could know
            // that, so mark them too.
            None => {
                state.lww = true;
                state.acked_writes.iter_mut().for_each(|acked| acked.lww = true);
            }
        }
        is_late_write &= state.nodes_holding(|cells| cells.context().covers(*dot)).is_empty();
        // A duplicate of an acknowledged write adds no value, so `last_write` stays valid.
        is_late_write &= !state.acked_dots.covers(*dot);
        if is_late_write {
            state.writes_started = state.writes_started.wrapping_add(1);
        }
        if is_awaited || is_late_write {
            state.last_write = None;
        }
        if context_grew {
            let message = format!(
                "a retried write of {} supersedes more versions than its first attempt",
                key.text()
            );
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        // Track since when the key's replicas have disagreed.
        self.update_divergence(key, at);
    }

    /// Checks the coordinator's claim that `copies` replicas and `hints` hint holders stored a
    /// write.
    pub(super) fn on_write_acked(
        &mut self,
        op_id: OpId,
        dot: Dot,
        copies: u32,
        hints: u32,
        seq: u32,
    ) {
        let Some(pending) = self.pending.remove(&op_id) else { return };
        let Some(version) = pending.write_version else { return };
        let required = pending.required_copies();
        // `local_replicas` is set only for `LOCAL_QUORUM`. `lost_on` lists the nodes that stored
        // the write but lost it before the acknowledgement.
        let (local_replicas, lost_on, claimed_disks) =
            (pending.local_replicas, pending.lost_on, copies.saturating_add(hints));
        let claimed_replicas = copies;
        // Check against the level that the client requested, not the coordinator's claim.
        let quorum_met = required <= if pending.counts_hints { claimed_disks } else { copies };
        let promised_replica_copies = if pending.counts_hints { 0 } else { required };
        let lost_locally = |replicas: &Rc<[NodeId]>| {
            lost_on.iter().filter(|node| replicas.contains(node)).count() as u32
        };
        let local_quorum = local_replicas.clone().map(|replicas| {
            let surviving = required.saturating_sub(lost_locally(&replicas));
            (replicas, surviving)
        });
        // Later reads must see the write if they intersect this many replicas: as many as were
        // claimed or promised to the client, whichever is more, less the copies already lost.
        let surviving_copies =
            copies.max(promised_replica_copies).saturating_sub(lost_on.len() as u32);
        let write_quorum = WriteQuorum::new(surviving_copies, local_quorum);
        let state = self.key_state(&pending.key);
        state.pending_writes = state.pending_writes.saturating_sub(1);
        state.acked_dots.observe(dot);
        // The claimed copies must exist, unless they have since been lost or purged with a
        // tombstone.
        let lww = state.lww;
        let contains_write =
            |cells: &Cells| has_write(cells, (dot, version, lww), &state.superseded_dots);
        let replica_copies =
            state.records_by_node.iter().filter(|(_, cells)| contains_write(cells)).count();
        let had_write = |node: &&NodeId| {
            lost_on.contains(node)
                || state.cells_on(**node).is_some_and(|cells| contains_write(cells))
        };
        let local_quorum_met = local_replicas.as_ref().is_none_or(|local_replicas| {
            required as usize <= local_replicas.iter().filter(had_write).count()
        });
        let mut disks = state.nodes_holding(contains_write);
        disks.extend(&lost_on);
        disks.sort();
        disks.dedup();
        let (replica_copies, disks) = (replica_copies + lost_on.len(), disks.len());
        let purged = state.purged_dots.covers(dot) || lww && state.max_purged_version >= version;
        // Coordinators skip a write that a later write of the same client has superseded. It then
        // has no attempt, but counts as applied because `has_write` accepts the superseding write.
        let was_applied = !pending.attempts.is_empty() || disks > 0 || purged;
        let claim_holds = purged
            || local_quorum_met
                && claimed_replicas as usize <= replica_copies
                && claimed_disks as usize <= disks;
        if !was_applied || !claim_holds || !quorum_met {
            let key = pending.key.text();
            let message = match (was_applied, quorum_met) {
                (false, _) => {
                    format!("a write of {key} was acknowledged, but no coordinator applied it")
                }
                (true, false) => format!(
                    "a write of {key} with W = {required} was acknowledged with only {claimed_replicas} \
                     replicas and {hints} hints"
                ),
                (true, true) if !local_quorum_met => {
                    format!(
                        "a write of {key} was acknowledged before {required} replicas in the \
                         local region had stored it"
                    )
                }
                (true, true) if claimed_disks as usize <= disks => format!(
                    "a write of {key} was acknowledged with {claimed_replicas} replicas, but was on \
                     only {replica_copies}"
                ),
                (true, true) => format!(
                    "a write of {key} was acknowledged with {claimed_replicas} replicas and {hints} \
                     hints, but was on {}",
                    pluralize(disks as u64, "disk")
                ),
            };
            self.report_violation(QuorumInvariant::Durability, seq, message);
        }
        let state = self.key_state(&pending.key);
        state.max_acked_version = state.max_acked_version.max(version);
        (state.last_write, state.lost_write, state.lost_delete) = (None, None, None);
        let is_delete = pending.attempts.iter().any(|attempt| attempt.is_delete);
        // Find the highest version of the writes that ended before this one began. An
        // unacknowledged one may still vanish with its few copies, so it is known to have displaced
        // this write only if no node stores this write.
        let is_stored = |cells: &Cells| newest(cells).is_some_and(|cell| cell.version == version);
        let earlier = match pending.max_stored_at_start {
            Some(stored) if state.lww && state.nodes_holding(is_stored).is_empty() => {
                stored.max(pending.max_acked_at_start)
            }
            _ => pending.max_acked_at_start,
        };
        self.check_write_order(&pending.key, version, is_delete, earlier);
        let state = self.key_state(&pending.key);
        let Some(first) = pending.attempts.first() else { return };
        let lww = first.replaces.is_none();
        // A value may disappear if any attempt superseded it.
        let supersedes = |attempt: &WriteAttempt, acked: &AckedWrite| {
            let earlier = acked.dot.actor == dot.actor && acked.dot.counter < dot.counter;
            match &attempt.replaces {
                Some(context) => earlier || context.covers(acked.dot),
                None => acked.version < version,
            }
        };
        let replaced_by_any_attempt =
            |acked: &AckedWrite| pending.attempts.iter().any(|attempt| supersedes(attempt, acked));
        let uncontended = pending.uncontended && state.writes_started == pending.writes_at_start;
        if uncontended {
            let quorum = write_quorum.clone();
            state.last_write = Some(LastWrite { version, dot, quorum, is_delete, acked_seq: seq });
        }
        // A coordinator skips a delete that is already superseded, which then removes nothing.
        if is_delete && !state.superseded_dots.covers(dot) {
            let delete = AckedDelete {
                version,
                dot,
                replaces: first.replaces.clone(),
                max_acked_at_start: pending.max_acked_at_start,
                earlier_values: state.applied_values.clone(),
                quorum: write_quorum,
                acked_seq: seq,
            };
            if state.known_writes().any(|write| delete.removes(&write)) {
                push_bounded(&mut state.deletes, delete);
            }
        }
        state.acked_writes.retain(|acked| !replaced_by_any_attempt(acked));
        // A write whose tombstone has been purged need not be on any disk.
        if !purged || !is_delete && disks > 0 {
            let acked = AckedWrite { version, dot, lww, is_delete, copies: claimed_disks, lost_on };
            push_bounded(&mut state.acked_writes, acked);
        }
        self.check_durability(&pending.key, seq);
    }

    /// Reports a write that is lost to clock skew. Under last write wins, a write that had finished
    /// before this one began overrides it if its version, `earlier`, is higher. A delete that
    /// yields to an earlier delete loses nothing, since the key is absent either way.
    fn check_write_order(
        &mut self,
        key: &Key,
        version: Version,
        is_delete: bool,
        earlier: Version,
    ) {
        let state = self.key_state(key);
        let overrides_write = |cells: &Cells| {
            newest(cells).is_some_and(|cell| cell.version == earlier)
                && !(is_delete && is_tombstone(cells))
        };
        if state.lww && version < earlier && !state.nodes_holding(overrides_write).is_empty() {
            let message = format!(
                "an acknowledged write of {} was discarded in favor of an earlier write with a \
                 higher timestamp",
                key.text()
            );
            self.report_violation(QuorumInvariant::Durability, self.last_seq, message);
        }
    }
}
